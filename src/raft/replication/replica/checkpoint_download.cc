#include "raft/replication/replica/checkpoint_download.h"

#include <algorithm>

#include "raft/replication/member.h"

namespace terrane::replication {
namespace {

constexpr MonotonicTime kFetchAgain = std::chrono::milliseconds(200);

}  // namespace

CheckpointDownload::CheckpointDownload(SharedCore* shared, std::filesystem::path directory, Inbox* inbox)
    : ReplicaPart(shared),
      inbox_(*inbox),
      fetcher_({.transport = options_.transport,
                .file_system = options_.file_system,
                .clock = options_.clock,
                .directory = std::move(directory),
                .disk_reserve_bytes = options_.disk_reserve_bytes,
                .needs_room_twice = options_.copies_checkpoints},
               options_.identity) {}

void CheckpointDownload::StepOfferLocked(raft::Message message, MonotonicTime now) {
  if (core_.WantsSnapshot(message, now)) {
    offer_ = std::move(message);
  } else {
    // This replica has the data, or the message is old. The core must answer, or the leader would only repeat the offer.
    core_.Step(message, now);
  }
}

void CheckpointDownload::ExpireOfferLocked() {
  if (offer_ && (core_.IsLeader() || offer_->snapshot->index <= core_.commit())) offer_.reset();
}

void CheckpointDownload::StartLocked(Position at_least) {
  busy_ = true;
  fetcher_.Start(at_least, PeersLocked(), [this](absl::StatusOr<Checkpoint> checkpoint) {
    OnFetched(std::move(checkpoint));
    inbox_.Wake();
  });
}

// Among equally near peers, followers come first and the leader last, because the leader has the most work.
std::vector<ReplicaId> CheckpointDownload::PeersLocked() const {
  const ReplicaId leader = core_.leader();
  std::vector<ReplicaId> peers;
  const auto add = [&](ReplicaId id) {
    if (id != options_.identity.replica && id != leader && std::find(peers.begin(), peers.end(), id) == peers.end()) {
      peers.push_back(id);
    }
  };
  for (ReplicaId id : core_.configuration().learners) {
    if (IsNonVoter(core_.configuration(), id)) add(id);
  }
  for (ReplicaId id : core_.configuration().voters) add(id);
  for (const Member& member : options_.members) add(member.replica);
  if (leader != ReplicaId() && leader != options_.identity.replica) peers.push_back(leader);
  return peers;
}

void CheckpointDownload::OnFetched(absl::StatusOr<Checkpoint> checkpoint) {
  const MutexLock lock(mutex());
  busy_ = false;
  if (shared_.IsHaltedLocked() || absl::IsCancelled(checkpoint.status())) return;
  fetcher_.NoteOutcome(checkpoint.status());
  if (checkpoint.ok()) {
    fetched_ = *std::move(checkpoint);
    return;
  }
  no_room_ = absl::IsResourceExhausted(checkpoint.status());
  next_fetch_ = Now() + kFetchAgain;
  if (offer_) core_.SnapshotFailed(*offer_);
}

void CheckpointDownload::DiscardLocked() {
  fetched_.reset();
  busy_ = true;
  next_fetch_ = Now() + kFetchAgain;
  fetcher_.Discard([this] {
    const MutexLock lock(mutex());
    busy_ = false;
  });
}

}  // namespace terrane::replication
