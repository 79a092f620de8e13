// A library for LD_PRELOAD that gives a database a slow disk, whose data the kernel has not cached.
//
// It delays and counts each pread of a table (*.sst, *.wt). The disk serves 64 reads at once, in the order of their
// arrival. A read that continues the last one of its thread waits once for each 256 KiB, which stands for the kernel's
// read-ahead. DISK_SHIM_FILE names the page that the library shares with slow_disk.py.
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string_view>
#include <thread>

namespace {

constexpr size_t kReadsAtOnce = 64;
constexpr off_t kReadAheadBytes = 256 << 10;

using ThreadName = std::array<char, 16>;

// slow_disk.py has the same two structures.
struct ThreadKind {
  ThreadName name;            // without a number; set before the process starts
  std::atomic<int64_t> seen;  // 1 once a thread has had that name
  std::atomic<int64_t> reads;
};

struct SharedPage {
  std::atomic<int64_t> delay_us;  // 0: reads are neither delayed nor counted
  std::atomic<int64_t> reads;
  std::array<ThreadKind, 4> kinds;
};

SharedPage* MapPage() {
  const char* const path = std::getenv("DISK_SHIM_FILE");
  const int file = path == nullptr ? -1 : open(path, O_RDWR | O_CLOEXEC);
  void* const page = mmap(nullptr, sizeof(SharedPage), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (page == MAP_FAILED) {
    std::perror("disk shim: cannot map DISK_SHIM_FILE");
    std::abort();
  }
  close(file);
  return static_cast<SharedPage*>(page);
}

SharedPage& Page() {
  static SharedPage* const page = MapPage();
  return *page;
}

// Notes that a thread has this name, and returns its kind or null. "apply-help-7" is an "apply-help", and no "apply".
ThreadKind* NoteThread(std::string_view name) {
  name = name.substr(0, name.find_last_not_of("-0123456789") + 1);
  for (ThreadKind& kind : Page().kinds) {
    if (name != kind.name.data()) continue;
    kind.seen = 1;
    return &kind;
  }
  return nullptr;
}

bool IsTable(int file) {
  std::array<char, 32> link;
  std::array<char, 4096> target;
  std::snprintf(link.data(), link.size(), "/proc/self/fd/%d", file);
  const ssize_t size = readlink(link.data(), target.data(), target.size());
  std::string_view path(target.data(), size > 0 ? static_cast<size_t>(size) : 0);
  constexpr std::string_view kDeleted = " (deleted)";
  if (path.ends_with(kDeleted)) path.remove_suffix(kDeleted.size());
  return path.ends_with(".sst") || path.ends_with(".wt");
}

bool WasReadAhead(int file, size_t size, off_t offset) {
  thread_local int last_file = -1;
  thread_local off_t last_end = 0;
  const bool continues = file == last_file && offset == last_end;
  last_file = file;
  last_end = offset + static_cast<off_t>(size);
  return continues && offset / kReadAheadBytes == last_end / kReadAheadBytes;
}

// A read begins when the one has ended that arrived kReadsAtOnce reads before it.
void AwaitDisk(std::chrono::microseconds delay) {
  using Clock = std::chrono::steady_clock;
  static std::atomic<size_t> arrivals;
  static std::array<std::atomic<Clock::time_point>, kReadsAtOnce> busy_until;
  std::atomic<Clock::time_point>& lane = busy_until[arrivals++ % kReadsAtOnce];
  const Clock::time_point now = Clock::now();
  Clock::time_point earlier = lane.load();
  while (!lane.compare_exchange_weak(earlier, std::max(earlier, now) + delay)) {
  }
  std::this_thread::sleep_until(std::max(earlier, now) + delay);
}

void DelayRead(int file, size_t size, off_t offset) {
  const std::chrono::microseconds delay(Page().delay_us.load());
  if (delay.count() == 0 || !IsTable(file) || WasReadAhead(file, size, offset)) return;
  ++Page().reads;
  ThreadName name{};
  pthread_getname_np(pthread_self(), name.data(), name.size());
  if (ThreadKind* const kind = NoteThread(name.data())) ++kind->reads;
  AwaitDisk(delay);
}

}  // namespace

extern "C" {

ssize_t pread(int file, void* buffer, size_t size, off_t offset) {
  static const auto real = reinterpret_cast<ssize_t (*)(int, void*, size_t, off_t)>(dlsym(RTLD_NEXT, "pread"));
  const int error = errno;
  DelayRead(file, size, offset);
  errno = error;
  return real(file, buffer, size, offset);
}

ssize_t pread64(int file, void* buffer, size_t size, off64_t offset) {  // NOLINT(readability-identifier-naming)
  return pread(file, buffer, size, offset);
}

// Threads of pools end when they are idle, so a look at the living ones could miss a name.
int pthread_setname_np(pthread_t thread, const char* name) noexcept {
  static const auto real = reinterpret_cast<int (*)(pthread_t, const char*)>(dlsym(RTLD_NEXT, "pthread_setname_np"));
  const int error = real(thread, name);
  if (error == 0) NoteThread(name);
  return error;
}

}  // extern "C"
