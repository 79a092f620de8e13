// Carries out what the Raft core decides. It passes messages, writes and committed entries on, tells the state machine of
// changes of the leadership, and ends all requests when the replica stops or fails.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "raft/replication/apply_thread.h"
#include "raft/replication/log_loader.h"
#include "raft/replication/log_writer.h"
#include "raft/replication/membership.h"
#include "raft/replication/replica/group_view.h"
#include "raft/replication/replica/inbox.h"
#include "raft/replication/replica/outbox.h"
#include "raft/replication/replica/proposal_queue.h"
#include "raft/replication/replica/published_state.h"
#include "raft/replication/replica/read_queue.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"

namespace terrane::replication {

class CoreDriver : private ReplicaPart {
 public:
  CoreDriver(SharedCore* shared, StateMachine* machine, Membership* membership, PublishedState* published, Inbox* inbox,
             ProposalQueue* proposals, ReadQueue* reads, const StateHealth* health, GroupView* view, Outbox* outbox,
             ApplyThread* apply, LogWriter* writer, LogLoader* loader);

  // Gives new reads and proposals to the core, and passes its decisions on, in order. A thread that has called the core calls
  // this before it releases the mutex. Does nothing once the replica has halted.
  void DriveLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Shows the state of the core to other threads. DriveLocked ends with this.
  void PublishLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Tells the transport and the core what follows from the current configuration.
  void AdoptConfigurationLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Lets a new leader serve once it is ready. Call it on the apply thread.
  void AnnounceLeader();

  // Whether the last role that the core has reported is that of the leader.
  bool LeadsLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return leading_term_.has_value(); }
  uint64_t leader_changes() const { return leader_changes_; }
  // The last entry that the apply thread has got.
  Position handed_to_apply() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return handed_to_apply_; }
  // The log now begins after this position, so the apply thread gets no entry up to it.
  void SkipToLocked(Position position) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    handed_to_apply_ = std::max(handed_to_apply_, position);
  }

  // Ends all requests and the leadership, because Stop has begun.
  void ShutDownLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // These two end the replica as Options::on_fatal and Options::on_rejoin describe. Call them without the main mutex.
  void Fatal(absl::Status status) ABSL_LOCKS_EXCLUDED(mutex());
  void Rejoin(absl::Status why) ABSL_LOCKS_EXCLUDED(mutex());

 private:
  void HandleReadyLocked(raft::Ready ready) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  void NoteRoleLocked(const raft::RoleChange& role) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  void FailEverythingLocked(const absl::Status& why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  StateMachine* const machine_;
  Membership& membership_ ABSL_GUARDED_BY(mutex());
  PublishedState& published_;
  Inbox& inbox_;
  ProposalQueue& proposals_;
  ReadQueue& reads_;
  const StateHealth& health_;
  GroupView& view_;
  Outbox& outbox_;
  ApplyThread& apply_;
  LogWriter& writer_;
  LogLoader& loader_;

  std::optional<Term> leading_term_ ABSL_GUARDED_BY(mutex());
  raft::Configuration noted_configuration_ ABSL_GUARDED_BY(mutex());  // the last one that the writer has got
  Position handed_to_apply_ ABSL_GUARDED_BY(mutex());
  std::atomic<uint64_t> leader_changes_{0};
};

}  // namespace terrane::replication
