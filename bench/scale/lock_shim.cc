// A library for LD_PRELOAD that finds out how much CPU time a process spends under each of its mutexes.
//
// A timer interrupts the running thread after each few milliseconds of CPU time, and counts a sample for each mutex that this
// thread holds. LOCK_SHIM_FILE names the page that the library shares with lock_samples.py.
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>

namespace {

// lock_samples.py has the same two structures.
struct MutexSamples {
  std::atomic<uintptr_t> address;
  std::atomic<int64_t> samples;
};

struct SharedPage {
  std::atomic<int64_t> samples;
  std::array<MutexSamples, 4096> mutexes;
};

struct Held {
  std::array<pthread_mutex_t*, 16> mutexes;
  size_t count;
};

SharedPage* page = nullptr;
__attribute__((tls_model("initial-exec"))) thread_local Held held{};

void Sample(int) {
  ++page->samples;
  for (size_t i = 0; i < held.count; ++i) {
    const auto address = reinterpret_cast<uintptr_t>(held.mutexes[i]);
    for (size_t step = 0; step < page->mutexes.size(); ++step) {
      MutexSamples& slot = page->mutexes[(address / sizeof(pthread_mutex_t) + step) % page->mutexes.size()];
      if (uintptr_t other = 0; !slot.address.compare_exchange_strong(other, address) && other != address) continue;
      ++slot.samples;
      break;
    }
  }
}

__attribute__((constructor)) void BeginSampling() {
  const char* const path = std::getenv("LOCK_SHIM_FILE");
  const int file = path == nullptr ? -1 : open(path, O_RDWR | O_CLOEXEC);
  void* const mapped = mmap(nullptr, sizeof(SharedPage), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) {
    std::perror("lock shim: cannot map LOCK_SHIM_FILE");
    std::abort();
  }
  close(file);
  page = static_cast<SharedPage*>(mapped);
  struct sigaction action {};
  action.sa_handler = Sample;
  action.sa_flags = SA_RESTART;
  sigaction(SIGPROF, &action, nullptr);
  // Unlike that of setitimer, this timer does not outlive an exec.
  sigevent event{};
  event.sigev_notify = SIGEV_SIGNAL;
  event.sigev_signo = SIGPROF;
  timer_t timer{};
  const itimerspec every{{0, 1'000'000}, {0, 1'000'000}};
  if (timer_create(CLOCK_PROCESS_CPUTIME_ID, &event, &timer) == 0) timer_settime(timer, 0, &every, nullptr);
}

void NoteLocked(pthread_mutex_t* mutex) {
  if (held.count == held.mutexes.size()) return;
  held.mutexes[held.count] = mutex;
  std::atomic_signal_fence(std::memory_order_seq_cst);
  ++held.count;
}

void NoteUnlocked(pthread_mutex_t* mutex) {
  for (size_t i = held.count; i-- > 0;) {
    if (held.mutexes[i] != mutex) continue;
    held.mutexes[i] = held.mutexes[--held.count];
    return;
  }
}

// A local static would need a lock.
template <typename... Arguments>
int CallReal(std::atomic<void*>* real, const char* name, Arguments... arguments) {
  if (real->load(std::memory_order_relaxed) == nullptr) *real = dlsym(RTLD_NEXT, name);
  return reinterpret_cast<int (*)(Arguments...)>(real->load(std::memory_order_relaxed))(arguments...);
}

template <typename... Arguments>
int Wait(std::atomic<void*>* real, const char* name, pthread_cond_t* condition, pthread_mutex_t* mutex,
         Arguments... arguments) {
  NoteUnlocked(mutex);
  const int result = CallReal(real, name, condition, mutex, arguments...);
  NoteLocked(mutex);
  return result;
}

}  // namespace

extern "C" {

int pthread_mutex_lock(pthread_mutex_t* mutex) noexcept {
  static constinit std::atomic<void*> real;
  const int error = CallReal(&real, "pthread_mutex_lock", mutex);
  if (error == 0) NoteLocked(mutex);
  return error;
}

int pthread_mutex_trylock(pthread_mutex_t* mutex) noexcept {
  static constinit std::atomic<void*> real;
  const int error = CallReal(&real, "pthread_mutex_trylock", mutex);
  if (error == 0) NoteLocked(mutex);
  return error;
}

int pthread_mutex_unlock(pthread_mutex_t* mutex) noexcept {
  static constinit std::atomic<void*> real;
  NoteUnlocked(mutex);
  return CallReal(&real, "pthread_mutex_unlock", mutex);
}

int pthread_cond_wait(pthread_cond_t* condition, pthread_mutex_t* mutex) {
  static constinit std::atomic<void*> real;
  return Wait(&real, "pthread_cond_wait", condition, mutex);
}

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex, const timespec* until) {
  static constinit std::atomic<void*> real;
  return Wait(&real, "pthread_cond_timedwait", condition, mutex, until);
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock, const timespec* until) {
  static constinit std::atomic<void*> real;
  return Wait(&real, "pthread_cond_clockwait", condition, mutex, clock, until);
}

}  // extern "C"
