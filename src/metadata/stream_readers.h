// How far the change streams have read that are in use. Only the leader knows it. The removal of a shard waits for them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "common/base/clock.h"
#include "common/base/mutex.h"

namespace terrane::metadata {

// Thread-safe.
class StreamReaders {
 public:
  // A stream that has not asked for this time no longer counts.
  static constexpr std::chrono::seconds kCountsFor{2};

  // A stream asks for the changes from this hybrid time on.
  void Note(uint64_t from, MonotonicTime now) {
    MutexLock lock(mutex_);
    // Readers that are not older than this one would stop counting earlier.
    oldest_.erase(oldest_.lower_bound(from), oldest_.end());
    Forget(now);
    oldest_[from] = now;
  }
  // Whether one of them has yet to read the changes at this time.
  bool NeedTime(uint64_t time, MonotonicTime now) {
    MutexLock lock(mutex_);
    Forget(now);
    return !oldest_.empty() && oldest_.begin()->first <= time;
  }

 private:
  void Forget(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    while (!oldest_.empty() && oldest_.begin()->second + kCountsFor < now) oldest_.erase(oldest_.begin());
  }

  Mutex mutex_;
  // When each time was asked for; both grow together.
  std::map<uint64_t, MonotonicTime> oldest_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::metadata
