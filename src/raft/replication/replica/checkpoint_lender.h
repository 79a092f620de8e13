// Gives checkpoints of this replica's state to peers, as long as the state is sound and the disk has room.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "raft/replication/apply_thread.h"
#include "raft/replication/disk_gauge.h"
#include "raft/replication/identity.h"
#include "raft/replication/outgoing_checkpoints.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"

namespace terrane::replication {

class CheckpointLender : private ReplicaPart {
 public:
  CheckpointLender(SharedCore* shared, StateMachine* machine, const ReplicaDirectory& directory, const DiskGauge* disk,
                   const StateHealth* health, ApplyThread* apply);

  // See PeerReceiver::OnCheckpointWanted.
  void Lend(ReplicaId by, Position at_least, const std::string& id,
            std::function<void(absl::StatusOr<std::shared_ptr<const Checkpoint>>)> done);
  // The loop calls it in each round, without the main mutex.
  void GiveUpIfDiskFills();

  // outgoing_checkpoints.h explains these.
  void Resume() { outgoing_.Resume(); }
  absl::Status Expire() { return outgoing_.Expire(); }
  void GiveUpAll() { outgoing_.GiveUpAll(); }
  void Close() { outgoing_.Close(); }

 private:
  // Called on the apply thread.
  absl::Status Describe(Position applied, Checkpoint* checkpoint) const;

  const DiskGauge& disk_;
  const StateHealth& health_;
  ApplyThread& apply_;

  OutgoingCheckpoints outgoing_;
};

}  // namespace terrane::replication
