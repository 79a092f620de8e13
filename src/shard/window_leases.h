// The leases under which this replica serves the chunks of reversible moves (docs/internals/disasters.md).
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/limits/window_lease.h"

namespace terrane::shard {

// Thread-safe. `asked` is the time before the question was sent.
class WindowLeases {
 public:
  // The metadata service renews all of them, and an old shard those of its chunks.
  void RenewAll(MonotonicTime asked) { all_until_ = asked + kWindowLease; }
  void Renew(const std::string& old_shard, MonotonicTime asked) {
    const MutexLock lock(mutex_);
    until_[old_shard] = asked + kWindowLease;
  }

  bool AllHoldAt(MonotonicTime time) const { return time < all_until_.load(); }
  bool HoldsAt(std::string_view old_shard, MonotonicTime time) const {
    if (AllHoldAt(time)) return true;
    const MutexLock lock(mutex_);
    const auto found = until_.find(old_shard);
    return found != until_.end() && time < found->second;
  }

 private:
  std::atomic<MonotonicTime> all_until_{MonotonicTime::min()};
  mutable Mutex mutex_;
  std::map<std::string, MonotonicTime, std::less<>> until_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
