// The last transaction of each session at this proxy. A proxy may forget any of them: an open one is then aborted, and the
// outcome of a commit is stored on its shard.
#pragma once

#include <atomic>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "common/base/mutex.h"
#include "proxy/transaction/shard_times.h"
#include "proxy/transaction/transaction.h"

namespace terrane::proxy {

// The session and number of a transaction, as MongoDB's events show them. `session` has 16 bytes.
v1::WriteAuthor AuthorOf(std::string_view session, std::string_view user, int64_t number);

// Thread-safe; never blocks. Calls must live until `done` is called.
class Transactions {
 public:
  // Beyond `most_bytes`, the transactions that were idle longest are aborted. Stop the environment's timer before this object
  // is destroyed.
  Transactions(const StatementEnvironment* environment, int64_t most_bytes, TransactionSizes sizes)
      : environment_(*environment), sizes_(sizes), memory_(most_bytes) {}

  // Aborts the session's open transaction. kFailedPrecondition: the session has used this number or a greater one.
  // Change streams show `author`. `follows_mongodb`: about writes that change nothing, and about freed unique values.
  absl::StatusOr<std::shared_ptr<Transaction>> Begin(const v1::RetryId& id, v1::Locking locking, v1::WriteAuthor author,
                                                     bool follows_mongodb = false);
  // NO_SUCH_TRANSACTION if it is not known here.
  absl::StatusOr<std::shared_ptr<Transaction>> Find(const v1::RetryId& id);
  // A transaction that belongs to no session: a batch, or a single read at a time.
  std::shared_ptr<Transaction> Unlisted(Transaction::Options options);
  // For unlisted ones that would choose the same document. Side by side, all but one would lose.
  std::shared_ptr<Turns> TurnsOf(CollectionId collection, std::string_view filter);

  // As Transaction::Commit. Asks the shards if the transaction is not known here.
  //
  // `token` is empty if the client has got none, and nullopt if it would not send one. The difference counts below feature
  // level 21, where only a token finds an outcome: a client that has got none has changed nothing.
  void Commit(const frames::Call& call, const v1::RetryId& id, std::optional<std::string_view> token,
              frames::Done done);
  // As Transaction::Abort. For a transaction that is not known here, NO_SUCH_TRANSACTION says that it cannot commit.
  void Abort(const frames::Call& call, const v1::RetryId& id, frames::Done done);
  // Aborts the open transaction of this session, or of all sessions for nullopt.
  void EndSessions(std::optional<std::string_view> session);

  ShardTimes& shard_times() { return shard_times_; }
  TransactionGate& gate();

  // Call it after a statement, which may have taken memory.
  void Trim();
  // Whether an open transaction has had a statement since this time.
  bool AnyUsedSince(MonotonicTime time);

  // Of the transactions of sessions. One that is forgotten while its commit is in doubt counts only as begun.
  struct Counts {
    // False: it has not ended.
    bool AddOutcome(const Transaction& transaction);

    int64_t begun = 0;
    int64_t committed = 0;
    int64_t aborted = 0;
    std::vector<std::string> open;  // their sessions
  };
  Counts Count();

 private:
  struct Entry {
    std::shared_ptr<Transaction> transaction;
    MonotonicTime used{};
  };
  using Entries = std::list<Entry>;

  void Recover(const frames::Call& call, const v1::RecoveryToken& token, frames::Done done);
  void ForgetIdlest(std::string_view why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SweepLater();

  const StatementEnvironment& environment_;
  const TransactionSizes sizes_;
  Budget memory_;  // for changes
  ShardTimes shard_times_{&environment_};
  std::once_flag has_gate_;  // the environment is not complete in the constructor
  std::shared_ptr<TransactionGate> gate_;
  std::atomic<int> searching_aborts_{0};
  Mutex mutex_;
  Entries entries_ ABSL_GUARDED_BY(mutex_);  // the one that was idle longest comes first
  absl::flat_hash_map<std::string, Entries::iterator> by_session_ ABSL_GUARDED_BY(mutex_);
  Counts counts_ ABSL_GUARDED_BY(mutex_);  // without the outcomes of entries_
  bool sweeps_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<std::pair<CollectionId, size_t>, std::weak_ptr<Turns>> turns_ ABSL_GUARDED_BY(mutex_);
  size_t most_turns_ ABSL_GUARDED_BY(mutex_) = 0;  // before the unused ones are removed
};

}  // namespace terrane::proxy
