// Renews the locks of one transaction at the shards, and ends them (shard/transaction/lock_table.h).
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

struct CallEnvironment;

// Thread-safe; never blocks. Its calls keep it alive.
class LockKeeper : public std::enable_shared_from_this<LockKeeper> {
 public:
  // The keeper calls these without a lock of its own.
  class Holder {
   public:
    virtual ~Holder() = default;
    // The present owners of the locked documents. nullopt: the locks are no longer needed.
    virtual std::optional<std::set<std::string>> LockedShards() = 0;
    // Sets `lost` to all locks on that shard.
    virtual void AddLocks(const std::string& shard, v1::ShardLocksRequest* request) = 0;
    virtual void Fail(const absl::Status& why) = 0;
  };

  LockKeeper(const CallEnvironment* calls, v1::RetryId transaction)
      : calls_(calls), transaction_(std::move(transaction)) {}

  // The shard may have locks of the transaction.
  void NoteShard(const std::string& shard);
  // Only the first call counts.
  void BeginRenewals(std::weak_ptr<Holder> holder);
  // A commit has ended the locks on these shards.
  void NoteCommitted(const std::set<std::string>& shards);
  // Calls `then` when the shards have ended the locks, or have not answered in time. It may be null.
  void End(std::function<void()> then);
  // The same on the timer's thread.
  void EndSoon();

 private:
  using Answer = absl::StatusOr<v1::ShardLocksResponse>;

  v1::ShardLocksRequest NewRequest() const;
  void RenewLater();
  void RenewAll();
  void Renew(const std::string& shard, v1::ShardLocksRequest request);
  void Renewed(const std::string& shard, bool has_sent_locks, const Answer& answer);
  void Ended(const Answer& answer);

  const CallEnvironment* const calls_;
  const v1::RetryId transaction_;
  std::once_flag renews_;
  std::weak_ptr<Holder> holder_;  // set once, before the first renewal

  Mutex mutex_;
  std::set<std::string> shards_ ABSL_GUARDED_BY(mutex_);    // that have not been told the end
  std::set<std::string> renewing_ ABSL_GUARDED_BY(mutex_);  // a call to them is under way
  std::set<std::string> heirs_ ABSL_GUARDED_BY(mutex_);  // they have taken over locks with a chunk, and may own it soon
  bool has_renewed_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_ended_ ABSL_GUARDED_BY(mutex_) = false;
  size_t ending_ ABSL_GUARDED_BY(mutex_) = 0;                           // calls under way
  std::vector<std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);  // for those
};

}  // namespace terrane::proxy
