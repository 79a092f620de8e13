// Finds out how this replica is doing (condition.proto), and keeps what its peers say of themselves. A leader with a slow
// disk or a broken link passes the leadership on.
#pragma once

#include <optional>
#include <utility>

#include "raft/replication/conditions.h"
#include "raft/replication/disk_gauge.h"
#include "raft/replication/log_writer.h"
#include "raft/replication/replica/checkpoint_download.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"

namespace terrane::replication {

class ConditionKeeper : private ReplicaPart {
 public:
  ConditionKeeper(SharedCore* shared, const DiskGauge* disk, const StateHealth* health,
                  const CheckpointDownload* download, LogWriter* writer)
      : ReplicaPart(shared), disk_(*disk), health_(*health), download_(*download), writer_(*writer) {}

  // Calls Options::describe when that is due. The loop calls it in each round, without the main mutex.
  void AskOwner();
  v1::ReplicaCondition OwnLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Tells the core how slow the disk is.
  void NoteDiskLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  // Adds this replica's condition to an urgent batch, unless its receiver has got one recently.
  void AttachLocked(PeerBatch* batch) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    if (peers_.Calls(batch->to, Now())) batch->condition = OwnLocked();
  }
  // Notes that the sender was heard, and takes its condition out of the batch.
  void HearLocked(PeerBatch* batch) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    peers_.Hears(batch->from, std::move(batch->condition));
  }
  std::optional<v1::ReplicaCondition> OfPeerLocked(ReplicaId peer) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    return peers_.Of(peer);
  }
  // The loop calls it in each round.
  void AvoidBrokenLinksLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

 private:
  const DiskGauge& disk_;
  const StateHealth& health_;
  const CheckpointDownload& download_;
  const LogWriter& writer_;

  Conditions peers_ ABSL_GUARDED_BY(mutex());
  v1::ReplicaCondition described_ ABSL_GUARDED_BY(mutex());  // by Options::describe
  MonotonicTime next_description_{0};                        // only the loop uses it
  bool disk_slow_ ABSL_GUARDED_BY(mutex()) = false;          // it was logged
};

}  // namespace terrane::replication
