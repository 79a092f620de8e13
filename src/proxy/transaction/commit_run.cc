// Sends the changes of a transaction to their shards. tests/model/commit.pml is a model of these steps:
//   1. All shards but that of the primary document prepare their changes.
//   2. That shard stores its changes together with the outcome. On one shard, this is the only step.
//   3. The others get the outcome.
//
// An attempt keeps each document with one shard. If a chunk moves, the proxy withdraws the attempt and begins another one.
// It never withdraws an attempt whose Commit may be stored: then only the stored outcome ends the locks.
#include <algorithm>

#include "frames/write_watch.h"
#include "proxy/route/too_old.h"
#include "proxy/transaction/commit_calls.h"
#include "proxy/transaction/transaction.h"
#include "rpc/transaction_errors.h"

namespace terrane::proxy {
namespace {

// After this time, the shards take the proxy for dead. A large transaction gets a millisecond more for each 4 KiB.
constexpr std::chrono::milliseconds kPatienceWithCommit{2000};
constexpr size_t kCommitBytesPerMs = 4096;

absl::Status PlacementIsGone() {
  return rpc::SnapshotUnavailable(
      "a chunk has moved, or a collection was dropped or resharded, since the transaction began");
}

bool IsChunkMoving(const absl::Status& status) {
  return rpc::ReasonOf(status) == v1::ErrorDetail::CHUNK_MOVING;
}

}  // namespace

// Its callbacks keep it alive. Only the calls of step 1 run at the same time.
class CommitRun : public std::enable_shared_from_this<CommitRun> {
 public:
  CommitRun(std::shared_ptr<Transaction> transaction, const frames::Call& call, v1::RetryRecord counts,
            Transaction::Decided then)
      : transaction_(std::move(transaction)),
        environment_(transaction_->environment_),
        call_(call),
        deadline_(call.DeadlineOr(environment_.default_deadline)),
        counts_(std::move(counts)),
        then_(std::move(then)),
        backoff_(environment_.calls->retries) {}

  void Attempt() {
    const auto map = environment_.calls->table->Get();
    std::unique_lock lock(transaction_->mutex_);
    token_ = transaction_->Token();
    placement_ = PlacementIn(*map);
    patience_ = kPatienceWithCommit + std::chrono::milliseconds(transaction_->changes_.bytes() / kCommitBytesPerMs);
    lock.unlock();
    const routing::ChunkRoute* const home =
        map->Find(CollectionId(token_.collection_id()), token_.primary().shard_key());
    if (!placement_ || home == nullptr) return then_(PlacementIsGone(), false);
    home_ = home->shard;
    std::map<std::string, WriteSet::Stretch> others;
    for (const WriteSet::Stretch& stretch : *placement_) {
      if (call_.write_watch() != nullptr) call_.write_watch()->NoteWritten(stretch.shard);
      if (stretch.shard != home_) others.emplace(stretch.shard, stretch);
    }
    holders_.clear();
    if (others.empty()) return SendDecision();
    attempt_ = environment_.session->Take(1);
    preparing_ = others.size();
    refusal_ = absl::OkStatus();
    for (const auto& [shard, first] : others) SendPrepare(first);
  }

 private:
  using PrepareCall = ShardCall<v1::ShardPrepareRequest, v1::ShardPrepareResponse>;

  MonotonicTime Now() const { return environment_.calls->clock->Now(); }

  // REQUIRES: the transaction's mutex
  std::optional<WriteSet::Placement> PlacementIn(const routing::ChunkMap& map) const {
    return transaction_->state_ == Transaction::State::kAborted ? std::nullopt
                                                                : transaction_->changes_.PlacementIn(map);
  }

  // Gives a request the shard's changes with their present tokens, as long as no document has changed its shard.
  CommitCall::FitsFn Filling(std::string shard, google::protobuf::RepeatedPtrField<v1::WriteEntry>* parts) {
    return [this, shard = std::move(shard), parts](const routing::ChunkRoute& route) {
      const auto map = environment_.calls->table->Get();
      std::lock_guard lock(transaction_->mutex_);
      if (route.shard != shard || PlacementIn(*map) != placement_) return false;
      transaction_->changes_.AddTo(*map, shard, parts);
      return true;
    };
  }

  void SendPrepare(const WriteSet::Stretch& first) {
    const auto prepare = std::make_shared<PrepareCall>(
        environment_.calls, CallScope{first.collection, Now() + patience_}, first.shard_key, /*write=*/true, kPrepare);
    prepare->DoNotWaitForMoves();
    prepare->Watch(call_.write_watch().get());
    prepare->request.set_time(token_.time());
    v1::PrepareEntry& entry = *prepare->request.mutable_entry();
    *entry.mutable_attempt() = attempt_;
    *entry.mutable_transaction() = token_.transaction();
    entry.set_primary_collection(token_.collection_id());
    entry.mutable_primary()->set_shard_key(token_.primary().shard_key());
    entry.mutable_primary()->set_id(token_.primary().id());
    entry.set_patience_ms(static_cast<uint32_t>(patience_.count()));
    prepare->fits = Filling(first.shard, entry.mutable_parts());
    prepare->then = [self = shared_from_this(), shard = first.shard](CallEnd end, const absl::Status& status,
                                                                     PrepareCall& call) {
      self->Prepared(shard, end == CallEnd::kReplan ? rpc::ChunkMoving() : status, call);
    };
    prepare->Start();
  }

  void Prepared(const std::string& shard, absl::Status status, const PrepareCall& call) {
    if (absl::IsNotFound(status)) status = PlacementIsGone();
    // Nothing is committed without this part, so the outcome is known.
    if (rpc::IsUnanswered(status) && !IsChunkMoving(status))
      status = rpc::SnapshotUnavailable(StrCat("shard ", shard, " has not prepared the commit: ", MessageOf(status)));
    std::unique_lock lock(mutex_);
    if (status.ok() || call.maybe_applied()) holders_.insert(shard);
    prepare_time_ = std::max(prepare_time_, call.response.time());
    if (!status.ok() && (refusal_.ok() || IsChunkMoving(refusal_)))
      refusal_ = NameTooOldShard(status, "transactions over several shards");
    if (--preparing_ > 0) return;
    lock.unlock();
    refusal_.ok() ? SendDecision() : Refused(refusal_);
  }

  void SendDecision() {
    // With locks on other shards, the proxy continues when the client has gone.
    const auto commit = holders_.empty() ? NewCommitCall(environment_, &call_, token_, deadline_)
                                         : NewCommitCall(environment_, nullptr, token_,
                                                         std::max<MonotonicTime>(deadline_, Now() + patience_));
    v1::RetryRecord& outcome = *commit->request.mutable_outcome() = counts_;
    outcome.set_decision(v1::RetryRecord::COMMITTED);
    if (!holders_.empty()) {
      commit->DoNotWaitForMoves();
      commit->Watch(call_.write_watch().get());
      commit->request.set_prepare_time(prepare_time_);
      *outcome.mutable_prepared()->mutable_attempt() = attempt_;
      for (const std::string& shard : holders_) outcome.mutable_prepared()->add_shards(shard);
    }
    commit->fits = Filling(home_, commit->request.mutable_parts());
    commit->then = [self = shared_from_this()](CallEnd end, absl::Status status, CommitCall& call) {
      if (end == CallEnd::kReplan) status = rpc::ChunkMoving();
      if (status.ok()) self->call_.NoteWriteTime(call.response.write_time());
      if (status.ok()) return self->Decided(std::move(*call.response.mutable_outcome()));
      if (IsDropped(self->environment_, self->token_.collection_id())) status = PlacementIsGone();
      if (!call.maybe_applied()) return self->Refused(status);
      self->then_(IsChunkMoving(status) ? PlacementIsGone() : status, true);
    };
    commit->Start();
  }

  // The stored outcome may be that of another attempt.
  void Decided(v1::RetryRecord outcome) {
    const v1::RetryId& winner = outcome.prepared().attempt();
    if (winner.session() == attempt_.session() && winner.statement() == attempt_.statement()) {
      holders_.insert(home_);
      if (outcome.decision() == v1::RetryRecord::COMMITTED) transaction_->locks_->NoteCommitted(holders_);
      holders_.clear();
    }
    Withdraw([self = shared_from_this(), outcome = std::move(outcome)]() mutable {
      ApplyOutcome(self->environment_, std::move(outcome), self->deadline_,
                   [self](absl::StatusOr<v1::RetryRecord> applied) {
                     const bool in_doubt = !applied.ok();
                     self->then_(std::move(applied), in_doubt);
                   });
    });
  }

  // No Commit of this attempt is stored, or ever will be.
  void Refused(const absl::Status& refusal) {
    Withdraw([self = shared_from_this(), refusal] {
      const auto pause = IsChunkMoving(refusal) ? self->backoff_.Next(self->Now(), self->deadline_) : std::nullopt;
      if (pause && !self->call_.cancelled()) {
        self->environment_.calls->timer->After(*pause, [self] { self->Attempt(); });
        return;
      }
      self->transaction_->locks_->End([self, refusal] {
        self->then_(IsChunkMoving(refusal) ? rpc::SnapshotUnavailable(MessageOf(refusal)) : refusal, false);
      });
    });
  }

  // A shard that does not get this asks for the outcome by itself.
  void Withdraw(std::function<void()> then) {
    if (holders_.empty()) return then();
    v1::ResolveEntry aborted;
    *aborted.mutable_attempt() = attempt_;
    ResolveOnShards(environment_, {holders_.begin(), holders_.end()}, aborted, Now(),
                    [then = std::move(then)](const absl::Status&) { then(); });
  }

  const std::shared_ptr<Transaction> transaction_;
  const StatementEnvironment& environment_;
  const frames::Call& call_;
  const MonotonicTime deadline_;
  const v1::RetryRecord counts_;
  const Transaction::Decided then_;
  rpc::Backoff backoff_;

  // Of the current attempt:
  v1::RecoveryToken token_;
  std::optional<WriteSet::Placement> placement_;
  std::string home_;  // the shard of the primary document
  v1::RetryId attempt_;
  std::chrono::milliseconds patience_{0};
  std::mutex mutex_;  // guards the next fields during step 1
  size_t preparing_ = 0;
  std::set<std::string> holders_;  // shards that may have prepared
  uint64_t prepare_time_ = 0;
  absl::Status refusal_;
};

void Transaction::SendCommit(const frames::Call& call, v1::RetryRecord counts, Decided then) {
  std::make_shared<CommitRun>(shared_from_this(), call, std::move(counts), std::move(then))->Attempt();
}

}  // namespace terrane::proxy
