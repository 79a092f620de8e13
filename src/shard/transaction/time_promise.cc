// A leader promises that later writes get later times, also those of its successors (docs/internals/moments.md).
#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace {

// The promise holds for a successor whose clock is so far behind.
constexpr std::chrono::milliseconds kPromisedOffset{200};

}  // namespace

void TransactionPath::PromiseTime(uint64_t time, DoneCallback done) {
  Proposer& proposer = *core_->proposer;
  const absl::StatusOr<Term> term = proposer.ServingTerm();
  if (!term.ok()) return done(term.status());
  if (time <= core_->applier->recent_changes().applied_time()) return done(absl::OkStatus());
  if (const absl::Status ahead = proposer.ReadTime(time).status(); !ahead.ok()) return done(ahead);
  // Below that level, the log cannot reserve a time, and no snapshot depends on one.
  if (absl::IsFailedPrecondition(proposer.CheckKnows(kTransactionsLevel, "reserved times")))
    return done(absl::OkStatus());
  // An election waits for the end of the lease, and a transfer carries the time that the clock has now.
  const std::chrono::nanoseconds lease = proposer.log()->LeaseLeft();
  const std::chrono::nanoseconds ahead = WallOfHybrid(time) - proposer.Present();
  const bool rests_on_lease = lease.count() > 0 && ahead < kPromisedAhead && ahead + kPromisedOffset < lease &&
                              proposer.log()->Leader().term == *term && proposer.Knows(kVersion03Level);
  if (rests_on_lease || reservation_.Covers(*term, time)) return done(absl::OkStatus());
  reservation_.Extend(*term, time, [this, time, done = std::move(done)](const absl::Status& status) {
    if (!status.ok()) return done(status);
    if (!core_->executor->Post([this, time, done] { PromiseTime(time, done); }))
      done(Unavailable("the server is overloaded or stopping"));
  });
}

}  // namespace terrane::shard
