// A leader serves a transaction's reads only at times that its log has reserved. Later leaders begin after these times.
// Otherwise one with a slower clock could write into a snapshot that was read already.
#pragma once

#include <functional>
#include <vector>

#include "common/base/mutex.h"
#include "shard/state/proposer.h"

namespace terrane::shard {

// Thread-safe; does not block.
class TimeReservation {
 public:
  explicit TimeReservation(Proposer* proposer) : proposer_(*proposer) {}

  // Whether an applied entry of this term reserves `time`. Renews a reservation that ends soon.
  bool Covers(Term term, uint64_t time) {
    MutexLock lock(mutex_);
    if (term != term_ || time > until_) return false;
    const bool must_renew = time + HybridSpan(kRenewBefore) > until_ && !std::exchange(renewing_, true);
    lock.unlock();
    if (must_renew) Renew(term, time);
    return true;
  }

  // Calls `then` on the apply thread when the next reservation has been applied or has failed. Ask Covers again then.
  void Extend(Term term, uint64_t time, std::function<void(absl::Status)> then) {
    MutexLock lock(mutex_);
    waiting_.push_back(std::move(then));
    if (std::exchange(renewing_, true)) return;
    lock.unlock();
    Renew(term, time);
  }

 private:
  // A new leader's clock may jump this far, so it is less than HybridClock::kMaxAhead.
  static constexpr std::chrono::milliseconds kLength{300};
  static constexpr std::chrono::milliseconds kRenewBefore{50};

  // The caller has set renewing_.
  void Renew(Term term, uint64_t time) ABSL_LOCKS_EXCLUDED(mutex_) {
    // Not from the time of the log, or the reservations of several leaders in a row would add up.
    const uint64_t until = std::max(HybridSpan(proposer_.Present() + kLength), time + HybridSpan(2 * kRenewBefore));
    terrane::v1::ShardEntry entry;
    entry.mutable_reserve_time()->set_until(until);
    entry.mutable_reserve_time()->set_history_ms(0);
    proposer_.Propose(term, std::move(entry), [this, term, until](const replication::ProposeResult& result) {
      Renewed(proposer_.StatusOf(result), term, until);
    });
  }

  void Renewed(const absl::Status& status, Term term, uint64_t until) {
    MutexLock lock(mutex_);
    renewing_ = false;
    if (status.ok()) {
      term_ = term;
      until_ = until;
    }
    const auto waiting = std::exchange(waiting_, {});
    lock.unlock();
    for (const auto& then : waiting) then(status);
  }

  Proposer& proposer_;
  Mutex mutex_;
  Term term_ ABSL_GUARDED_BY(mutex_);
  uint64_t until_ ABSL_GUARDED_BY(mutex_) = 0;
  bool renewing_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::function<void(absl::Status)>> waiting_ ABSL_GUARDED_BY(mutex_);  // only while renewing_
};

}  // namespace terrane::shard
