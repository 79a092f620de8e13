// A transaction at its proxy: the time of its snapshot and its changes. Shards have only its locks before the commit.
//
//   open --Commit--> committing --> committed
//     +--any error, Abort--+-----> aborted
//
// Once a commit may have reached the shard, only an outcome that the shard has stored ends `committing`.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/runtime/budget.h"
#include "net/frames/call.h"
#include "proxy/route/catalog.h"
#include "proxy/transaction/freshness.h"
#include "proxy/transaction/lock_keeper.h"
#include "proxy/transaction/sent_changes.h"
#include "proxy/transaction/transaction_gate.h"
#include "proxy/transaction/turns.h"
#include "proxy/transaction/write_set.h"

namespace terrane::proxy {

class StepOwner;
class Transaction;
struct StatementEnvironment;

// Attached to a call, it makes the call a statement of the transaction.
struct InTransaction final : frames::Call::Attachment {
  InTransaction(std::shared_ptr<Transaction> transaction, WriteSet::Step step)
      : transaction(std::move(transaction)), step(step) {}
  InTransaction(const InTransaction&) = delete;
  ~InTransaction() override;

  // Null: the call is not in a transaction.
  static std::shared_ptr<InTransaction> Of(const frames::Call& call) {
    return std::static_pointer_cast<InTransaction>(call.attachment());
  }

  const std::shared_ptr<Transaction> transaction;
  const WriteSet::Step step;  // the own changes that it sees; pinned, unless it is 0 or kLatest
};

// Thread-safe; never blocks.
class Transaction final : public LockKeeper::Holder, public std::enable_shared_from_this<Transaction> {
 public:
  struct Options {
    v1::RetryId id;
    uint64_t time = 0;             // of the snapshot; 0: the first shard chooses it
    std::vector<uint64_t> claims;  // ClaimsForRepeat of the attempt before
    Budget* memory = nullptr;
    v1::Locking locking = v1::LOCKS_NOTHING;
    bool is_fresh = true;  // a snapshot that a shard chooses has the acknowledged writes of all others too
    std::chrono::milliseconds claim_length{};  // 0: the least
    std::optional<v1::Route> contested{};      // range.min is a key of the shard that is to hold the claims
    bool only_reads = false;                   // a snapshot outside of a transaction; the shards limit its life
    v1::WriteAuthor author{};                  // for change streams; it needs no name
    TransactionSizes sizes{};
    bool of_session = false;       // its client may ask other proxies for the outcome (outcome_search.h)
    bool skips_unchanged = false;  // this field and the next: as in v1::ShardEvaluateRequest
    v1::FreedValues freed_values = v1::FREED_IS_FREE;
  };
  Transaction(const StatementEnvironment* environment, Options options);

  enum class State { kOpen, kCommitting, kCommitted, kAborted };
  State state() const {
    MutexLock lock(mutex_);
    return state_;
  }
  const v1::RetryId& id() const { return id_; }
  const StatementEnvironment& environment() const { return environment_; }
  v1::FreedValues freed_values() const { return freed_values_; }
  // 0: no shard has answered yet.
  uint64_t time() const;
  // Empty while nothing is changed.
  std::string RecoveryToken() const;
  // Empty unless a conflict has ended this transaction.
  std::vector<uint64_t> ClaimsForRepeat() const;
  // The same with their length and place, which follow from how this try has lost.
  void PassOnClaims(Options* next) const;
  // Takes the claims at Options::contested, if that is set. Call it before the first statement, unless BeginStatement does.
  void ClaimAtContested(frames::Done then);

  // ---- statements --------------------------------------------------------------------------------------------------

  // Calls `then` when the commands before have ended. If it gets OK, run the statement and call EndStatement. `index`, if it
  // is given, must be the number of statements so far.
  void BeginStatement(std::optional<int64_t> index, frames::Done then);
  // Call it before EndStatement. If no statement has reached a shard, it chooses the time of the snapshot.
  void SettleTime(frames::Done then);
  // An error aborts the transaction. Returns what the client must hear: a statement reports some errors for single
  // documents, although they concern the whole transaction.
  absl::Status EndStatement(absl::Status status);
  // For the calls of a statement. Those of a cursor see no later changes, until it asks again.
  std::shared_ptr<InTransaction> ForCall() {
    return std::make_shared<InTransaction>(shared_from_this(), WriteSet::kLatest);
  }
  std::shared_ptr<InTransaction> ForCursor();
  // Takes what the catalog has answered for a name. Returns its error, or SNAPSHOT_UNAVAILABLE if the name meant something
  // else at the time of the snapshot.
  absl::Status NoteOpened(std::string_view name, const absl::StatusOr<std::shared_ptr<const OpenCollection>>& opened);
  // Has the collections and indexes that its statements have made. Null: there are none.
  std::shared_ptr<StepOwner> step() const {
    const MutexLock lock(mutex_);
    return step_;
  }
  void SetStep(std::shared_ptr<StepOwner> step) {
    const MutexLock lock(mutex_);
    step_ = std::move(step);
  }
  // Like state, but first aborts a transaction that has been open for too long.
  State CheckedState() {
    const MutexLock lock(mutex_);
    CheckOpen().IgnoreError();
    return state_;
  }
  // Below feature level 21: the names of the collections that its statements have made.
  void NoteCreated(const std::string& name) {
    const MutexLock lock(mutex_);
    created_.insert(name);
  }
  std::set<std::string> created() const {
    const MutexLock lock(mutex_);
    return created_;
  }
  // Aborts the transaction, if it is still open.
  void Fail(const absl::Status& why) override;

  // ---- the end (transaction_end.cc); `call` must live until `done` is called ------------------------------------------

  // After kUnavailable, kDeadlineExceeded and kCancelled the outcome is unknown; call it again.
  void Commit(const frames::Call& call, frames::Done done);
  // kFailedPrecondition: the commit has begun.
  void Abort(frames::Done done);

  // ---- for batches, whose attempts all have the same id -------------------------------------------------------------

  bool IsOpen() const {
    MutexLock lock(mutex_);
    return state_ == State::kOpen;
  }
  // Call it before the first statement. Otherwise the primary document is the first one that is changed.
  void SetPrimary(CollectionId collection, const v1::DocumentId& key);
  // For what no statement can do: calls `use` with the changes, under the lock.
  template <typename Use>
  auto WithChanges(Use use) {
    const MutexLock lock(mutex_);
    return use(changes_);
  }
  // Returns the stored outcome. `in_doubt`: a commit may be stored despite an error.
  using Decided = std::function<void(absl::StatusOr<v1::RetryRecord>, bool in_doubt)>;
  // Sends the changes once, with `counts` for the outcome (commit_run.cc).
  void SendCommit(const frames::Call& call, v1::RetryRecord counts, Decided then);

 private:
  friend class EvaluatedCall;
  friend class CommitRun;
  friend struct InTransaction;

  // BeginStatement, once the statement has its turn and the gate has let the transaction in.
  void AdmitStatement(std::optional<int64_t> index, const frames::Done& then);
  absl::Status CheckSize() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckOpen() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status FixNames() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Close(State state, const absl::Status& why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void NoteClaim(uint64_t claim) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  v1::RecoveryToken Token() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::optional<std::set<std::string>> LockedShards() override;
  void AddLocks(const std::string& shard, v1::ShardLocksRequest* request) override;
  // The steps of a commit, which has the turn of commands_.
  void CheckMissing(const frames::Call& call, frames::Done done);
  void CompleteEntries(const frames::Call& call, frames::Done done);
  void Decide(const frames::Call& call, frames::Done done);
  void Refused(const frames::Call& call, const absl::Status& refusal, frames::Done done);
  absl::Status Conclude(absl::Status outcome);

  const StatementEnvironment& environment_;
  const v1::RetryId id_;
  const MonotonicTime began_;
  const v1::Locking locking_;
  const bool only_reads_;
  const bool of_session_;
  const bool skips_unchanged_;
  const v1::FreedValues freed_values_;
  const v1::WriteAuthor author_;
  const TransactionSizes sizes_;
  const size_t most_memory_;
  const std::shared_ptr<LockKeeper> locks_;
  Turns commands_;
  Turns shard_calls_;  // each one builds on the time and the changes of those before it

  mutable Mutex mutex_;
  State state_ ABSL_GUARDED_BY(mutex_) = State::kOpen;
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);   // why it is aborted
  bool in_doubt_ ABSL_GUARDED_BY(mutex_) = false;  // a commit was sent, and its answer is unknown
  // Another proxy may now decide, so the locks are left to their lease.
  bool has_tried_commit_ ABSL_GUARDED_BY(mutex_) = false;
  int64_t statements_ ABSL_GUARDED_BY(mutex_) = 0;
  std::unique_ptr<TransactionGate::Pass> pass_ ABSL_GUARDED_BY(mutex_);  // from the first statement to the end
  std::set<std::string> created_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<StepOwner> step_ ABSL_GUARDED_BY(mutex_);
  uint64_t time_ ABSL_GUARDED_BY(mutex_);
  WriteSet changes_ ABSL_GUARDED_BY(mutex_);
  size_t entries_ ABSL_GUARDED_BY(mutex_) = 0;               // of global indexes, among those changes
  std::optional<SentChanges> sent_ ABSL_GUARDED_BY(mutex_);  // set once it has become large
  bool knows_version_02_ ABSL_GUARDED_BY(mutex_) = false;    // the cluster had that feature level at the first change
  Budget::Share memory_ ABSL_GUARDED_BY(mutex_);
  bool needs_times_ ABSL_GUARDED_BY(mutex_);                    // of the shards, before the first call
  std::optional<Freshness> freshness_ ABSL_GUARDED_BY(mutex_);  // set when it has them
  v1::RecoveryToken primary_ ABSL_GUARDED_BY(mutex_);  // only collection and document; never changes once it has them
  // With of_session_: has the shards that existed before the answer to the first change, or else to the last statement.
  std::shared_ptr<const routing::ChunkMap> first_shards_ ABSL_GUARDED_BY(mutex_);
  bool has_answered_change_ ABSL_GUARDED_BY(mutex_) = false;
  // The names of collections when the time was chosen. Null before that, and after the end.
  std::shared_ptr<const routing::ChunkMap> names_ ABSL_GUARDED_BY(mutex_);
  // What names meant to the statements before that. names_ must agree with it.
  std::map<std::string, CollectionId, std::less<>> opened_early_ ABSL_GUARDED_BY(mutex_);
  // Names that had no collection before the time was chosen. The commit checks that they had no documents at that time.
  std::set<std::string, std::less<>> missing_ ABSL_GUARDED_BY(mutex_);
  bool missing_has_come_ ABSL_GUARDED_BY(mutex_) = false;  // one of them has a collection now
  // The first call claims those of earlier attempts; then this attempt's are added.
  std::vector<uint64_t> claims_ ABSL_GUARDED_BY(mutex_);
  std::chrono::milliseconds claim_length_ ABSL_GUARDED_BY(mutex_);  // after the end: for the next try
  std::optional<v1::Route> contested_ ABSL_GUARDED_BY(mutex_);
  const bool is_repeat_;
};

// Tells the id from all others.
uint64_t NameOf(const v1::RetryId& id);

// Returns the outcome of a transaction. If the shard has none, it stores "aborted" first, so that a late commit fails.
// All shards have applied a commit when it is returned.
void SettleOutcome(const StatementEnvironment& environment, const frames::Call& call, const v1::RecoveryToken& token,
                   std::function<void(absl::StatusOr<v1::RetryRecord>)> then);
// OK if the outcome is a commit.
absl::Status StatusOfOutcome(const absl::StatusOr<v1::RetryRecord>& outcome);

}  // namespace terrane::proxy
