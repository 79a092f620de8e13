#include "common/runtime/gradual_delete.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <thread>

#include "common/runtime/executor.h"

namespace terrane {
namespace {

constexpr off_t kDeleteSlice = off_t{1} << 20;
constexpr std::chrono::milliseconds kBetweenSlices(40);
constexpr int kMostWaitingFiles = 128;
constexpr off_t kSlicesOfBacklog = 500;  // slices grow with the backlog, so deleting keeps up with any compaction

std::atomic<int> waiting_files = 0;
std::atomic<off_t> waiting_bytes = 0;

// Whether neither writes nor compactions miss the space that waits.
bool HasAmpleRoom(int file) {
  constexpr off_t kAmple = off_t{4} << 30;
  struct statvfs disk {};
  return fstatvfs(file, &disk) == 0 && static_cast<off_t>(disk.f_bavail * disk.f_frsize) > kAmple + 10 * waiting_bytes;
}

// The kernel grants this lease only then. Its usual signal would end the process; SIGURG is ignored.
bool IsOnlyDescriptor(int file) {
  return fcntl(file, F_SETSIG, SIGURG) == 0 && fcntl(file, F_SETLEASE, F_WRLCK) == 0 &&
         fcntl(file, F_SETLEASE, F_UNLCK) == 0;
}

void Shrink(int file, off_t size) {
  while (size > 0 && HasAmpleRoom(file)) {
    std::this_thread::sleep_for(kBetweenSlices);
    const off_t slice = std::min(size, kDeleteSlice * (1 + waiting_bytes / kSlicesOfBacklog / kDeleteSlice));
    if (!IsOnlyDescriptor(file) || ftruncate(file, size - slice) != 0) break;
    size -= slice;
    waiting_bytes -= slice;
  }
  close(file);
  waiting_bytes -= size;
  --waiting_files;
}

}  // namespace

void CloseGradually(int file) {
  struct stat about {};
  if (fstat(file, &about) != 0 || about.st_nlink != 0 || about.st_size <= kDeleteSlice ||
      waiting_files >= kMostWaitingFiles || !HasAmpleRoom(file)) {
    close(file);
    return;
  }
  static auto* const thread = new Executor("delete", 1);  // RocksDB's threads may need it until the process ends
  ++waiting_files;
  waiting_bytes += about.st_size;
  const auto shrink = [file, size = about.st_size] { Shrink(file, size); };
  if (!thread->Post(shrink)) shrink();
}

GradualDelete::GradualDelete(const char* path) : file_(open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)) {}

GradualDelete::~GradualDelete() {
  if (file_ >= 0) CloseGradually(file_);
}

}  // namespace terrane
