// Handles a state that cannot continue while the log is sound. The state is damaged, is older than the log, or cannot
// apply an entry that other replicas have applied (NeedsCheckpoint in state_machine.h). The log continues, and this
// replica still votes. Only the state is replaced: CheckpointInstaller gets a checkpoint from a peer and installs it when
// the log has reached that position. The replica then applies the entries after it.
//
// The other case is an entry that only newer programs know (NeedsNewerProgram). A peer's state does not help then,
// because it has the new meaning too. So the replica waits for a start with a newer program, unless later entries remove
// the obstacle (StateMachine::LookAhead).
//
// A mark on the disk (state_mark.h) tells the next start of the lack. An entry that cannot be applied needs none, because
// the replica meets it again.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "raft/replication/apply_thread.h"
#include "raft/replication/membership.h"
#include "raft/replication/replica/checkpoint_lender.h"
#include "raft/replication/replica/core_driver.h"
#include "raft/replication/replica/inbox.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"

namespace terrane::replication {

class StateRepair : private ReplicaPart {
 public:
  StateRepair(SharedCore* shared, StateMachine* machine, const Membership* membership, Inbox* inbox,
              StateHealth* health, CheckpointLender* lender, CoreDriver* driver, ApplyThread* apply);

  // The start has found a mark on the disk.
  void BeginWithoutState(const std::string& why);
  // See ApplyThread::Callbacks. Call them on the apply thread.
  void OnNeedsCheckpoint(Position position, const absl::Status& why);
  void OnNeedsNewerProgram(const absl::Status& why);
  void OnDamaged(const absl::Status& why);
  // See ReplicatedLog::StateIsDamaged.
  bool StateIsDamaged(const absl::Status& why);
  // The state is useless, and only a checkpoint at `position` or later helps.
  void NeedCheckpointLocked(Position position, std::string_view why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  // Decides what a leader without a sound state does. The loop calls it in each round. `installing`: a checkpoint is
  // replacing the state.
  void MaintainLocked(bool installing, MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  // The apply thread deletes files, or is about to continue with the damaged state.
  bool IsBusyLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return work_.busy; }
  // Deletes what was set aside and, at the next call, the state. Returns false if there is nothing that it may delete.
  bool MakeRoomLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Installs the checkpoint in this directory and continues from there. Call it on the apply thread.
  absl::Status ReplaceState(const std::filesystem::path& checkpoint, Position position);

 private:
  // What was done about the present lack.
  struct Work {
    bool tidied = false;   // what was set aside is deleted
    bool dropped = false;  // so is the state
    bool busy = false;
  };

  // Stops applying and serving.
  void LackStateLocked(std::string_view why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // The same for a damaged state.
  void GiveUpStateLocked(const std::string& why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  bool MayHaveSoundPeerLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  void LeadWithoutStateLocked(bool installing, MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // These two run on the apply thread.
  void ContinueWithDamage();
  void ResumeApplyingLocked(Position position) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  StateMachine* const machine_;
  const Membership& membership_ ABSL_GUARDED_BY(mutex());
  Inbox& inbox_;
  StateHealth& health_;
  CheckpointLender& lender_;
  CoreDriver& driver_;
  ApplyThread& apply_;

  Work work_ ABSL_GUARDED_BY(mutex());
  // A leader that can neither serve nor transfer its leadership steps down at this time.
  MonotonicTime step_down_at_ ABSL_GUARDED_BY(mutex()){0};
};

}  // namespace terrane::replication
