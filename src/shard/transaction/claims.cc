#include "shard/transaction/claims.h"

#include <algorithm>

#include "rpc/transaction_errors.h"

namespace terrane::shard {

void Claims::Claim(const terrane::v1::RetryId& transaction, std::vector<LatchName> names, std::function<void()> then,
                   std::chrono::milliseconds asked) {
  const std::chrono::milliseconds length = std::clamp(asked, kLongest, kLongestAsked);
  Take(transaction).Release();
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  {
    std::lock_guard lock(mutex_);
    for (const LatchName name : names) ++wanted_[name];
  }
  const MonotonicTime latest_end = clock_.Now() + kLongestWithWait + (length - kLongest);
  latches_.Acquire(std::move(names), [this, owner = OwnerOf(transaction), length, latest_end,
                                      then = std::move(then)](Latches::Hold hold) {
    Grant(owner, std::move(hold), std::min<std::chrono::nanoseconds>(length, latest_end - clock_.Now()));
    then();
  });
}

void Claims::Grant(const Owner& owner, Latches::Hold hold, std::chrono::nanoseconds length) {
  std::unique_lock lock(mutex_);
  if (granted_.contains(owner)) return Unwant(hold.names());
  const uint64_t number = ++grants_;
  granted_[owner] = {.number = number, .hold = std::move(hold)};
  lock.unlock();
  const Timer::Id alarm = timer_.After(length, [this, owner, number] { Take(owner, number).Release(); });
  lock.lock();
  if (const auto claim = granted_.find(owner); claim != granted_.end() && claim->second.number == number)
    claim->second.alarm = alarm;
}

std::vector<LatchName> Claims::HeldBy(const terrane::v1::RetryId& transaction) {
  std::lock_guard lock(mutex_);
  const auto claim = granted_.empty() ? granted_.end() : granted_.find(OwnerOf(transaction));
  return claim == granted_.end() ? std::vector<LatchName>() : claim->second.hold.names();
}

absl::Status Claims::CheckFree(const terrane::v1::RetryId& transaction, LatchName name) {
  std::lock_guard lock(mutex_);
  if (!wanted_.contains(name)) return absl::OkStatus();
  const auto own = granted_.find(OwnerOf(transaction));
  if (own != granted_.end() && std::ranges::binary_search(own->second.hold.names(), name)) return absl::OkStatus();
  return rpc::WriteConflict("another transaction is about to change the same document", name);
}

Latches::Hold Claims::Take(const Owner& owner, uint64_t number) {
  std::unique_lock lock(mutex_);
  const auto found = granted_.find(owner);
  if (found == granted_.end() || (number != 0 && found->second.number != number)) return {};
  Granted claim = std::move(granted_.extract(found).mapped());
  Unwant(claim.hold.names());
  lock.unlock();
  if (claim.alarm != 0) timer_.Cancel(claim.alarm);
  return std::move(claim.hold);
}

void Claims::Unwant(std::span<const LatchName> names) {
  for (const LatchName name : names) {
    if (--wanted_[name] == 0) wanted_.erase(name);
  }
}

}  // namespace terrane::shard
