#include "metadata/state/snapshot_check.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <condition_variable>
#include <utility>

#include "common/base/mutex.h"
#include "common/runtime/logging.h"
#include "metadata/state/snapshot_file.h"

namespace terrane::metadata {
namespace {

// Returns the size of the file; 0 if there is none.
int64_t DropFromPageCache(const std::filesystem::path& path) {
  const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return 0;
  posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
  const int64_t bytes = lseek(file, 0, SEEK_END);
  close(file);
  return bytes;
}

}  // namespace

std::jthread CheckSnapshotInBackground(const std::filesystem::path& directory, std::function<void()> rewrite,
                                       std::chrono::milliseconds interval) {
  return std::jthread(
      [path = directory / kSnapshotFileName, rewrite = std::move(rewrite), interval](const std::stop_token& stop) {
        constexpr int64_t kBytesPerMillisecond = 100;
        Mutex mutex;  // Guards no field; the wait needs a lock.
        MutexLock lock(mutex);
        std::condition_variable_any stopped;
        std::chrono::milliseconds rest = interval;
        bool existed = false;  // a young log needs no snapshot
        while (!stopped.wait_for(lock, stop, rest, [&] { return stop.stop_requested(); })) {
          rest = std::max(interval, std::chrono::milliseconds(DropFromPageCache(path) / kBytesPerMillisecond));
          const absl::Status status = ReadSnapshotFile(path).status();
          existed = existed || !absl::IsNotFound(status);
          if (status.ok() || !existed) continue;
          LogError("metadata", "the snapshot is damaged; writes it again", {{"status", status}});
          rewrite();
        }
      });
}

}  // namespace terrane::metadata
