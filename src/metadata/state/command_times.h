// Gives commands their hybrid times, so that change streams can put drops and renames between the changes of shards.
#pragma once

#include <cstdint>
#include <set>

#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"

namespace terrane::metadata {

// Thread-safe.
class CommandTimes {
 public:
  // `clock` must outlive this object.
  explicit CommandTimes(HybridClock* clock) : clock_(*clock) {}

  // The time of a command that is proposed now. Call End when its outcome is there.
  uint64_t Begin() {
    MutexLock lock(mutex_);
    return *proposed_.insert(clock_.Next()).first;
  }
  void End(uint64_t time) {
    MutexLock lock(mutex_);
    proposed_.erase(time);
    ended_.notify_all();
  }

  // Gives all later commands later times, and waits for those up to `time`. False: some have not ended within `limit`.
  // The clock must have accepted the time.
  bool AwaitUpTo(uint64_t time, std::chrono::nanoseconds limit) {
    MutexLock lock(mutex_);
    return ended_.wait_for(lock, limit, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
      return proposed_.empty() || *proposed_.begin() > time;
    });
  }
  HybridClock& clock() { return clock_; }

 private:
  HybridClock& clock_;
  Mutex mutex_;
  ConditionVariable ended_;
  std::set<uint64_t> proposed_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::metadata
