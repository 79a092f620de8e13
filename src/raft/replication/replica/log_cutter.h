// Decides how much of the log stays on disk. It has the state machine flush its state, and then has the writer remove the
// segments before that position.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>

#include "absl/status/statusor.h"
#include "raft/replication/apply_thread.h"
#include "raft/replication/disk_gauge.h"
#include "raft/replication/log_writer.h"
#include "raft/replication/replica/core_driver.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"
#include "raft/replication/replica/state_repair.h"

namespace terrane::replication {

class LogCutter : private ReplicaPart {
 public:
  LogCutter(SharedCore* shared, StateMachine* machine, const DiskGauge* disk, StateHealth* health, CoreDriver* driver,
            StateRepair* repair, ApplyThread* apply, LogWriter* writer);

  // Removes some segments if the log is too long. The loop calls it in each round.
  void MaintainLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  bool FlushIsDueLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Call it on the apply thread.
  void FlushIfDue();
  // See ReplicatedLog::CutLog.
  void CutLog(std::function<void(absl::Status)> done);
  // Removes the damaged segment once the state has its entries. A peer that lacks them gets a checkpoint.
  void OnLogDamaged(const LogPlace& place, const absl::Status& why);

 private:
  CutWish UsualCutLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  absl::Status MayFlushLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // These two run on the apply thread. Without a damaged segment, FlushAndCut removes all that it can.
  absl::Status NoteDurable(const absl::StatusOr<Position>& durable);
  void FlushAndCut(uint64_t damaged_segment, std::function<void(absl::Status)> done);
  // `done` may be null.
  void CutLocked(const CutWish& wish, std::function<void(absl::Status)> done) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  StateMachine* const machine_;
  const DiskGauge& disk_;
  StateHealth& health_;
  CoreDriver& driver_;
  StateRepair& repair_;
  ApplyThread& apply_;
  LogWriter& writer_;

  bool cutting_ ABSL_GUARDED_BY(mutex()) = false;
  Position durable_ ABSL_GUARDED_BY(mutex());               // the state is durable at least up to here
  uint64_t next_flush_bytes_ ABSL_GUARDED_BY(mutex()) = 0;  // of LogWriter::bytes_begun
  // The end of a long replay after the start, until a flush has followed it.
  std::optional<Position> replay_end_ ABSL_GUARDED_BY(mutex());
  MonotonicTime next_flush_ ABSL_GUARDED_BY(mutex()){0};
  MonotonicTime next_cut_ ABSL_GUARDED_BY(mutex()){0};
  std::atomic<bool> removing_damage_{false};
};

}  // namespace terrane::replication
