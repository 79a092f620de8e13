#include "shard/transaction/write_locks.h"

#include <algorithm>
#include <utility>

#include "common/limits/transaction_limits.h"
#include "net/rpc/transaction_errors.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::chrono::milliseconds kLockTick{20};
constexpr std::chrono::milliseconds kTimeForRenewals = 3 * kLockRenewal;
// A chunk may move before the renewals have come, and then they must find its new owner. Further moves get no more time.
constexpr std::chrono::milliseconds kLongestDoubt = 2 * kTimeForRenewals;

absl::Status LockedByAnother(LatchName name) {
  return rpc::WriteConflict("another writer has locked the same document or unique value", name);
}

// The proxy repeats the statement after a pause.
absl::Status NotLockedYet(std::string_view why) {
  return rpc::WithReason(Unavailable(why), v1::ErrorDetail::CHUNK_MOVING);
}

}  // namespace

void WriteLocks::Update(absl::FunctionRef<void(MonotonicTime)> change) {
  std::vector<std::function<void()>> due;
  MutexLock lock(mutex_);
  change(clock_.Now());
  if (has_stopped_) table_.Clear();
  any_ = !table_.empty();
  for (const LockTable::Ticket ticket : table_.TakeDue()) due.push_back(std::move(waiting_.extract(ticket).mapped()));
  const bool needs_tick = !table_.empty() && !std::exchange(ticks_, true);
  lock.unlock();
  if (needs_tick) {
    timer_.After(kLockTick, [this] {
      Update([this](MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
        ticks_ = false;
        table_.Expire(now);
      });
    });
  }
  for (const auto& then : due) then();
}

absl::Status WriteLocks::Take(LockHolder holder, v1::Locking locking, CopyId copy, LatchName name) {
  absl::Status status;
  if (locking == v1::LOCKS_NOTHING && !Any()) return status;
  Update([&](MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (locking == v1::LOCKS_FULLY && now < complete_from_) {
      status = NotLockedYet("the shard waits until open transactions have renewed their locks");
    } else if (locking != v1::LOCKS_NOTHING && table_.IsTurnOfWrites(name)) {
      status = NotLockedYet("other writes have waited for the document");  // which may no longer match them
    } else if (!table_.Take(holder, locking, copy, name, now)) {
      status = LockedByAnother(name);
    }
  });
  return status;
}

void WriteLocks::Claim(LockHolder holder, std::vector<LatchName> names, std::chrono::milliseconds length,
                       std::function<void()> then) {
  Update([&](MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    // A claim must not take a lock away either.
    if (now < complete_from_) names.clear();
    waiting_[++last_ticket_] = std::move(then);
    table_.Claim(last_ticket_, holder, std::move(names), length, now);
  });
}

absl::Status WriteLocks::CheckCommit(LockHolder holder, LatchName name) {
  if (!Any()) return absl::OkStatus();
  const MutexLock lock(mutex_);
  return table_.MayCommit(holder, name) ? absl::OkStatus() : LockedByAnother(name);
}

void WriteLocks::EndClaims(LockHolder holder) {
  if (Any()) Update([&](MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { table_.EndClaims(holder, now); });
}

void WriteLocks::End(LockHolder holder) {
  if (Any()) Update([&](MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { table_.End(holder, now); });
}

bool WriteLocks::Pass(LatchName name) {
  bool passes = true;
  Update([&](MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { passes = table_.Pass(name, now); });
  return passes;
}

void WriteLocks::Await(LatchName name, std::function<void()> then) {
  Update([&](MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    waiting_[++last_ticket_] = std::move(then);
    table_.Await(last_ticket_, name, now);
  });
}

std::vector<LockHolder> WriteLocks::WritersIn(CopyId copy) {
  const MutexLock lock(mutex_);
  return table_.WritersIn(copy);
}

void WriteLocks::Restore(LockHolder holder, CopyId copy, const Names& names, MonotonicTime now) {
  for (const uint64_t name : names) table_.Take(holder, v1::LOCKS_FULLY, copy, name + PartOfCopy(copy), now);
}

v1::ShardLocksResponse WriteLocks::Keep(const v1::ShardLocksRequest& request) {
  const LockHolder holder = LockHolder::Of(request.transaction());
  v1::ShardLocksResponse response;
  Update([&](MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    for (const std::string& shard : table_.HandedTo(holder)) response.add_handed_to(shard);
    if (request.ends()) return table_.End(holder, now);
    for (const v1::CopyLocks& lost : request.lost()) Restore(holder, CopyId(lost.copy_id()), lost.names(), now);
    response.set_state(table_.Renew(holder, now, !request.lost().empty()));
  });
  return response;
}

v1::HandedLocks WriteLocks::HandOver(CopyId copy, const std::string& shard) {
  const MutexLock lock(mutex_);
  v1::HandedLocks handed = table_.HandOver(copy, shard);
  if (const MonotonicTime now = clock_.Now(); now < complete_from_) {
    const auto doubt = std::chrono::ceil<std::chrono::milliseconds>(doubt_ends_ - now);
    handed.set_incomplete_ms(static_cast<uint32_t>(doubt.count()));
  }
  return handed;
}

void WriteLocks::AwaitRenewals(MonotonicTime now, std::chrono::milliseconds doubt) {
  complete_from_ = std::max<MonotonicTime>(complete_from_, now + std::min(doubt, kTimeForRenewals));
  doubt_ends_ = std::max<MonotonicTime>(doubt_ends_, now + doubt);
  table_.DoubtAll();
}

void WriteLocks::TakeOver(CopyId copy, const v1::HandedLocks* handed) {
  Update([&](MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (handed == nullptr) return AwaitRenewals(now, kLongestDoubt);
    for (const v1::HandedLocks::Holder& one : handed->holders())
      Restore({one.session(), one.number()}, copy, one.names(), now);
    if (handed->incomplete_ms() != 0) AwaitRenewals(now, std::chrono::milliseconds(handed->incomplete_ms()));
  });
}

void WriteLocks::BeginTerm(bool after_transactions) {
  Update([&](MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    table_.Clear();
    if (after_transactions) AwaitRenewals(now, kLongestDoubt);
  });
}

void WriteLocks::Stop() {
  Update([this](MonotonicTime) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { has_stopped_ = true; });
}

}  // namespace terrane::shard
