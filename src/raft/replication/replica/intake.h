// Decides when a peer's batch is handled, and on which thread.
//
// While too many entries wait for the state machine, appends wait too, in their order. Those with data also wait while the
// disk is nearly full, or this member is a locked secondary. All other messages are handled at once, so that peers do not take
// this replica for dead. The leader limits what it sends without an answer.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>

#include "raft/replication/apply_thread.h"
#include "raft/replication/disk_gauge.h"
#include "raft/replication/replica/batch_handler.h"
#include "raft/replication/replica/checkpoint_download.h"
#include "raft/replication/replica/inbox.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"

namespace terrane::replication {

// Call its functions without the main mutex.
class Intake : private ReplicaPart {
 public:
  Intake(SharedCore* shared, StartId start, DiskGauge* disk, Inbox* inbox, const CheckpointDownload* download,
         const StateHealth* health, BatchHandler* handler, ApplyThread* apply);

  // Handles the batch on the calling thread. False: the batch is unchanged, and must go to the inbox.
  bool TakeAtOnce(PeerBatch* batch);
  // Handles the held appends and then the inbox. The loop calls it in each round.
  void TakeWaiting();
  // Wakes the loop if held appends need not wait any longer.
  void WakeIfHeldInVain() {
    if (holding_ && !IsBehind() && !TakesNoData(!disk_.IsNearlyFull())) inbox_.Wake();
  }
  uint64_t held_bytes() const { return held_bytes_; }

 private:
  void Handle(PeerBatch batch) ABSL_EXCLUSIVE_LOCKS_REQUIRED(handler_.turn());
  bool MustHold(const PeerBatch& batch) const ABSL_LOCKS_EXCLUDED(mutex());
  bool IsBehind() const ABSL_LOCKS_EXCLUDED(mutex());
  bool TakesNoData(bool has_room) const ABSL_LOCKS_EXCLUDED(mutex());
  // Takes the appends out of the batch.
  void Hold(PeerBatch* batch) ABSL_EXCLUSIVE_LOCKS_REQUIRED(handler_.turn());

  const StartId start_;
  DiskGauge& disk_;
  Inbox& inbox_;
  const CheckpointDownload& download_;
  const StateHealth& health_;
  BatchHandler& handler_;
  const ApplyThread& apply_;

  std::deque<PeerBatch> held_ ABSL_GUARDED_BY(handler_.turn());
  std::atomic<uint64_t> held_bytes_{0};
  std::atomic<bool> holding_{false};
};

}  // namespace terrane::replication
