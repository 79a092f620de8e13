// Decides when this replica fetches a checkpoint, and installs it.
//
// The replica needs one if its state cannot continue (state_repair.h), or if the leader's log no longer has what it lacks.
// In the second case its log must begin anew at the checkpoint. If the group does not depend on this replica
// (raft::Core::Covered), that happens as soon as the position is known, and the replica stores entries during the copy.
// Otherwise log and state are replaced together at the end.
#pragma once

#include <atomic>
#include <cstdint>

#include "absl/status/status.h"
#include "raft/replication/apply_thread.h"
#include "raft/replication/identity.h"
#include "raft/replication/replica/checkpoint_download.h"
#include "raft/replication/replica/core_driver.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"
#include "raft/replication/replica/state_repair.h"

namespace terrane::replication {

class CheckpointInstaller : private ReplicaPart {
 public:
  CheckpointInstaller(SharedCore* shared, const ReplicaDirectory* directory, CheckpointDownload* download,
                      StateHealth* health, CoreDriver* driver, StateRepair* repair, ApplyThread* apply);

  // Takes the next step. The loop calls it in each round.
  void MaintainLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  bool IsInstallingLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return installing_; }
  // How many checkpoints it has installed.
  uint64_t installed() const { return installed_; }

  // The writer calls these two before and after it replaces the log (LogWriter::Callbacks).
  absl::Status BeforeLogReset(const raft::SnapshotReference& snapshot);
  absl::Status AfterLogReset(const raft::SnapshotReference& snapshot);

 private:
  void UseFetchedLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  bool AcceptOfferLocked(const Checkpoint& checkpoint, MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Replaces the state and keeps the log. Called on the apply thread.
  void InstallState(const Checkpoint& checkpoint);
  void FinishLocked(Position position) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  const ReplicaDirectory& directory_;
  CheckpointDownload& download_;
  StateHealth& health_;
  CoreDriver& driver_;
  StateRepair& repair_;
  ApplyThread& apply_;

  bool installing_ ABSL_GUARDED_BY(mutex()) = false;
  std::atomic<uint64_t> installed_{0};
};

}  // namespace terrane::replication
