// A shard's part of a transaction whose primary document lies on another shard: Prepare locks the documents, and Resolve
// applies or forgets their changes.
#include <any>

#include "net/rpc/transaction_errors.h"
#include "shard/state/entry_level.h"
#include "shard/transaction/transaction_write.h"

namespace terrane::shard {

namespace v1 = terrane::v1;

namespace {

// Each replica has the prepared changes in memory, and each write looks through their list.
constexpr size_t kMostPrepared = 4096;
constexpr size_t kMostPreparedBytes = 4 * kTransactionBytes;

class PrepareOperation : public TransactionWrite {
 public:
  PrepareOperation(const Core* core, CallState call, const v1::ShardPrepareRequest* request,
                   v1::ShardPrepareResponse* response, DoneCallback done)
      : TransactionWrite(core, std::move(call), &request->route(),
                         {request->entry().transaction(), request->time(), request->entry().parts(), true},
                         std::move(done)),
        entry_(request->entry()),
        lacks_tickets_(request->lacks_tickets()),
        response_(*response) {}

  void Start() {
    if (entry_.parts().empty() || entry_.parts(0).changes().empty())
      return End(InvalidArgument("there are no changes"));
    Begin({});
  }

 private:
  absl::Status CheckOwned() const override {
    const std::string_view key = entry_.parts(0).changes(0).shard_key();
    return CheckOwnsKeys(core_, route_, {&key, 1}, /*write=*/true);
  }

  absl::Status Decide() override {
    TERRANE_ASSIGN_OR_RETURN(const Ground ground, Stand());
    const std::shared_ptr<const PreparedList> all = core_.applier->locks().All();
    // An attempt sends this shard the same documents each time.
    if (const auto before = FindPrepared(*all, [this](const Prepared& one) { return one.IsPiece(entry_); })) {
      response_.set_time(before->time());
      End(absl::OkStatus());
      return absl::OkStatus();
    }
    if (IsOneOfSeveralPieces(entry_) && !core_.proposer->Knows(kVersion02Level)) return LevelIsComing();
    TERRANE_RETURN_IF_ERROR(CheckYoung());
    TERRANE_RETURN_IF_ERROR(CheckParts(ground.term, lacks_tickets_));
    // A fence waits for the earlier pieces anyway.
    if (entry_.piece() == 0 && core_.transactions->closures().AwaitsFence(entry_, core_.clock->Now()))
      return rpc::ChunkMoving();
    size_t bytes = 0;
    for (const SharedPrepared& prepared : *all) bytes += prepared->bytes();
    if (all->size() >= kMostPrepared || bytes >= kMostPreparedBytes)
      return rpc::SnapshotUnavailable(StrCat("too many transactions wait for their outcome on shard ", core_.shard));
    std::vector<v1::ShardEntry> entries(1);
    *entries[0].mutable_prepare() = entry_;
    *entries[0].mutable_prepare()->mutable_parts() = LoggedParts();
    const auto self = std::static_pointer_cast<PrepareOperation>(shared_from_this());
    Propose(ground.term, std::move(entries), [self](const std::vector<replication::ProposeResult>& results) {
      if (const auto* time = std::any_cast<uint64_t>(&results[0].value)) self->response_.set_time(*time);
      self->End(self->core_.proposer->StatusOf(results[0]));
    });
    return absl::OkStatus();
  }

  const v1::PrepareEntry& entry_;
  const bool lacks_tickets_;
  v1::ShardPrepareResponse& response_;
};

}  // namespace

void TransactionPath::Prepare(CallState call, const v1::ShardPrepareRequest* request,
                              v1::ShardPrepareResponse* response, DoneCallback done) {
  std::make_shared<PrepareOperation>(core_, std::move(call), request, response, std::move(done))->Start();
}

// It needs no latches, because the locks keep all writers away. It is logged even if nothing is prepared here: only an
// applied entry proves that this replica leads, and that no Prepare is on its way through the log.
void TransactionPath::Resolve(CallState, const v1::ShardResolveRequest* request, v1::ShardResolveResponse*,
                              DoneCallback done) {
  ResolveAll(request->entry(), std::move(done));
}

void TransactionPath::ResolveAll(const v1::ResolveEntry& resolve, DoneCallback done) {
  v1::ShardEntry entry;
  *entry.mutable_resolve() = resolve;
  const auto is_piece = [attempt = resolve.attempt()](const Prepared& one) { return one.Is(attempt); };
  const SharedPrepared first = core_->applier->locks().Find(is_piece);
  if (first != nullptr) {
    const EntryTimes times = EntryTimes::OfCommit(resolve.commit_time(), first->entry().parts());
    entry.mutable_resolve()->set_longest_delay(static_cast<uint32_t>(times.span));
  }
  auto applied = [this, resolve, is_piece, first, done = std::move(done)](const absl::StatusOr<EntryResult>& result) {
    // One piece after the other, so that other writes get their turns.
    if (result.ok() && core_->applier->locks().Find(is_piece) != nullptr) {
      if (!core_->executor->Post([this, resolve, done] { ResolveAll(resolve, done); }))
        done(Unavailable("the server is overloaded or stopping"));
      return;
    }
    // After an abort, the transaction may make another attempt. So it keeps the locks of its statements.
    if (first != nullptr && resolve.commit_time() != 0) EndOpen(LockHolder::Of(first->entry().transaction()));
    done(result.status());
  };
  core_->proposer->Propose(std::move(entry), std::move(applied));
}

void TransactionPath::ListPrepared(CallState, const v1::ListPreparedRequest*, v1::ListPreparedResponse* response,
                                   DoneCallback done) {
  if (absl::Status follows = core_->proposer->ServingTerm().status(); !follows.ok()) return done(follows);
  core_->proposer->log()->ReadIndex([this, response, done = std::move(done)](const absl::Status& status) {
    const std::shared_ptr<const PreparedList> all = core_->applier->locks().All();
    for (const SharedPrepared& prepared : *all) *response->add_attempts() = prepared->entry().attempt();
    done(status);
  });
}

}  // namespace terrane::shard
