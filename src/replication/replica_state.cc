// Replica: handles an entry that the state machine cannot apply although other replicas have applied it
// (NeedsCheckpoint in state_machine.h). The log is intact and continues, and this replica still votes. Only the state
// is replaced: the replica fetches a checkpoint from a peer, installs it when its own log has reached that position,
// and applies the entries after it.
//
// The other case is an entry that only newer programs know (NeedsNewerProgram). A peer's state does not help then,
// because it has the new meaning too. So the replica waits for a start with a newer program, unless later entries remove
// the obstacle (StateMachine::LookAhead).
//
// No marker is needed for a crash in between. The state is either the old or the new one, and both fit the log. With
// the old one, the replica meets the same entry and starts over.
#include <utility>

#include "common/logging.h"
#include "common/status.h"
#include "replication/replica.h"

namespace terrane::replication {
namespace {

constexpr absl::string_view kPayload = "terrane.dev/needs-checkpoint";
constexpr absl::string_view kNewerProgram = "terrane.dev/needs-newer-program";
constexpr MonotonicTime kFetchAgain = std::chrono::milliseconds(200);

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

// Called on the apply thread.
void Replica::OnNeedsCheckpoint(Position position, const absl::Status& why) {
  bool alone = false;
  {
    std::lock_guard lock(mutex_);
    alone = membership_.Alone();
    if (alone && !held_up_.empty()) return;  // it keeps waiting for another program
  }
  if (alone) return Fatal(Annotate(why, "there is no other replica to take the state from"));
  LogWarn("replication", "this replica needs a peer's state to continue",
          {{"group", options_.identity.group},
           {"replica", options_.identity.replica},
           {"position", position},
           {"why", MessageOf(why)}});
  {
    std::lock_guard lock(mutex_);
    if (closed_ || dead_) return;
    repair_.needed = position;
    core_.Applied(apply_.applied());
  }
  WakeLoop();
}

// Called on the loop thread, in each round.
void Replica::DriveStateLocked(MonotonicTime now) {
  if (!repair_.needed && held_up_.empty()) return;
  // It cannot serve, so another replica should lead.
  if (core_.IsLeader()) {
    core_.TransferLeadership(ReplicaId(), now);
    DriveLocked();
  }
  if (!repair_.needed) return;
  if (repair_.fetched) {
    const Position position = repair_.fetched->point.position;
    if (repair_.installing || handed_to_apply_ < position) return;
    // All replicas have the same committed entry at a position, and so the same term.
    const std::optional<Term> term = core_.log().TermAt(position);
    if (term && *term != repair_.fetched->point.term) {
      LogError("replication", "ignores a peer's checkpoint: it does not match this replica's log",
               {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"position", position}});
      repair_.fetched.reset();
      fetching_ = false;
      repair_.next_fetch = now + kFetchAgain;
      return;
    }
    repair_.installing = true;
    apply_.PushTask([this, checkpoint = *repair_.fetched] { InstallState(checkpoint); });
    return;
  }
  if (!fetching_ && now >= repair_.next_fetch) FetchLocked(std::nullopt, *repair_.needed, core_.leader());
}

void Replica::DescribeCopyLocked(v1::ReplicaCondition* condition) const {
  if (fetching_) condition->mutable_copy();
}

// Called on the loop thread.
void Replica::TakeStateLocked(absl::StatusOr<Checkpoint> checkpoint) {
  if (!checkpoint.ok() || !repair_.needed || checkpoint->point.position < *repair_.needed) {
    fetcher_.LogOutcome(checkpoint.status());
    repair_.next_fetch = Now() + kFetchAgain;
    if (checkpoint.ok()) return DiscardFetchedLocked();
    fetching_ = false;
    return;
  }
  repair_.fetched = *std::move(checkpoint);
}

void Replica::ResumeApplying(Position position) {
  apply_.SetApplied(position);
  std::lock_guard lock(mutex_);
  held_up_.clear();
}

// Called on the apply thread.
void Replica::InstallState(const Checkpoint& checkpoint) {
  if (dead_) return;
  const Position position = checkpoint.point.position;
  if (absl::Status status = machine_->InstallCheckpoint(checkpoint.directory); !status.ok()) {
    return FailState(status, "while installing a fetched checkpoint");
  }
  ResumeApplying(position);
  ++snapshots_installed_;
  LogInfo("replication", "installed a checkpoint and kept the log",
          {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"position", position}});
  if (absl::Status status = file_system_->RemoveAll(checkpoint.directory); !status.ok()) {
    LogWarn("replication", "could not remove the files of a checkpoint", {{"status", status}});
  }
  std::lock_guard lock(mutex_);
  repair_ = {.next_fetch = repair_.next_fetch};
  fetching_ = false;
  if (!closed_ && !dead_) core_.Applied(position);
}

}  // namespace terrane::replication
