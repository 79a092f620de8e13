#include "shard/state/locks.h"

#include <algorithm>

namespace terrane::shard {

void Locks::Publish(PreparedList list) {
  auto shared = std::make_shared<const PreparedList>(std::move(list));
  std::vector<std::function<void(bool)>> due;
  {
    MutexLock lock(mutex_);
    list_.swap(shared);
    any_.store(!list_->empty(), std::memory_order_release);
    if (FindPrepared(*list_, [](const Prepared& one) { return one.entry().piece() > 0; })) ++changes_of_large_commits_;
    for (auto next = waiters_.begin(); next != waiters_.end();) {
      Waiter& waiter = next->second;
      if (std::ranges::find(*list_, waiter.blocker) == list_->end())
        waiter.blocker = FindPrepared(*list_, waiter.blocks);
      if (waiter.blocker != nullptr) {
        ++next;
        continue;
      }
      due.push_back(std::move(waiter.then));
      next = waiters_.erase(next);
    }
  }
  for (const auto& then : due) then(true);
}

std::shared_ptr<const PreparedList> Locks::All() const {
  MutexLock lock(mutex_);
  return list_;
}

bool Locks::Await(Condition blocks, Timer* timer, std::chrono::nanoseconds limit, std::function<void(bool)> then) {
  MutexLock lock(mutex_);
  SharedPrepared blocker = FindPrepared(*list_, blocks);
  if (blocker == nullptr) return false;
  const uint64_t number = ++last_waiter_;
  waiters_[number] = {std::move(blocks), std::move(blocker), std::move(then)};
  lock.unlock();
  timer->After(limit, [this, number] { GiveUp(number); });
  return true;
}

void Locks::GiveUp(uint64_t number) {
  MutexLock lock(mutex_);
  const auto waiter = waiters_.extract(number);
  lock.unlock();
  if (waiter) waiter.mapped().then(false);
}

}  // namespace terrane::shard
