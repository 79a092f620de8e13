// The shard's part in the search for the outcome of a transaction (proxy/transaction/outcome_search.h).
#include <memory>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "net/rpc/status.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// Runs its steps one after another. Its callbacks keep it alive.
class FindOutcomeOperation : public std::enable_shared_from_this<FindOutcomeOperation> {
 public:
  FindOutcomeOperation(const Core* core, CallState call, const v1::FindOutcomeRequest* request,
                       v1::FindOutcomeResponse* response, DoneCallback done)
      : core_(*core), call_(std::move(call)), request_(*request), response_(*response), done_(std::move(done)) {}

  void Start() {
    const absl::StatusOr<Term> term = core_.proposer->ServingTerm();
    if (!term.ok()) return done_(term.status());
    term_ = *term;
    if (absl::Status old = core_.proposer->CheckKnows(kVersion03Level, "commits without a recovery token"); !old.ok())
      return done_(old);
    core_.latches->Acquire({OutcomeLatch(request_.transaction())}, [self = shared_from_this()](Latches::Hold hold) {
      self->hold_ = std::move(hold);
      self->Refuse();
    });
  }

 private:
  void Refuse() {
    if (core_.applier->refused_commits().Has(request_.transaction())) return Refused(absl::OkStatus());
    v1::ShardEntry entry;
    *entry.mutable_refuse_commit()->mutable_transaction() = request_.transaction();
    core_.proposer->Propose(term_, std::move(entry), [self = shared_from_this()](const auto& result) {
      self->Refused(self->core_.proposer->StatusOf(result));
    });
  }

  // After OK, a commit on this shard is in the store, or it never will be.
  void Refused(const absl::Status& status) {
    hold_.Release();
    if (!status.ok()) return done_(status);
    if (!core_.executor->Post([self = shared_from_this()] { self->Answer(self->Search()); }))
      done_(Unavailable("the server is overloaded or stopping"));
  }

  absl::Status Search() {
    // Its proxy may be stopped, and the next attempt should not wait for the lease of its locks.
    core_.transactions->EndOpen(LockHolder::Of(request_.transaction()));
    response_.set_position(core_.store->AppliedPosition().value());
    std::vector<CopyId> copies;
    const std::shared_ptr<const Ownership> ownership = core_.applier->View();
    for (const auto& [copy, chunks] : ownership->copies()) copies.push_back(copy);
    for (const CopyId copy : core_.applier->dropped_records().Copies()) copies.push_back(copy);
    const std::shared_ptr<const storage::ReadView> view = core_.store->View(storage::CopyReferences::ForRetries());
    const v1::RetryId& id = request_.transaction();
    for (const CopyId copy : copies)
      TERRANE_RETURN_IF_ERROR(SearchIn(*view->RetriesOf(copy, id.session(), id.statement(), KeyRange())));
    const uint64_t listed_since = core_.applier->refused_commits().listed_since();
    if (listed_since != 0 && AgeOf(listed_since) < core_.retry_lifetime) {
      for (const CopyId copy : copies) TERRANE_RETURN_IF_ERROR(SearchIn(*view->Retries(copy, KeyRange())));
    }
    response_.set_last_departure(core_.applier->last_departure().value());
    if (response_.has_commit() || request_.time() == 0) return absl::OkStatus();
    if (request_.time() >= listed_since) return CheckRemembered(core_, request_.time());
    return rpc::WithReason(
        FailedPrecondition("the transaction began before `terrane upgrade finish`, so the shard no longer knows "
                           "whether it has committed"),
        v1::ErrorDetail::OUTCOME_FORGOTTEN);
  }

  std::chrono::nanoseconds AgeOf(uint64_t time) const { return core_.proposer->LogWall() - WallOfHybrid(time); }

  // A commit is final. So it counts in any copy, also in one that is incomplete or has moved away.
  absl::Status SearchIn(storage::RetryCursor& cursor) {
    const v1::RetryId& id = request_.transaction();
    for (; cursor.Valid() && !response_.has_commit(); cursor.Next()) {
      if (++records_ % kCheckEvery == 0) TERRANE_RETURN_IF_ERROR(call_.Check(*core_.clock));
      if (cursor.statement() != id.statement() || cursor.session() != id.session()) continue;
      v1::RetryRecord record;
      if (!record.ParseFromString(std::string(cursor.record()))) return DataLoss("a stored retry record is damaged");
      if (record.decision() == v1::RetryRecord::COMMITTED) *response_.mutable_commit() = std::move(record);
    }
    return cursor.status();
  }

  // A replica that has lost its leadership may have missed the arrival of a chunk.
  void Answer(const absl::Status& searched) {
    if (!searched.ok() || response_.has_commit()) return done_(searched);
    auto answer = [self = shared_from_this()](const absl::Status& confirmed) {
      const absl::StatusOr<Term> term = confirmed.ok() ? self->core_.proposer->ServingTerm() : confirmed;
      self->done_(!term.ok() || *term == self->term_ ? term.status()
                                                     : Unavailable("the leader changed during the request"));
    };
    replication::ReplicatedLog& log = *core_.proposer->log();
    log.HasLease() ? answer(absl::OkStatus()) : log.ReadIndex(std::move(answer));
  }

  const Core& core_;
  const CallState call_;
  const v1::FindOutcomeRequest& request_;
  v1::FindOutcomeResponse& response_;
  const DoneCallback done_;
  Term term_;
  Latches::Hold hold_;
  int64_t records_ = 0;
};

}  // namespace

absl::Status CheckRemembered(const Core& core, uint64_t time) {
  const auto age = core.proposer->LogWall() - WallOfHybrid(time);
  if (age < core.retry_lifetime * 9 / 10) return absl::OkStatus();
  return rpc::WithReason(
      FailedPrecondition("the transaction is so old that the shard no longer knows whether it has committed"),
      v1::ErrorDetail::OUTCOME_FORGOTTEN);
}

void TransactionPath::FindOutcome(CallState call, const v1::FindOutcomeRequest* request,
                                  v1::FindOutcomeResponse* response, DoneCallback done) {
  std::make_shared<FindOutcomeOperation>(core_, std::move(call), request, response, std::move(done))->Start();
}

}  // namespace terrane::shard
