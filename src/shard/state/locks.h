// The prepared transactions as requests see them, and the requests that wait for their end.
//
// The applier shows a new lock before it releases the document's latch. It takes a lock away after the store has the
// document's new version. So look here first, and then take a view of the store.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>

#include "common/base/mutex.h"
#include "common/runtime/timer.h"
#include "shard/state/prepared.h"

namespace terrane::shard {

// Thread-safe; does not block.
class Locks {
 public:
  using Condition = std::function<bool(const Prepared&)>;

  // For the applier. Continues the requests that nothing blocks any more.
  void Publish(PreparedList list);

  // Cheap.
  bool Any() const { return any_.load(std::memory_order_acquire); }
  // Grows whenever the list changes while it has a commit with several pieces.
  uint64_t changes_of_large_commits() const { return changes_of_large_commits_.load(); }
  // The oldest first.
  std::shared_ptr<const PreparedList> All() const;
  // The oldest one for which `holds` is true; null: there is none.
  template <typename Holds>
  SharedPrepared Find(const Holds& holds) const {
    return Any() ? FindPrepared(*All(), holds) : nullptr;
  }

  // Returns false if no transaction `blocks`. Otherwise calls then(true) on the apply thread when none does any more, or
  // then(false) on the timer's thread after `limit`. Stop the timer before this object is destroyed.
  bool Await(Condition blocks, Timer* timer, std::chrono::nanoseconds limit, std::function<void(bool)> then);

 private:
  struct Waiter {
    Condition blocks;
    SharedPrepared blocker;
    std::function<void(bool)> then;
  };

  void GiveUp(uint64_t number);

  std::atomic<bool> any_{false};
  std::atomic<uint64_t> changes_of_large_commits_{0};
  mutable Mutex mutex_;
  std::shared_ptr<const PreparedList> list_ ABSL_GUARDED_BY(mutex_) = std::make_shared<const PreparedList>();
  std::map<uint64_t, Waiter> waiters_ ABSL_GUARDED_BY(mutex_);  // in the order of their arrival
  uint64_t last_waiter_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace terrane::shard
