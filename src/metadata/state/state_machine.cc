#include "metadata/state/state_machine.h"

#include "common/base/directories.h"
#include "common/base/status.h"
#include "migration/stages.h"

namespace terrane::metadata {
namespace {

// Converts a deadline for condition_variable_any, which needs a clock of the standard library. Our own clock also runs
// while the machine is suspended.
std::chrono::steady_clock::time_point SteadyDeadline(MonotonicTime deadline) {
  const auto left = deadline - Clock::System()->Now();
  return std::chrono::steady_clock::now() + std::chrono::duration_cast<std::chrono::steady_clock::duration>(left);
}

// Returns NeedsNewerProgram for a command that programs of this `feature_level` do not know.
absl::StatusOr<v1::MetadataCommand> Parse(const replication::CommittedEntry& entry, uint32_t feature_level) {
  v1::MetadataCommand command;
  if (!command.ParseFromArray(entry.data.data(), static_cast<int>(entry.data.size()))) {
    return DataLoss("entry ", entry.position.value(), " of the metadata log is not a command");
  }
  // Wait here instead of refusing the command. Nodes of the newer version carry it out, so the states would differ from
  // then on.
  if (command.command_case() == v1::MetadataCommand::COMMAND_NOT_SET ||
      (command.has_advance_migration() && !migration::IsKnownStage(command.advance_migration().to()))) {
    return replication::NeedsNewerProgram(
        StrCat("entry ", entry.position.value(),
               " of the metadata log has a command that this version does not know; start a newer version"));
  }
  const uint32_t level = std::max(command.raise_level().level(), command.rebuild().feature_level());
  if (level > feature_level) {
    return replication::NeedsNewerProgram(StrCat("the cluster was raised to feature level ", level,
                                                 ", and this program knows ", feature_level,
                                                 "; start a newer version"));
  }
  return command;
}

}  // namespace

absl::StatusOr<std::unique_ptr<MetadataStateMachine>> MetadataStateMachine::Open(std::filesystem::path directory,
                                                                                 uint32_t feature_level) {
  TERRANE_RETURN_IF_ERROR(MakeDirectories(directory));
  std::unique_ptr<MetadataStateMachine> machine(new MetadataStateMachine(directory, feature_level));
  auto snapshot = machine->ReadSnapshot(directory);
  if (absl::IsNotFound(snapshot.status())) return machine;
  if (!snapshot.ok()) return snapshot.status();
  TERRANE_ASSIGN_OR_RETURN(machine->state_, State::FromProto(snapshot->state));
  machine->applied_ = snapshot->applied;
  machine->epoch_ = machine->state_.epoch();
  machine->recent_commands_.Forget();
  return machine;
}

absl::StatusOr<Snapshot> MetadataStateMachine::ReadSnapshot(const std::filesystem::path& directory) const {
  TERRANE_ASSIGN_OR_RETURN(Snapshot snapshot, ReadSnapshotFile(directory / kSnapshotFileName));
  if (const uint32_t level = LevelFrom(snapshot.state.feature_level()); level > feature_level_) {
    return FailedPrecondition("the metadata in ", directory.native(), " has feature level ", level,
                              ", and this program knows ", feature_level_, ": start a newer version");
  }
  return snapshot;
}

uint32_t MetadataStateMachine::FeatureLevel() {
  return Read([](const State& state) { return state.feature_level(); });
}

bool MetadataStateMachine::WaitUntil(MonotonicTime deadline, const std::function<bool(const State&)>& fn) const {
  std::shared_lock lock(mutex_);
  bool held = false;
  changed_.wait_until(lock, SteadyDeadline(deadline), [&] { return (held = fn(state_)) || interrupted_; });
  return held;
}

void MetadataStateMachine::Interrupt() {
  recent_commands_.Stop();
  std::unique_lock lock(mutex_);
  interrupted_ = true;
  changed_.notify_all();
}

std::unique_ptr<WatchHub::Subscription> MetadataStateMachine::Subscribe(Revision from, std::function<void()> wake) {
  std::shared_lock lock(mutex_);
  auto snapshot = [this] {
    auto routes = std::make_shared<v1::WatchEvent>(state_.Routes());
    routes->set_cluster(state_.cluster());
    if (decorate_) decorate_(routes.get());
    return routes;
  };
  // Deltas do not contain the shards' leaders, so a subscriber that resumes gets all known leaders in one event. Shards
  // without a known leader are left out.
  auto leaders = [this]() -> SharedEvent {
    v1::WatchEvent known;
    for (const auto& [name, shard] : state_.shards()) *known.add_shards() = shard;
    if (decorate_) decorate_(&known);
    auto event = std::make_shared<v1::WatchEvent>();
    event->set_revision(state_.revision().value());
    for (v1::Shard& shard : *known.mutable_shards()) {
      if (!shard.leader_endpoint().empty()) *event->add_shards() = std::move(shard);
    }
    return event->shards().empty() ? nullptr : event;
  };
  return hub_.Subscribe(from, state_.revision(), snapshot, std::move(wake), leaders);
}

void MetadataStateMachine::PublishVolatile(v1::WatchEvent event) {
  // The exclusive lock keeps these events in order, among themselves and with the deltas. So the last event names the
  // newest leader, and each event has the right revision.
  std::unique_lock lock(mutex_);
  event.set_revision(state_.revision().value());
  event.set_cluster(state_.cluster());
  if (decorate_) decorate_(&event);
  hub_.PublishVolatile(std::make_shared<const v1::WatchEvent>(std::move(event)));
}

v1::WatchEvent MetadataStateMachine::Routes() const {
  v1::WatchEvent routes = Read([](const State& state) {
    v1::WatchEvent event = state.Routes();
    event.set_cluster(state.cluster());
    return event;
  });
  if (decorate_) decorate_(&routes);
  return routes;
}

absl::Status MetadataStateMachine::Apply(std::span<const replication::CommittedEntry> batch,
                                         std::span<replication::ApplyResult> results) {
  std::vector<Applied> all;
  absl::Status status;
  {
    std::unique_lock lock(mutex_);
    for (size_t i = 0; i < batch.size(); ++i) {
      if (batch[i].internal) {
        applied_ = batch[i].position;
        continue;
      }
      const absl::StatusOr<v1::MetadataCommand> command = Parse(batch[i], feature_level_);
      if (!command.ok()) {
        status = command.status();
        break;
      }
      applied_ = batch[i].position;
      Applied applied = state_.Apply(*command);
      recent_commands_.Note(state_, applied, command->hybrid_time());
      results[i].value = applied.result;
      if (applied.rebuilt) {
        epoch_ = state_.epoch();
        hub_.Reset();
        recent_commands_.Forget();
      }
      if (applied.HasRoutes()) {
        v1::WatchEvent event = applied.delta;
        if (decorate_) decorate_(&event);
        hub_.Publish(std::make_shared<const v1::WatchEvent>(std::move(event)));
      }
      all.push_back(std::move(applied));
    }
    changed_.notify_all();
  }
  recent_commands_.Publish();
  if (listener_ != nullptr && !all.empty()) listener_->OnApplied(all);
  return status;
}

absl::StatusOr<Position> MetadataStateMachine::MakeDurable() {
  TERRANE_RETURN_IF_ERROR(TakeCheckpoint(directory_));
  return applied_;
}

absl::Status MetadataStateMachine::TakeCheckpoint(const std::filesystem::path& directory) {
  Snapshot snapshot;
  snapshot.applied = applied_;
  snapshot.state = Read([](const State& state) { return state.ToProto(); });
  return WriteSnapshotFile(directory / kSnapshotFileName, snapshot);
}

absl::Status MetadataStateMachine::InstallCheckpoint(const std::filesystem::path& directory) {
  TERRANE_ASSIGN_OR_RETURN(const Snapshot snapshot, ReadSnapshot(directory));
  TERRANE_ASSIGN_OR_RETURN(State state, State::FromProto(snapshot.state));
  TERRANE_RETURN_IF_ERROR(WriteSnapshotFile(directory_ / kSnapshotFileName, snapshot));
  std::unique_lock lock(mutex_);
  state_ = std::move(state);
  epoch_ = state_.epoch();
  applied_ = snapshot.applied;
  hub_.Reset();
  recent_commands_.Forget();
  changed_.notify_all();
  lock.unlock();
  recent_commands_.Publish();
  return absl::OkStatus();
}

void MetadataStateMachine::OnLeaderStart(Term term) {
  if (listener_ != nullptr) listener_->OnLeaderStart(term);
}
void MetadataStateMachine::OnLeaderStop(Term term) {
  if (listener_ != nullptr) listener_->OnLeaderStop(term);
}

}  // namespace terrane::metadata
