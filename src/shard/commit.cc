// Decides the outcome of a transaction with one log entry. The outcome is a retry record of the primary document, so it
// moves with that document. That document's latch lets only one request decide.
#include <algorithm>
#include <iterator>

#include "common/transaction_limits.h"
#include "rpc/transaction_errors.h"
#include "shard/transaction_path.h"
#include "shard/write_operation.h"

namespace terrane::shard {

namespace v1 = terrane::v1;

namespace {

class CommitOperation : public WriteOperation {
 public:
  CommitOperation(const Core* core, CallState call, const v1::ShardCommitRequest* request,
                  v1::ShardCommitResponse* response, DoneCallback done)
      : WriteOperation(core, std::move(call), &request->route(), std::move(done)),
        request_(*request),
        response_(*response),
        claims_(core->transactions->claims()) {}

  void Start() {
    if (!request_.has_outcome()) return End(absl::OkStatus());
    if (absl::Status status = Prepare(); !status.ok()) return End(status);
    Latch();
  }

 private:
  std::shared_ptr<CommitOperation> Self() { return std::static_pointer_cast<CommitOperation>(shared_from_this()); }

  absl::Status CheckOwned() const override {
    const std::string_view key = request_.primary().shard_key();
    return CheckKeys(core_, route_, {&key, 1}, /*write=*/!route_.frozen());
  }

  absl::Status Prepare() {
    size_t bytes = 0;
    for (const v1::WriteEntry& part : request_.parts()) {
      for (const v1::Change& change : part.changes()) {
        latches_.push_back(DocumentLatch(CopyId(part.copy_id()), change.shard_key(), change.id()));
        bytes += change.document().size();
      }
    }
    latches_.push_back(DocumentLatch(copy(), request_.primary().shard_key(), request_.primary().id()));
    TERRANE_RETURN_IF_ERROR(Admit(bytes));
    return core_.proposer->CheckKnows(kTransactionsLevel, "transactions");
  }

  // The claim keeps its time limit while this waits for the other latches. So a deadlock with a writer ends by itself.
  void Latch() {
    std::vector<LatchName> claimed = claims_.HeldBy(request_.transaction());
    std::vector<LatchName> missing = latches_;
    std::erase_if(missing, [&](LatchName name) { return std::ranges::binary_search(claimed, name); });
    if (!claimed.empty() &&
        std::ranges::any_of(missing, [this](LatchName name) { return core_.latches->Holds(name); })) {
      // The holder may wait for a claimed document. Taking all latches in their order avoids the wait.
      claims_.Take(request_.transaction()).Release();
      return Latch();
    }
    core_.latches->Acquire(std::move(missing), [self = Self(), claimed = std::move(claimed)](Latches::Hold hold) {
      Latches::Hold claim = self->claims_.Take(self->request_.transaction());
      if (claim.names() != claimed) {  // it has ended meanwhile
        claim.Release();
        hold.Release();
        return self->Latch();
      }
      hold.Join(std::move(claim));
      self->hold_ = std::move(hold);
      if (absl::Status status = self->Decide(); !status.ok()) self->End(status);
    });
  }

  // Ends the operation, unless it returns an error.
  absl::Status Decide() {
    TERRANE_ASSIGN_OR_RETURN(const Ground ground, Stand());
    // This comes first. A repeated commit would take its own changes for a conflict.
    TERRANE_ASSIGN_OR_RETURN(auto stored, FindRecord(*ground.view, copy(), request_.primary().shard_key(),
                                                     request_.primary().id(), request_.transaction()));
    if (stored) {
      if (stored->decision() == v1::RetryRecord::NO_TRANSACTION) {
        return InvalidArgument("this retry id was used for another write. Take a new one for each write");
      }
      *response_.mutable_outcome() = *std::move(stored);
      End(absl::OkStatus());
      return absl::OkStatus();
    }
    TERRANE_RETURN_IF_ERROR(CheckAge());
    if (route_.frozen()) {  // no commit can come any more
      response_.mutable_outcome()->set_decision(v1::RetryRecord::ABORTED);
      End(absl::OkStatus());
      return absl::OkStatus();
    }
    for (const v1::WriteEntry& part : request_.parts()) TERRANE_RETURN_IF_ERROR(CheckPart(part));
    *response_.mutable_outcome() = request_.outcome();
    std::vector<v1::ShardEntry> entries;
    entries.push_back(MakeEntry());
    const auto then = [self = Self()](const std::vector<replication::ProposeResult>& results) {
      self->End(self->ForTransaction(self->core_.proposer->StatusOf(results[0])));
    };
    Propose(ground.term, std::move(entries), then, v1::MAJORITY);
    return absl::OkStatus();
  }

  // There is no outcome. For an old transaction, that may be because the record has expired.
  absl::Status CheckAge() const {
    if (request_.time() == 0) return absl::OkStatus();
    const auto age = core_.proposer->LogWall() - WallOfHybrid(request_.time());
    if (request_.outcome().decision() == v1::RetryRecord::COMMITTED) {
      if (age <= std::min<WallTime>(kTransactionLifetime, core_.retry_lifetime / 2)) return absl::OkStatus();
      return rpc::SnapshotUnavailable(
          StrCat("the transaction began more than ", kTransactionLifetime.count(), " s ago"));
    }
    if (age < core_.retry_lifetime * 9 / 10) return absl::OkStatus();
    return rpc::WithReason(
        FailedPrecondition("the transaction is so old that the shard no longer knows whether it has committed"),
        v1::ErrorDetail::OUTCOME_FORGOTTEN);
  }

  absl::Status CheckPart(const v1::WriteEntry& part) const {
    const RequestRoute route{CollectionId(part.collection_id()), CopyId(part.copy_id()), Token(part.token())};
    const auto ownership = core_.applier->View();
    const auto indexes = core_.applier->IndexesOf(route.copy);
    for (const v1::Change& change : part.changes()) {
      const Verdict verdict = ownership->CheckKey(route, change.shard_key(), /*write=*/true);
      if (!verdict.serves()) return ForTransaction(ToStatus(verdict, core_.shard));
      TERRANE_RETURN_IF_ERROR(CheckUnchanged(core_, route.copy, {change.shard_key(), change.id()}, request_.time()));
      if (!change.deleted()) TERRANE_RETURN_IF_ERROR(CheckIndexable(indexes.get(), change.document()));
    }
    return absl::OkStatus();
  }

  v1::ShardEntry MakeEntry() const {
    v1::ShardEntry entry;
    auto& parts = *entry.mutable_transaction()->mutable_parts();
    parts = request_.parts();
    const auto has_route = [this](const v1::WriteEntry& part) {
      return part.copy_id() == route_.copy_id() && part.token() == route_.token();
    };
    const auto found = std::find_if(parts.begin(), parts.end(), has_route);
    v1::WriteEntry& part = found != parts.end() ? *found : (*parts.Add() = NewEntry().write());
    v1::Change* const outcome = part.add_changes();
    outcome->set_shard_key(request_.primary().shard_key());
    outcome->set_id(request_.primary().id());
    outcome->set_retry(NewRetry(request_.transaction(), request_.outcome()));
    outcome->set_added(true);
    outcome->set_named(true);
    return entry;
  }

  absl::Status ForTransaction(absl::Status refusal) const {
    if (refusal.ok() || request_.parts().empty()) return refusal;
    // The statements have found no duplicate in the snapshot.
    if (absl::IsAlreadyExists(refusal)) return rpc::WriteConflict(MessageOf(refusal));
    // The proxy would hold the requests of the primary document's chunk, which may be another one.
    if (rpc::ReasonOf(refusal) == v1::ErrorDetail::CHUNK_FENCED)
      return rpc::SnapshotUnavailable("a chunk of the transaction is moving");
    return refusal;
  }

  void End(absl::Status status) {
    claims_.Take(request_.transaction()).Release();
    Finish(std::move(status));
  }

  const v1::ShardCommitRequest& request_;
  v1::ShardCommitResponse& response_;
  Claims& claims_;
  std::vector<LatchName> latches_;
};

}  // namespace

absl::Status CheckUnchanged(const Core& core, CopyId copy, const DocumentPlace& place, uint64_t time) {
  TERRANE_ASSIGN_OR_RETURN(const bool changed, core.applier->history().ChangedAfter(copy, place, time));
  if (!changed) return absl::OkStatus();
  return rpc::WriteConflict("another write has changed a document since the transaction began",
                            DocumentLatch(copy, place.first, place.second));
}

void TransactionPath::Commit(CallState call, const v1::ShardCommitRequest* request, v1::ShardCommitResponse* response,
                             DoneCallback done) {
  // A commit that has to move to a worker half-way would lose its claim.
  if (!call.may_block && !claims_.HeldBy(request->transaction()).empty())
    return done(Aborted("this may need the disk"));
  std::make_shared<CommitOperation>(core_, std::move(call), request, response, std::move(done))->Start();
}

}  // namespace terrane::shard
