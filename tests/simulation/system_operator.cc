#include "simulation/system_operator.h"

#include <algorithm>

#include "metadata/catalog/collection_steps.h"
#include "simulation/system.h"

namespace terrane::simulation {

OperatorTask::OperatorTask(SimulatedSystem* system)
    : BlockingTask(system->bystander.get()), system_(*system), world_(system->world) {}

v1::CommandResult OperatorTask::Command(const v1::MetadataCommand& command) {
  return AwaitAnswer<v1::CommandResult>([&](auto done) { system_.AskMetadata(command, done); }, 1h)
      .value_or(v1::CommandResult());
}

absl::StatusOr<migration::StepAnswer> OperatorTask::SendStep(const std::string& shard,
                                                             const migration::StepRequest& step) {
  const auto send = [&](auto done) {
    auto* const leader = static_cast<ShardReplica*>(system_.LeaderOf(*system_.FindGroup(shard)));
    if (leader == nullptr) return done(Unavailable("no leader"));
    world_.Call<migration::StepAnswer>(
        &process(), leader, "step", 500ms, [leader, step](auto reply) { leader->HandleStep(step, std::move(reply)); },
        done);
  };
  return AwaitAnswer<migration::StepAnswer>(send, 1s);
}

metadata::State::CollectionEntry OperatorTask::AwaitEntry(const v1::Collection& record) {
  do {
    const MetaNode* const leader = system_.MetaLeader();
    const auto* const entry = leader != nullptr ? leader->state().FindCollection(CollectionId(record.id())) : nullptr;
    if (entry != nullptr && entry->record.schema_revision() >= record.schema_revision()) return *entry;
  } while (Rest(20ms));
  return {};
}

void OperatorTask::CreateChunks(const metadata::State::CollectionEntry& entry) {
  for (const auto& [min, chunk] : entry.chunks) {
    while (!SendStep(chunk.shard(), metadata::CreateStep(entry.record, chunk)).ok() && Rest(20ms)) {
    }
  }
  v1::MetadataCommand command;
  command.mutable_collection_ready()->set_collection_id(entry.record.id());
  Command(command);
}

void OperatorTask::AwaitLastLevelOnShards() {
  const auto knows_level = [](const auto& replica) { return replica->KnowsLastLevel(); };
  while (std::ranges::count_if(system_.shard_replicas, knows_level) < std::ssize(system_.shard_groups) && Rest(50ms)) {
  }
}

bool OperatorTask::Rest(Time most) {
  Await([] { return false; }, world_.Between(1ms, most));
  return !stopping();
}

}  // namespace terrane::simulation
