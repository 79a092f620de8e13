// What the leader tells and promises about the times of its entries.
#include <utility>

#include "common/base/status.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

void TransactionPath::WrittenUntil(CallState, const v1::ShardTimeRequest* request, v1::ShardTimeResponse* response,
                                   DoneCallback done) {
  if (absl::Status follows = core_->proposer->ServingTerm().status(); !follows.ok()) return done(follows);
  KeepHistory(LengthOfSnapshot(request->only_reads()));
  auto answer = [this, response, done = std::move(done)](const absl::Status& status) {
    response->set_written_until(core_->proposer->WrittenUntil());
    done(status.ok() ? core_->proposer->ServingTerm().status() : status);
  };
  replication::ReplicatedLog& log = *core_->proposer->log();
  log.HasLease() ? answer(absl::OkStatus()) : log.ReadIndex(std::move(answer));
}

// The leader need not wait for the entry, which is for its successors.
void TransactionPath::KeepHistory(std::chrono::milliseconds length) {
  History& history = core_->applier->history();
  const uint64_t now = HybridSpan(core_->proposer->LogWall());
  if (history.LengthAt(now) >= length) return;
  history.TurnOn(now, length);
  v1::ShardEntry entry;
  entry.mutable_reserve_time()->set_history_ms(static_cast<uint32_t>(length.count()));
  core_->proposer->Propose(std::move(entry), [](const absl::StatusOr<EntryResult>&) {});
}

// The steps are those of a transaction's read (evaluate.cc).
void TransactionPath::CloseTime(uint64_t time, DoneCallback done) {
  const absl::StatusOr<Term> term = core_->proposer->ServingTerm();
  if (!term.ok()) return done(term.status());
  if (time <= core_->applier->recent_changes().applied_time()) return done(absl::OkStatus());
  if (absl::Status ahead = core_->proposer->ReadTime(time).status(); !ahead.ok()) return done(ahead);
  if (!reservation_.Covers(*term, time)) {
    return reservation_.Extend(*term, time, [this, time, done](const absl::Status& status) {
      if (!status.ok()) return done(status);
      if (!core_->executor->Post([this, time, done] { CloseTime(time, done); }))
        done(Unavailable("the server is overloaded or stopping"));
    });
  }
  const auto applied = [this, term = *term, done = std::move(done)] {
    const absl::StatusOr<Term> now = core_->proposer->ServingTerm();
    done(!now.ok() || *now == term ? now.status() : Unavailable("this replica has lost its leadership meanwhile"));
  };
  if (!core_->proposer->AwaitUpTo(time, applied)) applied();
}

}  // namespace terrane::shard
