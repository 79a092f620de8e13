#include "raft/replication/replica/state_repair.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/state_mark.h"

namespace terrane::replication {
namespace {

std::string DamageText(const absl::Status& why) {
  return PrintableText(StrCat("its state is damaged: ", MessageOf(why)));
}

}  // namespace

StateRepair::StateRepair(SharedCore* shared, StateMachine* machine, const Membership* membership, Inbox* inbox,
                         StateHealth* health, CheckpointLender* lender, CoreDriver* driver, ApplyThread* apply)
    : ReplicaPart(shared),
      machine_(machine),
      membership_(*membership),
      inbox_(*inbox),
      health_(*health),
      lender_(*lender),
      driver_(*driver),
      apply_(*apply) {}

// --- Losing the state ---

void StateRepair::BeginWithoutState(const std::string& why) {
  const MutexLock lock(mutex());
  LackStateLocked(why);
  if (health_.lack().why.find("damaged") != std::string::npos) health_.NoteGivenUpLocked(health_.lack().why);
  health_.NeedAtLeastLocked(std::max(core_.commit(), Position(1)));  // an earlier state has no members
  health_.SetWholeLocked(core_.applied() > Position() && core_.applied() >= core_.log().base());
  lender_.GiveUpAll();
}

void StateRepair::OnNeedsCheckpoint(Position position, const absl::Status& why) {
  MutexLock lock(mutex());
  if (shared_.IsHaltedLocked()) return;
  if (membership_.Alone()) {
    if (!health_.held_up().empty()) return;  // it keeps waiting for another program
    lock.unlock();
    return driver_.Fatal(Annotate(why, "there is no other replica to take the state from"));
  }
  core_.Applied(apply_.applied());
  NeedCheckpointLocked(position, MessageOf(why));
}

void StateRepair::OnNeedsNewerProgram(const absl::Status& why) {
  LogError("replication", "this replica waits for another program and applies nothing until then",
           {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"why", MessageOf(why)}});
  {
    const MutexLock lock(mutex());
    if (shared_.IsHaltedLocked()) return;
    health_.NoteHeldUpLocked(MessageOf(why));
    core_.Applied(apply_.applied());
  }
  inbox_.Wake();
}

void StateRepair::OnDamaged(const absl::Status& why) {
  MutexLock lock(mutex());
  if (shared_.IsHaltedLocked()) return;
  if (membership_.Alone()) {
    lock.unlock();
    return driver_.Fatal(Annotate(why, "the state machine failed"));
  }
  GiveUpStateLocked(DamageText(why));
  health_.SetWholeLocked(false);
}

bool StateRepair::StateIsDamaged(const absl::Status& why) {
  const MutexLock lock(mutex());
  if (shared_.IsHaltedLocked() || health_.IsLackingLocked()) return true;
  if (membership_.Alone()) return false;
  if (core_.IsLeader() && !MayHaveSoundPeerLocked()) {
    health_.TolerateLocked(DamageText(why));
    return false;
  }
  GiveUpStateLocked(DamageText(why));
  return true;
}

void StateRepair::NeedCheckpointLocked(Position position, std::string_view why) {
  LackStateLocked(why);
  health_.NeedAtLeastLocked(position);
  health_.SetWholeLocked(false);
}

void StateRepair::LackStateLocked(std::string_view why) {
  health_.NoteLackLocked(why);
  core_.StateIsSound(false);
  driver_.PublishLocked();
  apply_.HoldUp();
  inbox_.Wake();
}

void StateRepair::GiveUpStateLocked(const std::string& why) {
  if (health_.IsLackingLocked()) return;
  health_.NoteGivenUpLocked(why);
  LackStateLocked(why);
  health_.SetWholeLocked(true);
  lender_.GiveUpAll();
  apply_.PushTask([this, why] {
    {
      const MutexLock lock(mutex());
      if (shared_.IsDead() || !health_.IsLackingLocked()) return;  // a checkpoint has come in between
      health_.NeedAtLeastLocked(apply_.applied());
    }
    const absl::Status marked = MarkLackOfState(options_.file_system, options_.directory, why);
    if (!marked.ok()) driver_.Fatal(Annotate(marked, "cannot note that the state is damaged"));
  });
}

// --- Leading without a sound state ---

// For a leader. A voter that has not answered yet counts for a while. One that needs a checkpoint does not.
bool StateRepair::MayHaveSoundPeerLocked() const {
  return std::ranges::any_of(core_.peers(), [this](const raft::PeerStatus& peer) {
    return peer.voter && peer.has_state && peer.state != raft::ProgressState::kSnapshot &&
           Now() - peer.heard_at < 4 * options_.timeouts.election_max;
  });
}

void StateRepair::MaintainLocked(bool installing, MonotonicTime now) {
  core_.AllowCovering(health_.level() >= kVersion02Level && health_.tolerated_damage().empty());
  if (!health_.tolerated_damage().empty() && (!core_.IsLeader() || MayHaveSoundPeerLocked())) {
    if (core_.leader() != ReplicaId()) GiveUpStateLocked(std::string(health_.tolerated_damage()));
  }
  if (core_.IsLeader() &&
      (health_.IsLackingLocked() || !health_.held_up().empty() || health_.spoiled_term() == core_.term())) {
    LeadWithoutStateLocked(installing, now);
    driver_.DriveLocked();
  }
}

// It cannot serve, so another replica should lead. If all are damaged, one of them serves what it can still read.
void StateRepair::LeadWithoutStateLocked(bool installing, MonotonicTime now) {
  if (MayHaveSoundPeerLocked()) {
    step_down_at_ = now + options_.timeouts.election_min;
    core_.TransferLeadership(ReplicaId(), now);
    return;
  }
  if (work_.busy || installing) return;
  if (health_.lack().whole && health_.lack().needed && health_.spoiled_term() != core_.term()) {
    work_.busy = true;
    return apply_.PushTask([this] { ContinueWithDamage(); });
  }
  if (now >= step_down_at_) core_.StepDown(now);  // the next leader may be able to serve
}

void StateRepair::ContinueWithDamage() {
  if (const absl::Status removed = RemoveLackOfState(options_.file_system, options_.directory); !removed.ok())
    return driver_.Fatal(removed);
  MutexLock lock(mutex());
  LogError("replication", "continues with a damaged state, because no other replica has a sound one",
           {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"why", health_.lack().why}});
  health_.TolerateLocked(health_.lack().why);
  ResumeApplyingLocked(apply_.applied());
  lock.unlock();
  machine_->TolerateDamage();  // only now, or a read could report the damage again
}

// --- Replacing the state ---

bool StateRepair::MakeRoomLocked(MonotonicTime now) {
  const Position covered = core_.Covered(now);
  if (!health_.lack().needed || work_.busy || work_.dropped) return false;
  if (covered == Position() || covered < std::max(core_.log().base(), apply_.applied())) return false;
  const bool drop = work_.dropped = std::exchange(work_.tidied, true);
  if (drop) health_.SetWholeLocked(false);
  work_.busy = true;
  lender_.GiveUpAll();
  apply_.PushTask([this, drop, why = health_.lack().why] {
    absl::Status status;
    for (const std::filesystem::path& path : options_.set_aside) status.Update(options_.file_system->RemoveAll(path));
    if (drop && status.ok() && !shared_.IsDead()) {
      LogWarn("replication", "deletes its useless state to make room for a whole copy",
              {{"group", options_.identity.group}, {"replica", options_.identity.replica}});
      status = MarkLackOfState(options_.file_system, options_.directory, why);
      if (status.ok()) status = machine_->DropState();
    }
    if (!status.ok()) return driver_.Fatal(Annotate(status, "cannot make room for a whole copy"));
    const MutexLock lock(mutex());
    work_.busy = false;
  });
  return true;
}

absl::Status StateRepair::ReplaceState(const std::filesystem::path& checkpoint, Position position) {
  TERRANE_RETURN_IF_ERROR(machine_->InstallCheckpoint(checkpoint));
  TERRANE_RETURN_IF_ERROR(RemoveLackOfState(options_.file_system, options_.directory));
  health_.RefreshLevel();
  const MutexLock lock(mutex());
  health_.NoteReplacedLocked();
  ResumeApplyingLocked(position);
  return absl::OkStatus();
}

// The state machine has a state at `position`.
void StateRepair::ResumeApplyingLocked(Position position) {
  health_.EndLackLocked();
  work_ = {};
  if (position <= driver_.handed_to_apply()) core_.Applied(position);
  core_.StateIsSound(true);
  apply_.SetApplied(position);
  apply_.PushTask([this] { driver_.AnnounceLeader(); });  // there may be nothing left to apply
}

}  // namespace terrane::replication
