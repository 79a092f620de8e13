// The hybrid times of entries that are proposed but not applied yet. A transaction that reads at a time waits here for the
// entries before it. Otherwise one of them would appear between two of its reads.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "common/base/mutex.h"

namespace terrane::shard {

// Thread-safe; does not block.
class TimesInFlight {
 public:
  void Begin(uint64_t time) {
    MutexLock lock(mutex_);
    open_.insert(open_.end(), time);
  }

  // The entry is applied or refused, or this replica no longer leads. Returns whether readers still wait.
  bool End(uint64_t time) {
    std::vector<std::function<void()>> due;
    MutexLock lock(mutex_);
    open_.erase(time);
    while (!waiting_.empty() && !AnyUpTo(waiting_.begin()->first))
      due.push_back(std::move(waiting_.extract(waiting_.begin()).mapped()));
    const bool others_wait = !waiting_.empty();
    lock.unlock();
    for (const auto& then : due) then();
    return others_wait;
  }

  // False: no entry up to `time` is in flight. Otherwise the last one's End calls `then`.
  bool Await(uint64_t time, std::function<void()> then) {
    MutexLock lock(mutex_);
    if (!AnyUpTo(time)) return false;
    waiting_.emplace(time, std::move(then));
    return true;
  }

 private:
  bool AnyUpTo(uint64_t time) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return !open_.empty() && *open_.begin() <= time;
  }

  Mutex mutex_;
  std::set<uint64_t> open_ ABSL_GUARDED_BY(mutex_);
  std::multimap<uint64_t, std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
