// Replica: handles a state that cannot continue while the log is sound. It is damaged, is older than the log, or cannot
// apply an entry that other replicas have applied (NeedsCheckpoint in state_machine.h). The log continues, and this
// replica still votes. Only the state is replaced: the replica fetches a checkpoint from a peer (replica_checkpoints.cc),
// installs it when its own log has reached that position, and applies the entries after it.
//
// The other case is an entry that only newer programs know (NeedsNewerProgram). A peer's state does not help then,
// because it has the new meaning too. So the replica waits for a start with a newer program, unless later entries remove
// the obstacle (StateMachine::LookAhead).
//
// A mark on the disk (state_mark.h) says so to the next start. An entry that cannot be applied needs none, because the
// replica meets it again.
#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/replica.h"
#include "raft/replication/state_mark.h"

namespace terrane::replication {
namespace {

constexpr absl::string_view kPayload = "terrane.dev/needs-checkpoint";
constexpr absl::string_view kNewerProgram = "terrane.dev/needs-newer-program";

std::string DamageText(const absl::Status& why) {
  return PrintableText(StrCat("its state is damaged: ", MessageOf(why)));
}

}  // namespace

absl::Status NeedsCheckpoint(Position position, std::string_view why) {
  absl::Status status = FailedPrecondition(std::string(why));
  status.SetPayload(kPayload, absl::Cord(std::to_string(position.value())));
  return status;
}

std::optional<Position> CheckpointNeeded(const absl::Status& status) {
  const auto payload = status.GetPayload(kPayload);
  if (!payload) return std::nullopt;
  return Position(std::stoull(std::string(*payload)));
}

absl::Status NeedsNewerProgram(std::string_view why) {
  absl::Status status = FailedPrecondition(std::string(why));
  status.SetPayload(kNewerProgram, absl::Cord());
  return status;
}

bool IsNewerProgramNeeded(const absl::Status& status) {
  return status.GetPayload(kNewerProgram).has_value();
}

// Called on the apply thread.
void Replica::OnNeedsNewerProgram(const absl::Status& why) {
  LogError("replication", "this replica waits for another program and applies nothing until then",
           {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"why", MessageOf(why)}});
  {
    std::lock_guard lock(mutex_);
    if (closed_ || dead_) return;
    held_up_ = std::string(MessageOf(why));
    core_.Applied(apply_.applied());
  }
  WakeLoop();
}

void Replica::LackStateLocked(std::string_view why) {
  if (repair_.why.empty()) {
    repair_.why = PrintableText(why);
    LogWarn("replication", "this replica needs a peer's state to continue",
            {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"why", why}});
  }
  // Its proposals are answered although they are not applied. Later ones in this term could overwrite them.
  if (core_.ReadyToServe()) spoiled_term_ = core_.term();
  core_.StateIsSound(false);
  PublishLocked();
  apply_.HoldUp();
  WakeLoop();
}

// Called on the apply thread.
void Replica::OnNeedsCheckpoint(Position position, const absl::Status& why) {
  std::unique_lock lock(mutex_);
  if (closed_ || dead_) return;
  if (membership_.Alone()) {
    if (!held_up_.empty()) return;  // it keeps waiting for another program
    lock.unlock();
    return Fatal(Annotate(why, "there is no other replica to take the state from"));
  }
  core_.Applied(apply_.applied());
  LackStateLocked(MessageOf(why));
  repair_.needed = std::max(repair_.needed.value_or(Position()), position);
  repair_.whole = false;
}

// Called on the apply thread.
void Replica::OnDamaged(const absl::Status& why) {
  std::unique_lock lock(mutex_);
  if (closed_ || dead_) return;
  if (membership_.Alone()) {
    lock.unlock();
    return Fatal(Annotate(why, "the state machine failed"));
  }
  GiveUpStateLocked(DamageText(why));
  repair_.whole = false;
}

bool Replica::StateIsDamaged(const absl::Status& why) {
  const std::lock_guard lock(mutex_);
  if (closed_ || dead_ || !repair_.why.empty()) return true;
  if (membership_.Alone()) return false;
  if (core_.IsLeader() && !MayHaveSoundPeerLocked()) {
    tolerated_damage_ = DamageText(why);
    return false;
  }
  GiveUpStateLocked(DamageText(why));
  return true;
}

std::string Replica::ToleratedDamage() const {
  const std::lock_guard lock(mutex_);
  return tolerated_damage_;
}

void Replica::DamageIsGone(const std::string& damage) {
  const std::lock_guard lock(mutex_);
  if (tolerated_damage_ != damage) return;
  LogInfo("replication", "the damage of its state is gone",
          {{"group", options_.identity.group}, {"replica", options_.identity.replica}});
  last_damage_ = std::exchange(tolerated_damage_, "");
  repaired_at_ = Now();
}

void Replica::GiveUpStateLocked(const std::string& why) {
  if (!repair_.why.empty()) return;
  tolerated_damage_.clear();
  last_damage_ = why;
  LackStateLocked(why);
  repair_.whole = true;
  outgoing_.GiveUpAll();
  apply_.PushTask([this, why] {
    {
      const std::lock_guard lock(mutex_);
      if (dead_ || repair_.why.empty()) return;  // a checkpoint has come in between
      repair_.needed = std::max(repair_.needed.value_or(Position()), apply_.applied());
    }
    const absl::Status marked = MarkLackOfState(file_system_, options_.directory, why);
    if (!marked.ok()) Fatal(Annotate(marked, "cannot note that the state is damaged"));
  });
}

// For a leader. A voter that has not answered yet counts for a while. One that needs a checkpoint does not.
bool Replica::MayHaveSoundPeerLocked() const {
  return std::ranges::any_of(core_.peers(), [this](const raft::PeerStatus& peer) {
    return peer.voter && peer.has_state && peer.state != raft::ProgressState::kSnapshot &&
           Now() - peer.heard_at < 4 * options_.timeouts.election_max;
  });
}

// Called on the loop thread, in each round.
void Replica::DriveStateLocked(MonotonicTime now) {
  core_.AllowCovering(state_level_ >= kVersion02Level && tolerated_damage_.empty());
  if (!tolerated_damage_.empty() && (!core_.IsLeader() || MayHaveSoundPeerLocked())) {
    if (core_.leader() != ReplicaId()) GiveUpStateLocked(std::string(tolerated_damage_));
  }
  if (core_.IsLeader() && (!repair_.why.empty() || !held_up_.empty() || spoiled_term_ == core_.term())) {
    LeadWithoutStateLocked(now);
    DriveLocked();
  }
  DriveCopyLocked(now);
}

// It cannot serve, so another replica should lead. If all are damaged, one of them serves what it can still read.
void Replica::LeadWithoutStateLocked(MonotonicTime now) {
  if (MayHaveSoundPeerLocked()) {
    step_down_at_ = now + options_.timeouts.election_min;
    core_.TransferLeadership(ReplicaId(), now);
    return;
  }
  if (repair_.busy || copy_.installing) return;
  if (repair_.whole && repair_.needed && spoiled_term_ != core_.term()) {
    repair_.busy = true;
    return apply_.PushTask([this] { ContinueWithDamage(); });
  }
  if (now >= step_down_at_) core_.StepDown(now);  // the next leader may be able to serve
}

// Called on the apply thread.
void Replica::ContinueWithDamage() {
  if (const absl::Status removed = RemoveLackOfState(file_system_, options_.directory); !removed.ok())
    return Fatal(removed);
  std::unique_lock lock(mutex_);
  LogError("replication", "continues with a damaged state, because no other replica has a sound one",
           {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"why", repair_.why}});
  tolerated_damage_ = repair_.why;
  ResumeApplyingLocked(apply_.applied());
  lock.unlock();
  machine_->TolerateDamage();  // only now, or a read could report the damage again
}

// Deletes what was set aside and, if that is not enough, the state. Returns false if there is nothing that it may delete.
bool Replica::MakeRoomLocked(MonotonicTime now) {
  const Position covered = core_.Covered(now);
  if (!repair_.needed || repair_.busy || repair_.dropped) return false;
  if (covered == Position() || covered < std::max(core_.log().base(), apply_.applied())) return false;
  const bool drop = repair_.dropped = std::exchange(repair_.tidied, true);
  if (drop) repair_.whole = false;
  repair_.busy = true;
  outgoing_.GiveUpAll();
  apply_.PushTask([this, drop, why = repair_.why] {
    absl::Status status;
    for (const std::filesystem::path& path : options_.set_aside) status.Update(file_system_->RemoveAll(path));
    if (drop && status.ok() && !dead_) {
      LogWarn("replication", "deletes its useless state to make room for a whole copy",
              {{"group", options_.identity.group}, {"replica", options_.identity.replica}});
      status = MarkLackOfState(file_system_, options_.directory, why);
      if (status.ok()) status = machine_->DropState();
    }
    if (!status.ok()) return Fatal(Annotate(status, "cannot make room for a whole copy"));
    const std::lock_guard lock(mutex_);
    repair_.busy = false;
  });
  return true;
}

// Called on the apply thread.
absl::Status Replica::ReplaceState(const std::filesystem::path& checkpoint, Position position) {
  TERRANE_RETURN_IF_ERROR(machine_->InstallCheckpoint(checkpoint));
  TERRANE_RETURN_IF_ERROR(RemoveLackOfState(file_system_, options_.directory));
  state_level_ = machine_->FeatureLevel();
  const std::lock_guard lock(mutex_);
  held_up_.clear();
  tolerated_damage_.clear();
  if (repair_.why == last_damage_) repaired_at_ = Now();
  ResumeApplyingLocked(position);
  return absl::OkStatus();
}

void Replica::ResumeApplyingLocked(Position position) {
  repair_ = {};
  if (position <= handed_to_apply_) core_.Applied(position);
  core_.StateIsSound(true);
  apply_.SetApplied(position);
  apply_.PushTask([this] { AnnounceLeader(); });  // there may be nothing left to apply
}

// Called on the apply thread.
void Replica::InstallState(const Checkpoint& checkpoint) {
  if (dead_) return;
  const Position position = checkpoint.point.position;
  const absl::Status status =
      Annotate(ReplaceState(checkpoint.directory, position), "while installing a fetched checkpoint");
  if (!status.ok() && !absl::IsDataLoss(status)) return Fatal(status);
  const std::lock_guard lock(mutex_);
  if (status.ok()) {
    LogInfo("replication", "installed a checkpoint and kept the log",
            {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"position", position}});
    return EndCopyLocked(position);
  }
  // The checkpoint is damaged. The state machine may have given up a part of the old state for it.
  repair_.whole = copy_.installing = false;
  fetcher_.NoteOutcome(status);
  if (!closed_ && !dead_) DiscardFetchedLocked();
}

}  // namespace terrane::replication
