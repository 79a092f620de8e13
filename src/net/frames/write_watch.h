// What a request's write concern needs to know of the calls to shards.
#pragma once

#include <atomic>
#include <chrono>
#include <optional>
#include <set>
#include <string>

#include "common/base/mutex.h"

namespace terrane::frames {

// Thread-safe.
class WriteWatch {
 public:
  explicit WriteWatch(std::optional<std::chrono::milliseconds> patience) : patience_(patience) {}

  // For a call that has found its shard without a leader after this time. True: the call has to end.
  bool GivesUp(std::chrono::nanoseconds waited) {
    if (!patience_ || waited < *patience_) return false;
    gave_up_ = true;
    return true;
  }
  bool gave_up() const { return gave_up_; }

  void NoteWritten(const std::string& shard) {
    MutexLock lock(mutex_);
    shards_.insert(shard);
  }
  std::set<std::string> shards() const {
    MutexLock lock(mutex_);
    return shards_;
  }

 private:
  const std::optional<std::chrono::milliseconds> patience_;
  std::atomic<bool> gave_up_{false};
  mutable Mutex mutex_;
  std::set<std::string> shards_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::frames
