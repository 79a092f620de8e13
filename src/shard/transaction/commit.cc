// Decides the outcome of a transaction with one log entry. The outcome is a retry record of the primary document, so it
// moves with that document. That document's latch lets only one request decide.
//
// A shard that holds prepared changes may ask for the outcome. If it gives up, a second record aborts only its attempt.
// So a batch, whose attempts all have the same id, can still commit after its first proxy has died.
#include <algorithm>
#include <any>
#include <iterator>

#include "cluster/routing/retry_records.h"
#include "net/rpc/transaction_errors.h"
#include "shard/transaction/transaction_write.h"

namespace terrane::shard {

namespace v1 = terrane::v1;

namespace {

void AddOutcome(std::string_view shard_key, std::string_view id, std::string record, bool named, v1::WriteEntry* part) {
  v1::Change* const outcome = part->add_changes();
  outcome->set_shard_key(std::string(shard_key));
  outcome->set_id(std::string(id));
  outcome->set_retry(std::move(record));
  outcome->set_added(true);
  outcome->set_named(named);
}

class CommitOperation : public TransactionWrite {
 public:
  CommitOperation(const Core* core, CallState call, const v1::ShardCommitRequest* request,
                  v1::ShardCommitResponse* response, DoneCallback done)
      : TransactionWrite(core, std::move(call), &request->route(),
                         {request->transaction(), request->time(), request->parts(), request->outcome().has_prepared()},
                         std::move(done)),
        request_(*request),
        response_(*response) {}

  void Start() {
    if (!request_.has_outcome()) {
      EndLocks();
      return End(absl::OkStatus());
    }
    std::vector<LatchName> latches = {DocumentLatch(copy(), request_.primary().shard_key(), request_.primary().id())};
    if (request_.of_session()) latches.push_back(OutcomeLatch(request_.transaction()));
    Begin(std::move(latches));
  }

 private:
  std::shared_ptr<CommitOperation> Self() { return std::static_pointer_cast<CommitOperation>(shared_from_this()); }

  absl::Status CheckOwned() const override {
    const std::string_view key = request_.primary().shard_key();
    return CheckOwnsKeys(core_, route_, {&key, 1}, /*write=*/!route_.frozen());
  }

  absl::Status Decide() override {
    TERRANE_ASSIGN_OR_RETURN(const Ground ground, Stand());
    // This comes first. A repeated commit would take its own changes for a conflict.
    TERRANE_ASSIGN_OR_RETURN(auto stored, FindRecord(*ground.view, copy(), request_.primary().shard_key(),
                                                     request_.primary().id(), request_.transaction()));
    if (stored) {
      if (stored->decision() == v1::RetryRecord::NO_TRANSACTION ||
          !routing::FitsChecksum(*stored, request_.outcome().checksum())) {
        return routing::RetryIdOfAnotherWrite();
      }
      *response_.mutable_outcome() = *std::move(stored);
      EndLocks();
      End(absl::OkStatus());
      return absl::OkStatus();
    }
    TERRANE_RETURN_IF_ERROR(CheckAge());
    if (route_.frozen()) {  // no commit can come any more
      response_.mutable_outcome()->set_decision(v1::RetryRecord::ABORTED);
      End(absl::OkStatus());
      return absl::OkStatus();
    }
    if (request_.of_session() && core_.applier->refused_commits().Has(request_.transaction()))
      return rpc::SnapshotUnavailable("another proxy has been asked for the outcome before the commit arrived");
    TERRANE_RETURN_IF_ERROR(CheckParts(ground.term, request_.lacks_tickets()));
    const bool has_prepared = request_.outcome().has_prepared();
    if (has_prepared) TERRANE_RETURN_IF_ERROR(AdmitPrepared(*ground.view));
    *response_.mutable_outcome() = request_.outcome();
    std::vector<v1::ShardEntry> entries;
    entries.push_back(MakeEntry());
    const auto then = [self = Self()](const std::vector<replication::ProposeResult>& results) {
      self->passage_.reset();
      if (const auto* time = std::any_cast<uint64_t>(&results[0].value))
        self->response_.mutable_outcome()->mutable_prepared()->set_commit_time(*time);
      if (self->core_.proposer->StatusOf(results[0]).ok()) {
        self->response_.set_write_time(self->entry_times_.last());
        self->EndLocks();
      }
      self->End(self->ForTransaction(self->core_.proposer->StatusOf(results[0])));
    };
    // Only the applier tells the time of the entry.
    Propose(ground.term, std::move(entries), then, has_prepared ? std::nullopt : std::optional(v1::MAJORITY));
    return absl::OkStatus();
  }

  // There is no outcome. For an old transaction, that may be because the record has expired.
  absl::Status CheckAge() const {
    if (request_.time() == 0) return absl::OkStatus();
    if (request_.outcome().decision() == v1::RetryRecord::COMMITTED) return CheckYoung();
    return CheckRemembered(core_, request_.time());
  }

  absl::Status AdmitPrepared(const storage::ReadView& view) {
    TERRANE_ASSIGN_OR_RETURN(const auto given_up,
                             FindRecord(view, copy(), request_.primary().shard_key(), request_.primary().id(),
                                        request_.outcome().prepared().attempt()));
    if (given_up) return rpc::SnapshotUnavailable("the commit took so long that a shard has given up waiting for it");
    // A snapshot passes the locks that are newer than its time, so the commit must be newer than all locks.
    TERRANE_RETURN_IF_ERROR(core_.proposer->TakeOverPrepareTime(request_.prepare_time()));
    passage_ = core_.transactions->closures().Enter(CollectionId(route_.collection_id()));
    return passage_ != nullptr ? absl::OkStatus() : rpc::SnapshotUnavailable("a collection is being dropped");
  }

  v1::ShardEntry MakeEntry() const {
    v1::ShardEntry entry;
    entry.mutable_transaction()->set_has_prepared(request_.outcome().has_prepared());
    auto& parts = *entry.mutable_transaction()->mutable_parts();
    parts = LoggedParts();
    const auto has_route = [this](const v1::WriteEntry& part) {
      return part.copy_id() == route_.copy_id() && part.token() == route_.token();
    };
    const auto found = std::find_if(parts.begin(), parts.end(), has_route);
    v1::WriteEntry& part = found != parts.end() ? *found : (*parts.Add() = NewEntry().write());
    // Whoever asks for one of these outcomes may not know its document.
    const bool is_searched =
        request_.of_session() || request_.outcome().of_key_change() || request_.outcome().checksum() != 0;
    AddOutcome(request_.primary().shard_key(), request_.primary().id(),
               NewRetry(request_.transaction(), request_.outcome()), !is_searched, &part);
    return entry;
  }

  const v1::ShardCommitRequest& request_;
  v1::ShardCommitResponse& response_;
  Closures::Passage passage_;
};

class AskOutcomeOperation : public WriteOperation {
 public:
  AskOutcomeOperation(const Core* core, CallState call, const v1::AskOutcomeRequest* request,
                      v1::AskOutcomeResponse* response, DoneCallback done)
      : WriteOperation(core, std::move(call), &request->route(), std::move(done)),
        request_(*request),
        response_(*response) {}

  void Start() {
    if (absl::Status status = Admit(0); !status.ok()) return Finish(status);
    const auto self = std::static_pointer_cast<AskOutcomeOperation>(shared_from_this());
    Acquire({DocumentLatch(copy(), request_.primary().shard_key(), request_.primary().id())},
            [self](Latches::Hold hold) {
              self->hold_ = std::move(hold);
              const absl::StatusOr<std::optional<Term>> to_abort = self->Look();
              to_abort.ok() && *to_abort ? self->Abort(**to_abort) : self->Finish(to_abort.status());
            });
  }

 private:
  bool WaitsForLocks() const override { return false; }

  // A stored outcome is final, so it may be read during a switch. The applier refuses to store one then.
  absl::Status CheckOwned() const override {
    const std::string_view key = request_.primary().shard_key();
    return CheckOwnsKeys(core_, route_, {&key, 1}, /*write=*/false);
  }

  // Sets the response. Returns a term if the answer must be stored first.
  absl::StatusOr<std::optional<Term>> Look() {
    TERRANE_ASSIGN_OR_RETURN(const Ground ground, Stand());
    const auto find = [&](const v1::RetryId& id) {
      return FindRecord(*ground.view, copy(), request_.primary().shard_key(), request_.primary().id(), id);
    };
    TERRANE_ASSIGN_OR_RETURN(const auto outcome, find(request_.transaction()));
    TERRANE_ASSIGN_OR_RETURN(const auto given_up, find(request_.attempt()));
    const bool is_decided = outcome || given_up || request_.replaced();
    if (!is_decided && !request_.give_up()) return std::nullopt;
    *response_.mutable_resolve()->mutable_attempt() = request_.attempt();
    response_.set_committed(outcome && outcome->decision() == v1::RetryRecord::COMMITTED);
    if (outcome && IsSameId(outcome->prepared().attempt(), request_.attempt()))
      response_.mutable_resolve()->set_commit_time(outcome->prepared().commit_time());
    return is_decided ? std::nullopt : std::optional(ground.term);
  }

  // A missing record proves nothing, because the commit may be on its way.
  void Abort(Term term) {
    v1::RetryRecord aborted;
    aborted.set_decision(v1::RetryRecord::ABORTED);
    std::vector<v1::ShardEntry> entries(1);
    v1::WriteEntry& part = *entries[0].mutable_transaction()->add_parts() = NewEntry().write();
    AddOutcome(request_.primary().shard_key(), request_.primary().id(), NewRetry(request_.attempt(), aborted),
               /*named=*/true, &part);
    const auto self = std::static_pointer_cast<AskOutcomeOperation>(shared_from_this());
    Propose(term, std::move(entries), [self](const std::vector<replication::ProposeResult>& results) {
      self->Finish(self->core_.proposer->StatusOf(results[0]));
    });
  }

  const v1::AskOutcomeRequest& request_;
  v1::AskOutcomeResponse& response_;
};

}  // namespace

void TransactionPath::Commit(CallState call, const v1::ShardCommitRequest* request, v1::ShardCommitResponse* response,
                             DoneCallback done) {
  std::make_shared<CommitOperation>(core_, std::move(call), request, response, std::move(done))->Start();
}

void TransactionPath::AskOutcome(CallState call, const v1::AskOutcomeRequest* request, v1::AskOutcomeResponse* response,
                                 DoneCallback done) {
  const auto lacks_chunk = [this, request] {
    return core_->applier->View()->At(CopyId(request->route().copy_id()), request->primary().shard_key()) == nullptr;
  };
  if (request->route().frozen() && lacks_chunk() && core_->proposer->ServingTerm().ok()) {
    // A replica that has lost its leadership may have missed the chunk's arrival.
    return core_->proposer->log()->ReadIndex(
        [lacks_chunk, response, done = std::move(done)](const absl::Status& status) {
          response->set_lacks_chunk(lacks_chunk());
          done(status);
        });
  }
  std::make_shared<AskOutcomeOperation>(core_, std::move(call), request, response, std::move(done))->Start();
}

}  // namespace terrane::shard
