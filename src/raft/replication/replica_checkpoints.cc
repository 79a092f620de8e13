// Replica: fetches checkpoints from peers and offers its own.
//
// It fetches one if its state cannot continue (replica_state.cc), or if the leader's log no longer has what it lacks. In
// the second case its log must begin anew at the checkpoint. If the group does not depend on this replica
// (raft::Core::Covered), that happens as soon as the position is known, and the replica stores entries during the copy.
// Otherwise log and state are replaced together at the end.
#include <algorithm>
#include <future>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "raft/replication/replica.h"
#include "raft/replication/state_mark.h"

namespace terrane::replication {
namespace {

constexpr MonotonicTime kFetchAgain = std::chrono::milliseconds(200);
constexpr std::string_view kBehindTheLog = "the log no longer has the entries that it lacks";

}  // namespace

// --- From peers ---

void Replica::StepSnapshotLocked(raft::Message message, MonotonicTime now) {
  if (core_.WantsSnapshot(message, now)) {
    copy_.offer = std::move(message);
  } else {
    // This replica has the data, or the message is old. The core must answer, or the leader would only repeat the offer.
    core_.Step(message, now);
  }
}

// Called on the loop thread, in each round.
void Replica::DriveCopyLocked(MonotonicTime now) {
  if (copy_.offer && (core_.IsLeader() || copy_.offer->snapshot->index <= core_.commit())) copy_.offer.reset();
  if (copy_.installing) return;
  const CheckpointSink::Progress progress = fetcher_.progress();
  if (!copy_.offer && !repair_.needed) {
    // What was fetched may be as large as the store. After a start, the leader may still offer a checkpoint.
    const bool needless = copy_.fetched || (progress.from != ReplicaId() && progress.point.position <= core_.applied());
    if (needless && !copy_.fetching && repair_.why.empty()) DiscardFetchedLocked();
    return;
  }
  fetcher_.Watch(now);
  const Position at_least =
      std::max(repair_.needed.value_or(Position()), copy_.offer ? copy_.offer->snapshot->index : Position());
  const bool too_old = progress.from != ReplicaId() && progress.point.position < at_least;
  if (copy_.fetched) return too_old ? DiscardFetchedLocked() : UseFetchedLocked(now);
  if (too_old && copy_.fetching) fetcher_.Cancel();
  if (copy_.offer && progress.from != ReplicaId() && !too_old && progress.point.position <= core_.Covered(now) &&
      AcceptOfferLocked({.point = progress.point, .configuration = progress.configuration}, now)) {
    LackStateLocked(kBehindTheLog);
    repair_.needed = progress.point.position;
    repair_.whole = false;
  }
  if (copy_.fetching || now < copy_.next_fetch) return;
  if (std::exchange(copy_.no_room, false) && MakeRoomLocked(now)) return;
  copy_.fetching = true;
  fetcher_.Start(at_least, FetchPeersLocked(), [this](absl::StatusOr<Checkpoint> checkpoint) {
    OnFetched(std::move(checkpoint));
    WakeLoop();
  });
}

// Among equally near peers, followers come first and the leader last, because the leader has the most work.
std::vector<ReplicaId> Replica::FetchPeersLocked() const {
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

// Called on the fetcher's thread.
void Replica::OnFetched(absl::StatusOr<Checkpoint> checkpoint) {
  const std::lock_guard lock(mutex_);
  copy_.fetching = false;
  if (closed_ || dead_ || absl::IsCancelled(checkpoint.status())) return;
  fetcher_.NoteOutcome(checkpoint.status());
  if (checkpoint.ok()) {
    copy_.fetched = *std::move(checkpoint);
    return;
  }
  copy_.no_room = absl::IsResourceExhausted(checkpoint.status());
  copy_.next_fetch = Now() + kFetchAgain;
  if (copy_.offer) core_.SnapshotFailed(*copy_.offer);
}

void Replica::DiscardFetchedLocked() {
  copy_.fetched.reset();
  copy_.fetching = true;
  copy_.next_fetch = Now() + kFetchAgain;
  fetcher_.Discard([this] {
    const std::lock_guard lock(mutex_);
    copy_.fetching = false;
  });
}

void Replica::UseFetchedLocked(MonotonicTime now) {
  const LogPoint point = copy_.fetched->point;
  // All replicas have the same committed entry at a position, and so the same term.
  const bool in_log = point.position <= handed_to_apply_;
  if (!raft::DecodeConfiguration(copy_.fetched->configuration) ||
      (in_log && core_.log().TermAt(point.position).value_or(point.term) != point.term)) {
    fetcher_.NoteOutcome(DataLoss("the checkpoint names no valid members, or does not match this replica's log"));
    return DiscardFetchedLocked();
  }
  if (copy_.offer) {
    copy_.installing = AcceptOfferLocked(*copy_.fetched, now);
  } else if (in_log && !repair_.busy) {
    copy_.installing = true;
    apply_.PushTask([this, checkpoint = *copy_.fetched] { InstallState(checkpoint); });
  }
}

// Returns true if the log now begins after the checkpoint, which has no directory if it is not here yet. The term may have
// changed since the offer, and the core ignores messages of an older term. But the checkpoint's state was committed, so
// every later leader has it too. So it is treated as if the present leader had offered it.
bool Replica::AcceptOfferLocked(const Checkpoint& checkpoint, MonotonicTime now) {
  std::optional<raft::Configuration> configuration = raft::DecodeConfiguration(checkpoint.configuration);
  if (!configuration || core_.leader() == ReplicaId() || checkpoint.point.term > core_.term()) return false;
  raft::Message message = *std::exchange(copy_.offer, std::nullopt);
  message.term = core_.term();
  message.from = core_.leader();
  message.snapshot = std::make_shared<raft::SnapshotReference>(raft::SnapshotReference{
      checkpoint.point.position, checkpoint.point.term, *std::move(configuration), checkpoint.directory.string()});
  const Position base = core_.log().base();
  core_.Step(message, now);
  const bool replaced = core_.log().base() != base;
  DriveLocked();
  return replaced;
}

// Called on the writer thread, before the log is replaced. All earlier entries are in the queue of the apply thread.
absl::Status Replica::Install(const raft::SnapshotReference& snapshot) {
  const bool with_state = !snapshot.address.empty();
  if (with_state) TERRANE_RETURN_IF_ERROR(WriteInstallMarker(file_system_, *directory_, snapshot));
  apply_.HoldUp();  // they may be many, and the checkpoint contains them
  const auto result = std::make_shared<std::promise<absl::Status>>();
  std::future<absl::Status> installed = result->get_future();
  apply_.PushTask([this, result, with_state, &snapshot] {
    if (dead_) return result->set_value(Unavailable("this replica has failed"));
    if (!with_state) return result->set_value(MarkLackOfState(file_system_, options_.directory, kBehindTheLog));
    result->set_value(ReplaceState(snapshot.address, snapshot.index));
  });
  return Annotate(installed.get(), "while installing a fetched checkpoint");
}

absl::Status Replica::Installed(const raft::SnapshotReference& snapshot) {
  const bool with_state = !snapshot.address.empty();
  if (with_state) TERRANE_RETURN_IF_ERROR(RemoveInstallMarker(file_system_, *directory_));
  LogInfo("replication",
          with_state ? "installed a checkpoint" : "stores entries while it fetches the state before them",
          {{"group", options_.identity.group}, {"replica", options_.identity.replica}, {"position", snapshot.index}});
  const std::lock_guard lock(mutex_);
  handed_to_apply_ = std::max(handed_to_apply_, snapshot.index);
  if (with_state) EndCopyLocked(snapshot.index);
  return absl::OkStatus();
}

void Replica::EndCopyLocked(Position position) {
  ++snapshots_installed_;
  copy_.installing = false;
  if (closed_ || dead_) return;
  DiscardFetchedLocked();
  core_.Applied(position);
}

void Replica::DescribeCopyLocked(v1::ReplicaCondition* condition) const {
  condition->set_lacks_state(repair_.why.empty() && copy_.offer ? std::string(kBehindTheLog) : repair_.why);
  if (copy_.offer || repair_.needed) fetcher_.Describe(condition->mutable_copy());
  if (!tolerated_damage_.empty() && condition->file_check().damage().empty()) {
    condition->mutable_file_check()->set_damage(StrCat(tolerated_damage_, "; no other replica has a sound state"));
  }
}

// --- For peers ---

void Replica::OnCheckpointWanted(ReplicaId by, Position at_least, const std::string& id,
                                 std::function<void(absl::StatusOr<std::shared_ptr<const Checkpoint>>)> done) {
  if (std::shared_ptr<const Checkpoint> kept = outgoing_.Lend(by, at_least, id)) return done(std::move(kept));
  apply_.PushTask([this, by, at_least, id, done = std::move(done)] {
    absl::Status refusal;
    {
      const std::lock_guard lock(mutex_);
      if (!core_.HasState() || !tolerated_damage_.empty()) refusal = DataLoss("this replica has no sound state");
      if (closed_ || dead_) refusal = Unavailable("this replica is stopping");
    }
    if (!refusal.ok()) return done(refusal);
    if (std::shared_ptr<const Checkpoint> kept = outgoing_.Lend(by, at_least, id)) return done(std::move(kept));
    const Position applied = apply_.applied();
    if (applied < at_least) {
      return done(Unavailable("this replica has applied ", applied.value(), " of ", at_least.value()));
    }
    done(outgoing_.Take(by, [&](Checkpoint* checkpoint) { return DescribeCheckpoint(applied, checkpoint); }));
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

// Called on the loop thread, without mutex_.
void Replica::MaintainOutgoing() {
  if (const absl::Status damage = outgoing_.Expire(); !damage.ok()) StateIsDamaged(damage);
  // Writes are refused at the reserve. If the disk still fills, compactions cannot free what the checkpoints hold.
  const std::optional<DiskSpace> space = disk_.Space();
  if (space && space->free_bytes < std::min(disk_.Reserve(*space), DefaultDiskReserve(space->total_bytes)) / 2) {
    outgoing_.GiveUpAll();
  }
}

}  // namespace terrane::replication
