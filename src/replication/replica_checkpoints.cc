// Replica: fetches checkpoints from peers and offers its own.
#include <algorithm>
#include <utility>

#include "common/logging.h"
#include "common/status.h"
#include "replication/replica.h"

namespace terrane::replication {
// --- From peers: the data is fetched before the core gets the reference to it ---

void Replica::StepSnapshotLocked(raft::Message message, MonotonicTime now) {
  if (!core_.WantsSnapshot(message, now)) {
    // This replica has the data, or the message is old. The core must answer, or the leader would only repeat the
    // offer.
    core_.Step(message, now);
    return;
  }
  if (repair_.fetched && !repair_.installing) {
    // This checkpoint waits for the log to reach its position. But the leader no longer has the entries up to there, so
    // the snapshot that it offers replaces both log and state.
    repair_.fetched.reset();
    fetching_ = false;
  }
  if (fetching_) return;
  const Position at_least = message.snapshot->index;
  const ReplicaId leader = message.from;
  FetchLocked(std::move(message), at_least, leader);
}

// Followers come first and the leader last, because the leader has the most work.
std::vector<ReplicaId> Replica::FetchPeersLocked(ReplicaId leader) const {
  std::vector<ReplicaId> peers;
  const auto add = [&](ReplicaId id) {
    if (id != options_.identity.replica && id != leader && std::find(peers.begin(), peers.end(), id) == peers.end()) {
      peers.push_back(id);
    }
  };
  for (ReplicaId id : core_.configuration().voters) add(id);
  for (const Member& member : options_.members) add(member.replica);
  if (leader != ReplicaId() && leader != options_.identity.replica) peers.push_back(leader);
  return peers;
}

void Replica::FetchLocked(std::optional<raft::Message> message, Position at_least, ReplicaId leader) {
  fetching_ = true;
  fetcher_.Start(at_least, FetchPeersLocked(leader),
                 [this, message = std::move(message)](absl::StatusOr<Checkpoint> checkpoint) {
                   {
                     std::lock_guard lock(inbox_mutex_);
                     fetched_ = {message, std::move(checkpoint)};
                   }
                   inbox_wake_.notify_one();
                 });
}

void Replica::DiscardFetchedLocked() {
  fetcher_.Discard([this] {
    std::lock_guard lock(mutex_);
    fetching_ = false;
  });
}

// Called on the loop thread. Returns false while there is no leader: call it again with the same argument. The term may
// have changed since the fetch began, and the core ignores messages of an older term. But the fetched state was
// committed, so every later leader has it too. So it is treated as if the present leader had offered it.
bool Replica::TakeFetched(Fetched* fetched) {
  std::lock_guard lock(mutex_);
  if (closed_ || dead_) return true;
  if (!fetched->message) {
    TakeStateLocked(std::move(fetched->checkpoint));
    return true;
  }
  if (fetched->checkpoint.ok() && fetched->message->term < core_.term() && !core_.IsLeader()) {
    if (core_.leader() == ReplicaId()) return false;
    fetched->message->term = core_.term();
    fetched->message->from = core_.leader();
  }
  const MonotonicTime now = Now();
  auto reference = std::make_shared<raft::SnapshotReference>();
  absl::Status status = fetched->checkpoint.status();
  if (status.ok()) {
    std::optional<raft::Configuration> configuration = raft::DecodeConfiguration(fetched->checkpoint->configuration);
    if (!configuration) status = DataLoss("the checkpoint names no valid members");
    if (configuration) reference->configuration = *std::move(configuration);
  }
  fetcher_.LogOutcome(status);
  if (!status.ok()) {
    core_.SnapshotFailed(*fetched->message);
    fetching_ = false;
    DriveLocked();
    return true;
  }
  reference->index = fetched->checkpoint->point.position;
  reference->term = fetched->checkpoint->point.term;
  reference->address = fetched->checkpoint->directory.string();
  fetched->message->snapshot = std::move(reference);
  core_.Step(*fetched->message, now);
  const uint64_t before = snapshots_taken_;
  DriveLocked();
  if (snapshots_taken_ == before) DiscardFetchedLocked();  // the core did not need it any more
  return true;
}

// Called on the writer thread. All entries before the snapshot are already in the queue of the apply thread.
absl::Status Replica::Install(const raft::SnapshotReference& snapshot) {
  TERRANE_RETURN_IF_ERROR(WriteInstallMarker(file_system_, *directory_, snapshot));
  std::mutex mutex;
  std::condition_variable wake;
  std::optional<absl::Status> result;
  apply_.PushTask([&] {
    absl::Status status =
        dead_ ? Unavailable("this replica has failed") : machine_->InstallCheckpoint(snapshot.address);
    if (status.ok()) ResumeApplying(snapshot.index);
    std::lock_guard lock(mutex);
    result = std::move(status);
    wake.notify_one();
  });
  std::unique_lock lock(mutex);
  wake.wait(lock, [&] { return result.has_value(); });
  return Annotate(*result, "while installing a fetched checkpoint");
}

absl::Status Replica::Installed(const raft::SnapshotReference& snapshot) {
  TERRANE_RETURN_IF_ERROR(RemoveInstallMarker(file_system_, *directory_));
  ++snapshots_installed_;
  LogInfo("replication", "installed a checkpoint",
          {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"position", snapshot.index}});
  std::lock_guard lock(mutex_);
  fetching_ = false;
  if (repair_.needed && *repair_.needed <= snapshot.index) repair_.needed.reset();
  handed_to_apply_ = std::max(handed_to_apply_, snapshot.index);
  if (!closed_ && !dead_) core_.Applied(snapshot.index);
  return absl::OkStatus();
}

// --- For peers ---

void Replica::OnCheckpointWanted(Position at_least, const std::string& id,
                                 std::function<void(absl::StatusOr<std::shared_ptr<const Checkpoint>>)> done) {
  if (!id.empty()) {
    if (std::shared_ptr<const Checkpoint> kept = outgoing_.Lend(at_least, id)) return done(std::move(kept));
  }
  apply_.PushTask([this, at_least, done = std::move(done)] {
    {
      std::lock_guard lock(mutex_);
      if (closed_ || dead_) return done(Unavailable("this replica is stopping"));
    }
    if (std::shared_ptr<const Checkpoint> kept = outgoing_.Lend(at_least)) return done(std::move(kept));
    const Position applied = apply_.applied();
    if (applied < at_least) {
      return done(Unavailable("this replica has applied ", applied.value(), " of ", at_least.value()));
    }
    done(outgoing_.Take([&](Checkpoint* checkpoint) { return DescribeCheckpoint(applied, checkpoint); }));
  });
}

// Called on the apply thread.
absl::Status Replica::DescribeCheckpoint(Position applied, Checkpoint* checkpoint) const {
  std::lock_guard lock(mutex_);
  const std::optional<Term> term = core_.log().TermAt(applied);
  if (!term) return Unavailable("the log no longer contains position ", applied.value());
  checkpoint->point = {applied, *term};
  checkpoint->configuration = raft::EncodeConfiguration(core_.ConfigurationAt(applied));
  return absl::OkStatus();
}

// While a peer fetches the checkpoint that it was offered, the log after it is kept. Silent peers do not count.
Position Replica::NeededByFetchersLocked(Position limit) const {
  if (!core_.IsLeader()) return limit;
  const MonotonicTime silence = 4 * options_.timeouts.election_max;
  for (const raft::PeerStatus& peer : core_.peers()) {
    // The offered checkpoint is at the base of the log.
    if (peer.state == raft::ProgressState::kSnapshot && Now() - peer.heard_at < silence) {
      limit = std::min(limit, core_.log().base());
    }
  }
  return limit;
}

}  // namespace terrane::replication
