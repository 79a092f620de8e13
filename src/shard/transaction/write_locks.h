// The leader's LockTable, for requests on any thread. It is only in memory. So a new leader grants no lock until the proxies
// have had time to renew theirs, and a chunk takes its locks along.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/runtime/timer.h"
#include "shard/transaction/lock_table.h"

namespace terrane::shard {

// Thread-safe; does not block. A `then` must not block. It runs during the call, or on the thread that ends the wait.
class WriteLocks {
 public:
  // Call Stop, and stop the timer, before this object is destroyed.
  WriteLocks(const Clock* clock, Timer* timer) : clock_(*clock), timer_(*timer) {}

  // Cheap. A write sees each lock that was taken before it got its latches.
  bool Any() const { return any_.load(); }

  // These work as those of LockTable. Errors: WRITE_CONFLICT; CHUNK_MOVING if a lock must wait a moment.
  absl::Status Take(LockHolder holder, terrane::v1::Locking locking, CopyId copy, LatchName name);
  void Claim(LockHolder holder, std::vector<LatchName> names, std::chrono::milliseconds length,
             std::function<void()> then);
  absl::Status CheckCommit(LockHolder holder, LatchName name);
  void EndClaims(LockHolder holder);
  void End(LockHolder holder);
  bool Pass(LatchName name);
  void Await(LatchName name, std::function<void()> then);
  std::vector<LockHolder> WritersIn(CopyId copy);

  terrane::v1::ShardLocksResponse Keep(const terrane::v1::ShardLocksRequest& request);
  terrane::v1::HandedLocks HandOver(CopyId copy, const std::string& shard);
  // Null: the former owner has not told its locks.
  void TakeOver(CopyId copy, const terrane::v1::HandedLocks* handed);
  // `after_transactions`: an earlier leader may have granted locks.
  void BeginTerm(bool after_transactions);
  // Ends all locks and waits, also later ones.
  void Stop();

 private:
  using Names = google::protobuf::RepeatedField<uint64_t>;

  // Runs change(now) under the mutex, and then continues those who need not wait any more.
  void Update(absl::FunctionRef<void(MonotonicTime)> change);
  void Restore(LockHolder holder, CopyId copy, const Names& names, MonotonicTime now)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Locks may be missing for `doubt`.
  void AwaitRenewals(MonotonicTime now, std::chrono::milliseconds doubt) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Clock& clock_;
  Timer& timer_;
  std::atomic<bool> any_{false};
  Mutex mutex_;
  LockTable table_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<LockTable::Ticket, std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);
  LockTable::Ticket last_ticket_ ABSL_GUARDED_BY(mutex_) = 0;
  MonotonicTime complete_from_ ABSL_GUARDED_BY(mutex_) = MonotonicTime::min();  // before, proxies may still bring locks
  MonotonicTime doubt_ends_ ABSL_GUARDED_BY(mutex_) = MonotonicTime::min();  // the same for the next owner of a chunk
  bool ticks_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace terrane::shard
