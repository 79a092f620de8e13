// Gives commands their hybrid times, so that change streams can put drops and renames between the changes of shards.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <set>

#include "common/base/hybrid_clock.h"

namespace terrane::metadata {

// Thread-safe.
class CommandTimes {
 public:
  // `clock` must outlive this object.
  explicit CommandTimes(HybridClock* clock) : clock_(*clock) {}

  // The time of a command that is proposed now. Call End when its outcome is there.
  uint64_t Begin() {
    std::lock_guard lock(mutex_);
    return *proposed_.insert(clock_.Next()).first;
  }
  void End(uint64_t time) {
    std::lock_guard lock(mutex_);
    proposed_.erase(time);
    ended_.notify_all();
  }

  // Gives all later commands later times, and waits for those up to `time`. False: some have not ended within `limit`.
  // The clock must have accepted the time.
  bool AwaitUpTo(uint64_t time, std::chrono::nanoseconds limit) {
    std::unique_lock lock(mutex_);
    return ended_.wait_for(lock, limit, [&] { return proposed_.empty() || *proposed_.begin() > time; });
  }
  HybridClock& clock() { return clock_; }

 private:
  HybridClock& clock_;
  std::mutex mutex_;
  std::condition_variable ended_;
  std::set<uint64_t> proposed_;
};

}  // namespace terrane::metadata
