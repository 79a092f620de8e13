// Handles one batch from a peer. It checks that sender and receiver both run on the directories that the group knows (trap
// T51), and gives the messages that count to the core.
#pragma once

#include <set>
#include <string_view>

#include "common/base/mutex.h"
#include "raft/replication/identity.h"
#include "raft/replication/membership.h"
#include "raft/replication/replica/checkpoint_download.h"
#include "raft/replication/replica/condition_keeper.h"
#include "raft/replication/replica/core_driver.h"
#include "raft/replication/replica/outbox.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/unstored_starts.h"
#include "raft/replication/transport.h"

namespace terrane::replication {

class BatchHandler : private ReplicaPart {
 public:
  BatchHandler(SharedCore* shared, ReplicaDirectory* directory, Membership* membership, CheckpointDownload* download,
               ConditionKeeper* conditions, Outbox* outbox, CoreDriver* driver, UnstoredStarts* unstored);

  // A thread holds this mutex while it chooses batches and handles them, so that they keep their order. It comes before all
  // other mutexes of the replica.
  Mutex& turn() ABSL_LOCK_RETURNED(turn_) { return turn_; }
  void Handle(PeerBatch batch) ABSL_EXCLUSIVE_LOCKS_REQUIRED(turn_) ABSL_LOCKS_EXCLUDED(mutex());

 private:
  bool CheckAcknowledged(PeerBatch* checked);
  void RefuseLocked(const PeerBatch& batch, std::string_view why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(turn_, mutex());
  void FollowOtherDirectoryLocked(PeerBatch batch) ABSL_EXCLUSIVE_LOCKS_REQUIRED(turn_, mutex());
  void StepLocked(raft::Message message, MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  ReplicaDirectory& directory_;
  const StartId start_;
  Membership& membership_ ABSL_GUARDED_BY(mutex());
  CheckpointDownload& download_;
  ConditionKeeper& conditions_;
  Outbox& outbox_;
  CoreDriver& driver_;
  UnstoredStarts& unstored_;

  Mutex turn_;
  std::set<ReplicaId> complained_ ABSL_GUARDED_BY(turn_);  // peers whose refusal was logged
};

}  // namespace terrane::replication
