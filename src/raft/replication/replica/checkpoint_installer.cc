#include "raft/replication/replica/checkpoint_installer.h"

#include <algorithm>
#include <future>
#include <memory>
#include <optional>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/recovery.h"
#include "raft/replication/state_mark.h"

namespace terrane::replication {

CheckpointInstaller::CheckpointInstaller(SharedCore* shared, const ReplicaDirectory* directory,
                                         CheckpointDownload* download, StateHealth* health, CoreDriver* driver,
                                         StateRepair* repair, ApplyThread* apply)
    : ReplicaPart(shared),
      directory_(*directory),
      download_(*download),
      health_(*health),
      driver_(*driver),
      repair_(*repair),
      apply_(*apply) {}

void CheckpointInstaller::MaintainLocked(MonotonicTime now) {
  download_.ExpireOfferLocked();
  if (installing_) return;
  const CheckpointSink::Progress progress = download_.ProgressLocked();
  if (!download_.offer() && !health_.lack().needed) {
    // What was fetched may be as large as the store. After a start, the leader may still offer a checkpoint.
    const bool needless =
        download_.fetched() || (progress.from != ReplicaId() && progress.point.position <= core_.applied());
    if (needless && !download_.IsBusyLocked() && !health_.IsLackingLocked()) download_.DiscardLocked();
    return;
  }
  download_.WatchLocked(now);
  const Position at_least = std::max(health_.lack().needed.value_or(Position()),
                                     download_.offer() ? download_.offer()->snapshot->index : Position());
  const bool too_old = progress.from != ReplicaId() && progress.point.position < at_least;
  if (download_.fetched()) return too_old ? download_.DiscardLocked() : UseFetchedLocked(now);
  if (too_old && download_.IsBusyLocked()) download_.Cancel();
  if (download_.offer() && progress.from != ReplicaId() && !too_old && progress.point.position <= core_.Covered(now) &&
      AcceptOfferLocked({.point = progress.point, .configuration = progress.configuration}, now)) {
    repair_.NeedCheckpointLocked(progress.point.position, kBehindTheLog);
  }
  if (!download_.MayStartLocked(now)) return;
  if (download_.TakeNoRoomLocked() && repair_.MakeRoomLocked(now)) return;
  download_.StartLocked(at_least);
}

void CheckpointInstaller::UseFetchedLocked(MonotonicTime now) {
  const Checkpoint& fetched = *download_.fetched();
  const LogPoint point = fetched.point;
  // All replicas have the same committed entry at a position, and so the same term.
  const bool in_log = point.position <= driver_.handed_to_apply();
  if (!raft::DecodeConfiguration(fetched.configuration) ||
      (in_log && core_.log().TermAt(point.position).value_or(point.term) != point.term)) {
    download_.NoteOutcomeLocked(
        DataLoss("the checkpoint names no valid members, or does not match this replica's log"));
    return download_.DiscardLocked();
  }
  if (download_.offer()) {
    installing_ = AcceptOfferLocked(fetched, now);
  } else if (in_log && !repair_.IsBusyLocked()) {
    installing_ = true;
    apply_.PushTask([this, checkpoint = fetched] { InstallState(checkpoint); });
  }
}

// Returns true if the log now begins after the checkpoint, which has no directory if it is not here yet. The term may have
// changed since the offer, and the core ignores messages of an older term. But the checkpoint's state was committed, so
// every later leader has it too. So it is treated as if the present leader had offered it.
bool CheckpointInstaller::AcceptOfferLocked(const Checkpoint& checkpoint, MonotonicTime now) {
  std::optional<raft::Configuration> configuration = raft::DecodeConfiguration(checkpoint.configuration);
  if (!configuration || core_.leader() == ReplicaId() || checkpoint.point.term > core_.term()) return false;
  raft::Message message = download_.TakeOfferLocked();
  message.term = core_.term();
  message.from = core_.leader();
  message.snapshot = std::make_shared<raft::SnapshotReference>(raft::SnapshotReference{
      checkpoint.point.position, checkpoint.point.term, *std::move(configuration), checkpoint.directory.string()});
  const Position base = core_.log().base();
  core_.Step(message, now);
  const bool replaced = core_.log().base() != base;
  driver_.DriveLocked();
  return replaced;
}

// All earlier entries are in the queue of the apply thread.
absl::Status CheckpointInstaller::BeforeLogReset(const raft::SnapshotReference& snapshot) {
  const bool with_state = !snapshot.address.empty();
  if (with_state) TERRANE_RETURN_IF_ERROR(WriteInstallMarker(options_.file_system, directory_, snapshot));
  apply_.HoldUp();  // they may be many, and the checkpoint contains them
  const auto result = std::make_shared<std::promise<absl::Status>>();
  std::future<absl::Status> installed = result->get_future();
  apply_.PushTask([this, result, with_state, &snapshot] {
    if (shared_.IsDead()) return result->set_value(Unavailable("this replica has failed"));
    if (!with_state) return result->set_value(MarkLackOfState(options_.file_system, options_.directory, kBehindTheLog));
    result->set_value(repair_.ReplaceState(snapshot.address, snapshot.index));
  });
  return Annotate(installed.get(), "while installing a fetched checkpoint");
}

absl::Status CheckpointInstaller::AfterLogReset(const raft::SnapshotReference& snapshot) {
  const bool with_state = !snapshot.address.empty();
  if (with_state) TERRANE_RETURN_IF_ERROR(RemoveInstallMarker(options_.file_system, directory_));
  LogInfo("replication",
          with_state ? "installed a checkpoint" : "stores entries while it fetches the state before them",
          {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"position", snapshot.index}});
  const MutexLock lock(mutex());
  driver_.SkipToLocked(snapshot.index);
  if (with_state) FinishLocked(snapshot.index);
  return absl::OkStatus();
}

void CheckpointInstaller::InstallState(const Checkpoint& checkpoint) {
  if (shared_.IsDead()) return;
  const Position position = checkpoint.point.position;
  const absl::Status status =
      Annotate(repair_.ReplaceState(checkpoint.directory, position), "while installing a fetched checkpoint");
  if (!status.ok() && !absl::IsDataLoss(status)) return driver_.Fatal(status);
  const MutexLock lock(mutex());
  if (status.ok()) {
    LogInfo("replication", "installed a checkpoint and kept the log",
            {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"position", position}});
    return FinishLocked(position);
  }
  // The checkpoint is damaged. The state machine may have given up a part of the old state for it.
  installing_ = false;
  health_.SetWholeLocked(false);
  download_.NoteOutcomeLocked(status);
  if (!shared_.IsHaltedLocked()) download_.DiscardLocked();
}

void CheckpointInstaller::FinishLocked(Position position) {
  ++installed_;
  installing_ = false;
  if (shared_.IsHaltedLocked()) return;
  download_.DiscardLocked();
  core_.Applied(position);
}

}  // namespace terrane::replication
