// Why a leader proposes no change of documents for now: db.fsyncLock(), or the disks of the shard's voters. All other
// entries pass, so that transactions end, chunks move away and collections are dropped.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "raft/replication/replicated_log.h"
#include "shard/state/fsync_locks.h"
#include "storage/store.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Thread-safe. It looks at the disks and the members when it is asked, at most ten times a second.
class WriteHolds {
 public:
  // The arguments must outlive this object.
  WriteHolds(const AppliedFsyncLocks* locks, const storage::Store* store) : locks_(*locks), store_(*store) {}

  // Call it in the order of the log, for each entry that is about to be proposed. An error is kUnavailable, and says why the
  // entry must wait. Otherwise it may wrap `done`.
  absl::Status Admit(const replication::ReplicatedLog& log, const terrane::v1::ShardEntry& entry, uint64_t bytes,
                     std::function<void(replication::ProposeResult)>* done);
  // For a write that adds data. kResourceExhausted: too few voters have their reserve, so it would fill their disks.
  absl::Status CheckVoters(const replication::ReplicatedLog& log);
  // Whether a lock of db.fsyncLock() holds the writes: one of the cluster, or that of a primary of terrane-mongod.
  bool IsLocked(const replication::ReplicatedLog& log);

 private:
  void LookIfDue(const replication::ReplicatedLog& log, MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void MeasureGrowth() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status TakeRoom(int64_t bytes, MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsLockedLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return locks_.Any() || proposed_locks_ > 0 || primary_is_locked_;
  }

  const AppliedFsyncLocks& locks_;
  const storage::Store& store_;
  std::atomic<int> proposed_locks_{0};  // entries with locks that are neither applied nor refused yet

  Mutex mutex_;
  MonotonicTime next_look_ ABSL_GUARDED_BY(mutex_){0};
  bool primary_is_locked_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Status voters_ ABSL_GUARDED_BY(mutex_);
  // The free bytes that this replica and a majority of the voters have above half their reserve, and above their floor.
  int64_t fast_room_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t slow_room_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t slow_bytes_per_second_ ABSL_GUARDED_BY(mutex_) = 1;
  MonotonicTime next_slow_write_ ABSL_GUARDED_BY(mutex_){0};
  // The recent entries, and by how much the store has grown with them. Indexes can make that many times more.
  int64_t recent_entry_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t recent_growth_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<int64_t> store_bytes_ ABSL_GUARDED_BY(mutex_);  // at the last look; nullopt: the disk has much room
  int64_t times_stored_ ABSL_GUARDED_BY(mutex_) = 0;
  // What the entries since each recent look will take. The figures of the disks do not show that yet.
  std::deque<std::pair<MonotonicTime, int64_t>> taken_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
