#include "shard/state/early_writes.h"

#include <utility>
#include <vector>

namespace terrane::shard {

uint64_t EarlyWrites::Begin(std::string name) {
  std::lock_guard lock(mutex_);
  open_.emplace(++last_, std::move(name));
  open_count_.store(open_.size(), std::memory_order_release);
  return last_;
}

void EarlyWrites::End(uint64_t ticket) {
  std::vector<std::function<void()>> due;
  {
    std::lock_guard lock(mutex_);
    open_.erase(ticket);
    open_count_.store(open_.size(), std::memory_order_release);
    const auto end = open_.empty() ? waiting_.end() : waiting_.lower_bound(open_.begin()->first);
    for (auto it = waiting_.begin(); it != end; ++it) due.push_back(std::move(it->second));
    waiting_.erase(waiting_.begin(), end);
  }
  for (const auto& then : due) then();
}

void EarlyWrites::WhenEnded(std::function<void()> then, std::string_view except) {
  {
    std::lock_guard lock(mutex_);
    auto last = open_.rbegin();
    while (last != open_.rend() && !except.empty() && last->second == except) ++last;
    if (last != open_.rend()) waiting_.emplace(last->first, std::exchange(then, nullptr));
  }
  if (then) return then();
  if (on_wait_) on_wait_();
}

}  // namespace terrane::shard
