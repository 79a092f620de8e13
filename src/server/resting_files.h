// Under db.fsyncLock(), scripts copy the directory of a server file by file. So while writes are locked, this keeps all else
// that changes files at rest.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <thread>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "proxy/server/entrance.h"

namespace terrane::server {

// Thread-safe.
class RestingFiles {
 public:
  // Runs its argument while a part of the process rests.
  using WhileAtRest = std::function<absl::Status(const std::function<void()>&)>;
  struct Options {
    proxy::Entrance proxy;
    std::filesystem::path directory;
    std::function<bool()> is_locked;  // must not block
    WhileAtRest stores;
    WhileAtRest mover;  // of chunks; may be null
    std::function<void(bool)>
        on_look;  // with true many times a second while the stores rest, then with false; may be null
    std::function<void()> before_copy;  // may block, and may be null
  };

  explicit RestingFiles(Options options) : options_(std::move(options)) {}
  ~RestingFiles();
  RestingFiles(const RestingFiles&) = delete;
  RestingFiles& operator=(const RestingFiles&) = delete;

  // Ends the rest, and a running Begin. Does not block.
  void Stop();
  // Call it when writes are locked. Returns when the files can be copied, which lasts until the last lock is lifted. Blocks.
  // kDeadlineExceeded: a move or an index build still runs at `limit`.
  absl::Status Begin(MonotonicTime limit);
  // Blocks until the rest has ended, unless writes are locked.
  void AwaitEnd();
  // Whether the directory has all data of the cluster. Blocks.
  bool IsWholeCluster() const;

 private:
  absl::Status Run(MonotonicTime limit);
  absl::Status AwaitMovesAndBuilds(MonotonicTime limit);
  void AwaitUnlock();

  const Options options_;
  Mutex begin_mutex_;
  Mutex mutex_;
  bool stops_ ABSL_GUARDED_BY(mutex_) = false;
  bool rests_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<absl::Status> outcome_ ABSL_GUARDED_BY(mutex_);  // for the running Begin
  ConditionVariable changed_;
  std::thread thread_ ABSL_GUARDED_BY(begin_mutex_);
};

}  // namespace terrane::server
