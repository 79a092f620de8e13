#include "proxy/transaction/lock_keeper.h"

#include <utility>

#include "common/limits/transaction_limits.h"
#include "proxy/route/background_call.h"

namespace terrane::proxy {
namespace {

// Without an answer, the locks end with their lease.
constexpr std::chrono::milliseconds kTimeToEndLocks{500};

}  // namespace

void LockKeeper::NoteShard(const std::string& shard) {
  MutexLock lock(mutex_);
  shards_.insert(shard);
  const bool is_late = has_ended_;
  lock.unlock();
  if (is_late) EndSoon();
}

void LockKeeper::BeginRenewals(std::weak_ptr<Holder> holder) {
  std::call_once(renews_, [&] {
    holder_ = std::move(holder);
    RenewLater();
  });
}

v1::ShardLocksRequest LockKeeper::NewRequest() const {
  v1::ShardLocksRequest request;
  *request.mutable_transaction() = transaction_;
  return request;
}

void LockKeeper::RenewLater() {
  calls_->timer->After(kLockRenewal, [keeper = weak_from_this(), calls = calls_, asked = calls_->clock->Now()] {
    const std::shared_ptr<LockKeeper> self = keeper.lock();
    const bool timer_runs = calls->clock->Now() - asked > kLockRenewal / 2;  // one that has stopped calls at once
    if (self != nullptr && timer_runs) self->RenewAll();
  });
}

void LockKeeper::RenewAll() {
  const std::shared_ptr<Holder> holder = holder_.lock();
  std::optional<std::set<std::string>> shards = holder != nullptr ? holder->LockedShards() : std::nullopt;
  if (!shards) return;
  {
    const MutexLock lock(mutex_);
    shards->insert(heirs_.begin(), heirs_.end());
  }
  for (const std::string& shard : *shards) {
    MutexLock lock(mutex_);
    if (has_ended_) return;
    has_renewed_ = true;
    shards_.insert(shard);
    if (!renewing_.insert(shard).second) continue;
    lock.unlock();
    Renew(shard, NewRequest());
  }
  RenewLater();
}

void LockKeeper::Renew(const std::string& shard, v1::ShardLocksRequest request) {
  auto renewed = [self = shared_from_this(), shard, has_locks = !request.lost().empty()](const Answer& answer) {
    self->Renewed(shard, has_locks, answer);
  };
  // The next one begins without a pause, so it soon finds a new leader.
  CallInBackground(calls_, shard, kKeepLocks, std::move(request), kLockLease / 3, std::move(renewed));
}

void LockKeeper::Renewed(const std::string& shard, bool has_sent_locks, const Answer& answer) {
  const std::shared_ptr<Holder> holder = answer.ok() ? holder_.lock() : nullptr;
  if (holder != nullptr && answer->state() == v1::ShardLocksResponse::REPLACED)
    holder->Fail(Aborted("its session has begun another one"));
  if (holder != nullptr && answer->state() == v1::ShardLocksResponse::UNKNOWN && !has_sent_locks) {
    v1::ShardLocksRequest request = NewRequest();
    holder->AddLocks(shard, &request);
    if (!request.lost().empty()) return Renew(shard, std::move(request));
  }
  if (has_sent_locks) NoteShard(shard);  // the end may have overtaken them
  const MutexLock lock(mutex_);
  renewing_.erase(shard);
  if (answer.ok()) heirs_.insert(answer->handed_to().begin(), answer->handed_to().end());
}

void LockKeeper::NoteCommitted(const std::set<std::string>& shards) {
  const MutexLock lock(mutex_);
  // A renewal may bring the locks back. And in a slow commit, a shard may have asked for the outcome by itself.
  if (has_renewed_) return;
  for (const std::string& shard : shards) shards_.erase(shard);
}

void LockKeeper::EndSoon() {
  MutexLock lock(mutex_);
  has_ended_ = true;
  if (shards_.empty()) return;
  lock.unlock();
  calls_->timer->After(std::chrono::nanoseconds(0), [self = shared_from_this()] { self->End(nullptr); });
}

void LockKeeper::End(std::function<void()> then) {
  MutexLock lock(mutex_);
  has_ended_ = true;
  const std::set<std::string> shards = std::exchange(shards_, {});
  ending_ += shards.size();
  if (then && ending_ > 0) waiting_.push_back(std::exchange(then, nullptr));
  lock.unlock();
  for (const std::string& shard : shards) {
    v1::ShardLocksRequest request = NewRequest();
    request.set_ends(true);
    CallInBackground(calls_, shard, kKeepLocks, std::move(request), kTimeToEndLocks,
                     [self = shared_from_this()](const Answer& answer) { self->Ended(answer); });
  }
  if (then) then();
}

void LockKeeper::Ended(const Answer& answer) {
  MutexLock lock(mutex_);
  if (answer.ok() && !answer->handed_to().empty()) {
    shards_.insert(answer->handed_to().begin(), answer->handed_to().end());
    lock.unlock();
    End(nullptr);
    lock.lock();
  }
  if (--ending_ > 0) return;
  const std::vector<std::function<void()>> waiting = std::exchange(waiting_, {});
  lock.unlock();
  for (const auto& then : waiting) then();
}

}  // namespace terrane::proxy
