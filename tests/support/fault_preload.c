// Gives any dynamically linked program a slow disk or a wrong wall clock, through LD_PRELOAD.
//
// TERRANE_FAULT_FILE names a file with a `struct Faults`, which the test changes while the program runs
// (machine_faults.py). A relative name starts in the working directory. Without that file, the library changes nothing.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

struct Faults {
  _Atomic int64_t sync_ms;
  _Atomic int64_t read_ms;
  _Atomic int64_t clock_seconds;
  _Atomic int64_t delayed_calls;  // tells the test that the program has met the fault
};

static struct Faults no_faults;
static struct Faults* faults = &no_faults;

// Defines `real`. Other libraries call these functions before this one's constructor runs.
#define FIND_REAL(name)                        \
  static __typeof__(name)* _Atomic known;      \
  if (!known) known = dlsym(RTLD_NEXT, #name); \
  __typeof__(name)* const real = known

__attribute__((constructor)) static void MapFaults(void) {
  const char* path = getenv("TERRANE_FAULT_FILE");
  const int file = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
  if (file < 0) return;
  faults = mmap(NULL, sizeof *faults, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (faults == MAP_FAILED) abort();
  close(file);
}

static int64_t MonotonicMs(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

// Reads the delay again and again, so that a call that hangs returns when the fault ends.
static void Delay(const _Atomic int64_t* ms, int file) {
  struct stat status;
  if (*ms == 0 || fstat(file, &status) != 0 || !(S_ISREG(status.st_mode) || S_ISDIR(status.st_mode))) return;
  ++faults->delayed_calls;
  const int error = errno;
  for (const int64_t began = MonotonicMs(); MonotonicMs() - began < *ms;) usleep(10000);
  errno = error;
}

int fsync(int file) {
  FIND_REAL(fsync);
  Delay(&faults->sync_ms, file);
  return real(file);
}

int fdatasync(int file) {
  FIND_REAL(fdatasync);
  Delay(&faults->sync_ms, file);
  return real(file);
}

ssize_t pread(int file, void* buffer, size_t size, off_t offset) {
  FIND_REAL(pread);
  Delay(&faults->read_ms, file);
  return real(file, buffer, size, offset);
}

ssize_t pread64(int file, void* buffer, size_t size, off64_t offset) {
  FIND_REAL(pread64);
  Delay(&faults->read_ms, file);
  return real(file, buffer, size, offset);
}

int clock_gettime(clockid_t clock, struct timespec* now) {
  FIND_REAL(clock_gettime);
  const int result = real(clock, now);
  if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) now->tv_sec += faults->clock_seconds;
  return result;
}

int gettimeofday(struct timeval* restrict now, void* restrict zone) {
  FIND_REAL(gettimeofday);
  const int result = real(now, zone);
  if (result == 0) now->tv_sec += faults->clock_seconds;
  return result;
}

time_t time(time_t* result) {
  FIND_REAL(time);
  const time_t now = real(NULL) + faults->clock_seconds;
  if (result) *result = now;
  return now;
}

// The kernel has the true time, so a wait until a wall time gets that back. Unlike a real step of the clock, a change
// of the fault does not move the end of a wait that has begun.
static struct timespec TrueDeadline(const struct timespec* deadline) {
  struct timespec result = *deadline;
  // Smaller times are of the monotonic clock, and greater ones mean "never".
  if (result.tv_sec > 1000000000 && result.tv_sec < 4000000000) result.tv_sec -= faults->clock_seconds;
  return result;
}

int pthread_cond_timedwait(pthread_cond_t* restrict condition, pthread_mutex_t* restrict mutex,
                           const struct timespec* restrict deadline) {
  FIND_REAL(pthread_cond_timedwait);
  const struct timespec until = TrueDeadline(deadline);
  return real(condition, mutex, &until);
}

int sem_timedwait(sem_t* restrict semaphore, const struct timespec* restrict deadline) {
  FIND_REAL(sem_timedwait);
  const struct timespec until = TrueDeadline(deadline);
  return real(semaphore, &until);
}

// Abseil and libstdc++ wait on futexes themselves.
long syscall(long number, ...) {
  FIND_REAL(syscall);
  long words[6];
  va_list arguments;
  va_start(arguments, number);
  for (int i = 0; i < 6; ++i) words[i] = va_arg(arguments, long);
  va_end(arguments);
  struct timespec until;
  if (number == SYS_futex && (words[1] & FUTEX_CLOCK_REALTIME) && words[3]) {
    until = TrueDeadline((const struct timespec*)words[3]);
    words[3] = (long)&until;
  }
  return real(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}
