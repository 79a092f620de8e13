// Sends the changes of a transaction to their shards. tests/model/commit.pml is a model of these steps:
//   1. All shards but that of the primary document prepare their changes.
//   2. That shard stores its changes together with the outcome. On one shard, this is the only step.
//   3. The others get the outcome.
//
// A large transaction prepares on all shards, in pieces. So no log entry is large, and other writes get their turns.
//
// An attempt keeps each document with one shard. If a chunk moves, the proxy withdraws the attempt and begins another one.
// It never withdraws an attempt whose Commit may be stored: then only the stored outcome ends the locks.
#include <algorithm>

#include "common/base/mutex.h"
#include "net/frames/write_watch.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/route/too_old.h"
#include "proxy/transaction/commit_calls.h"
#include "proxy/transaction/transaction.h"

namespace terrane::proxy {
namespace {

// After this time, the shards take the proxy for dead. A large transaction gets more for its bytes and documents.
constexpr std::chrono::milliseconds kPatienceWithCommit{2000};
constexpr size_t kCommitBytesPerMs = 4096;
constexpr size_t kCommitDocumentsPerMs = 16;
constexpr int kMostSlownessOfACommit = 20;
constexpr std::chrono::seconds kMostPatienceForAge{60};

// On an overloaded machine, each attempt would run out of a time that depends only on its size. There the statements were slow
// too, so the age of the transaction counts. It hardly does for a small one, whose client may just have been idle.
std::chrono::milliseconds PatienceWith(const WriteSet& changes, std::chrono::nanoseconds age) {
  const std::chrono::milliseconds for_size((changes.bytes() + changes.bytes_of_writes()) / kCommitBytesPerMs +
                                           changes.documents() / kCommitDocumentsPerMs);
  return kPatienceWithCommit + for_size +
         std::min<std::chrono::milliseconds>({std::chrono::floor<std::chrono::milliseconds>(age),
                                              kMostSlownessOfACommit * for_size, kMostPatienceForAge});
}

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
    MutexLock lock(transaction_->mutex_);
    token_ = transaction_->Token();
    placement_ = PlacementIn(*map);
    lacks_tickets_ = transaction_->changes_.lacks_tickets();
    const auto first_shards = transaction_->first_shards_;
    const TransactionSizes& sizes = transaction_->sizes_;
    const bool is_large =
        transaction_->knows_version_02_ &&
        (transaction_->changes_.Exceeds(sizes.whole) || transaction_->changes_.bytes_of_writes() > sizes.whole.bytes);
    patience_ = PatienceWith(transaction_->changes_, Now() - transaction_->began_);
    if (placement_)
      pieces_ = transaction_->changes_.Divide(*placement_, is_large ? std::optional(sizes.piece) : std::nullopt);
    lock.unlock();
    const routing::ChunkRoute* const home =
        map->Find(CollectionId(token_.collection_id()), token_.primary().shard_key());
    if (!placement_ || home == nullptr) return then_(PlacementIsGone(), false);
    // Another proxy may have called the transaction aborted before that shard could be told to refuse the commit.
    if (first_shards != nullptr && first_shards->FindShard(home->shard) == nullptr)
      return then_(rpc::SnapshotUnavailable("its first document has moved to a shard that was added meanwhile"), false);
    if (is_large && !call_.deadline()) deadline_ = std::max<MonotonicTime>(deadline_, Now() + patience_);
    home_ = home->shard;
    at_home_.clear();
    std::vector<std::string> others;
    for (auto& [shard, pieces] : pieces_) {
      if (call_.write_watch() != nullptr) call_.write_watch()->NoteWritten(shard);
      if (is_large || shard != home_) others.push_back(shard);
      if (!is_large && shard == home_) at_home_ = std::move(pieces.front());
    }
    AssumeNoPrepareRuns();
    holders_.clear();
    if (others.empty()) return SendDecision();
    attempt_ = environment_.session->Take(1);
    preparing_ = others.size();
    refusal_ = absl::OkStatus();
    for (const std::string& shard : others) SendPrepare(shard, 0);
  }

 private:
  using PrepareCall = ShardCall<v1::ShardPrepareRequest, v1::ShardPrepareResponse>;

  MonotonicTime Now() const { return environment_.calls->clock->Now(); }
  // Tells the lock analysis that the caller is alone with the guarded fields.
  void AssumeNoPrepareRuns() const ABSL_ASSERT_EXCLUSIVE_LOCK(mutex_) {}

  std::optional<WriteSet::Placement> PlacementIn(const routing::ChunkMap& map) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(transaction_->mutex_) {
    return transaction_->state_ == Transaction::State::kAborted ? std::nullopt
                                                                : transaction_->changes_.PlacementIn(map);
  }

  // Gives a request the changes of a piece with their present tokens, as long as no document has changed its shard.
  CommitCall::FitsFn Filling(std::string shard, const WriteSet::Piece* piece,
                             google::protobuf::RepeatedPtrField<v1::WriteEntry>* parts) {
    return [this, shard = std::move(shard), piece, parts](const routing::ChunkRoute& route) {
      const auto map = environment_.calls->table->Get();
      MutexLock lock(transaction_->mutex_);
      if (route.shard != shard || PlacementIn(*map) != placement_) return false;
      transaction_->changes_.AddTo(*map, *piece, parts);
      return true;
    };
  }

  void SendPrepare(const std::string& shard, size_t number) {
    const std::vector<WriteSet::Piece>& pieces = pieces_.at(shard);
    MutexLock lock(transaction_->mutex_);
    const bool is_over = transaction_->state_ == Transaction::State::kAborted;
    const WriteSet::Key first = is_over ? WriteSet::Key() : pieces[number].front()->first;
    lock.unlock();
    if (is_over) return Prepared(shard, number, PlacementIsGone(), 0, false);
    const auto prepare =
        std::make_shared<PrepareCall>(environment_.calls, CallScope{std::get<0>(first), Now() + patience_},
                                      std::get<1>(first), /*write=*/true, kPrepare);
    prepare->DoNotWaitForMoves();
    prepare->Watch(call_.write_watch().get());
    prepare->request.set_time(token_.time());
    prepare->request.set_lacks_tickets(lacks_tickets_);
    v1::PrepareEntry& entry = *prepare->request.mutable_entry();
    *entry.mutable_attempt() = attempt_;
    *entry.mutable_transaction() = token_.transaction();
    entry.set_primary_collection(token_.collection_id());
    entry.mutable_primary()->set_shard_key(token_.primary().shard_key());
    entry.mutable_primary()->set_id(token_.primary().id());
    entry.set_patience_ms(static_cast<uint32_t>(patience_.count()));
    entry.set_piece(static_cast<uint32_t>(number));
    entry.set_more_follow(number + 1 < pieces.size());
    prepare->fits = Filling(shard, &pieces[number], entry.mutable_parts());
    prepare->then = [self = shared_from_this(), shard, number](CallEnd end, const absl::Status& status,
                                                               PrepareCall& call) {
      self->Prepared(shard, number, end == CallEnd::kReplan ? rpc::ChunkMoving() : status, call.response.time(),
                     call.maybe_applied());
    };
    prepare->Start();
  }

  void Prepared(const std::string& shard, size_t number, absl::Status status, uint64_t time, bool maybe_applied) {
    if (absl::IsNotFound(status)) status = PlacementIsGone();
    // Nothing is committed without this part, so the outcome is known.
    if (rpc::IsUnanswered(status) && !IsChunkMoving(status))
      status = rpc::SnapshotUnavailable(StrCat("shard ", shard, " has not prepared the commit: ", MessageOf(status)));
    MutexLock lock(mutex_);
    if (status.ok() || maybe_applied) holders_.insert(shard);
    prepare_time_ = std::max(prepare_time_, time);
    if (!status.ok() && (refusal_.ok() || IsChunkMoving(refusal_)))
      refusal_ = NameTooOldShard(status, "transactions over several shards");
    const bool goes_on = refusal_.ok() && number + 1 < pieces_.at(shard).size();
    if (!goes_on && --preparing_ > 0) return;
    lock.unlock();
    if (goes_on) return SendPrepare(shard, number + 1);
    AssumeNoPrepareRuns();
    refusal_.ok() ? SendDecision() : Refused(refusal_);
  }

  void SendDecision() {
    AssumeNoPrepareRuns();
    // With locks on other shards, the proxy continues when the client has gone.
    const auto commit = holders_.empty() ? NewCommitCall(environment_, &call_, token_, deadline_)
                                         : NewCommitCall(environment_, nullptr, token_,
                                                         std::max<MonotonicTime>(deadline_, Now() + patience_));
    v1::RetryRecord& outcome = *commit->request.mutable_outcome() = counts_;
    outcome.set_decision(v1::RetryRecord::COMMITTED);
    commit->request.set_of_session(transaction_->of_session_);
    commit->request.set_lacks_tickets(lacks_tickets_);
    if (!holders_.empty()) {
      commit->DoNotWaitForMoves();
      commit->Watch(call_.write_watch().get());
      commit->request.set_prepare_time(prepare_time_);
      *outcome.mutable_prepared()->mutable_attempt() = attempt_;
      for (const std::string& shard : holders_) outcome.mutable_prepared()->add_shards(shard);
    }
    commit->fits = Filling(home_, &at_home_, commit->request.mutable_parts());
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
    AssumeNoPrepareRuns();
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
    AssumeNoPrepareRuns();
    if (holders_.empty()) return then();
    v1::ResolveEntry aborted;
    *aborted.mutable_attempt() = attempt_;
    ResolveOnShards(environment_, {holders_.begin(), holders_.end()}, aborted, Now(),
                    [then = std::move(then)](const absl::Status&) { then(); });
  }

  const std::shared_ptr<Transaction> transaction_;
  const StatementEnvironment& environment_;
  const frames::Call& call_;
  MonotonicTime deadline_;
  const v1::RetryRecord counts_;
  const Transaction::Decided then_;
  rpc::Backoff backoff_;

  // Of the current attempt:
  v1::RecoveryToken token_;
  bool lacks_tickets_ = false;
  std::optional<WriteSet::Placement> placement_;
  std::string home_;  // the shard of the primary document
  std::map<std::string, std::vector<WriteSet::Piece>> pieces_;
  WriteSet::Piece at_home_;  // what the commit itself changes
  v1::RetryId attempt_;
  std::chrono::milliseconds patience_{0};
  Mutex mutex_;  // needed only during step 1
  size_t preparing_ ABSL_GUARDED_BY(mutex_) = 0;
  std::set<std::string> holders_ ABSL_GUARDED_BY(mutex_);  // shards that may have prepared
  uint64_t prepare_time_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status refusal_ ABSL_GUARDED_BY(mutex_);
};

void Transaction::SendCommit(const frames::Call& call, v1::RetryRecord counts, Decided then) {
  std::make_shared<CommitRun>(shared_from_this(), call, std::move(counts), std::move(then))->Attempt();
}

}  // namespace terrane::proxy
