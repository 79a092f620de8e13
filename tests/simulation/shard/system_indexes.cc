// Operators of the simulated system create and drop indexes. As the backend of indexes does, they then tell the shards,
// and the metadata service when all are ready.
#include <set>
#include <utility>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/index/index_key.h"
#include "simulation/system.h"

namespace terrane::simulation {
namespace {

v1::Index MakeIndex(const std::string& field) {
  v1::Index index;
  index.set_name(field);
  document::Builder key;
  // A unique index has to begin with the shard key.
  if (field == "unique") key.Append("_id", 1).Append("version", -1);
  if (field != "unique") key.Append(field, 1);
  index.set_key(key.Finish());
  index.set_unique(field == "unique");
  index.set_format(document::kIndexFormat);
  return index;
}

}  // namespace

void SimulatedSystem::ChangeIndexes(std::function<void()> then) {
  const char* const names[] = {"version", "values", "balance", "unique"};
  const std::string name = names[world.random().Below(std::size(names))];
  const v1::Collection& record = MetaLeader()->state().FindCollection(CollectionId(collection))->record;
  bool exists = false;
  for (const v1::Index& index : record.indexes()) exists |= index.name() == name;
  v1::MetadataCommand command;
  if (exists) {
    command.mutable_drop_index()->set_collection(kCollection);
    command.mutable_drop_index()->set_name(name);
  } else {
    command.mutable_create_index()->set_collection(kCollection);
    *command.mutable_create_index()->mutable_index() = MakeIndex(name);
  }
  world.Probe(exists ? "index dropped" : "index created");
  AskMetadata(std::move(command), [then = std::move(then)](const v1::CommandResult&) { then(); });
}

bool SimulatedSystem::IndexesSettled() {
  MetaNode* leader = MetaLeader();
  if (leader == nullptr) return false;
  return settled_indexes == leader->state().FindCollection(CollectionId(collection))->record.schema_revision();
}

void SimulatedSystem::AdvanceIndexes() {
  auto later = [this] { bystander->After(world.Between(20ms, 80ms), [this] { AdvanceIndexes(); }); };
  MetaNode* leader = MetaLeader();
  if (leader == nullptr || IndexesSettled()) return later();
  const auto entry = *leader->state().FindCollection(CollectionId(collection));
  std::set<std::pair<std::string, uint32_t>> copies;
  for (const auto& [min, chunk] : entry.chunks) copies.emplace(chunk.shard(), chunk.copy_id());
  struct Round {
    size_t open = 0;
    bool settled = true;
  };
  auto round = std::make_shared<Round>();
  round->open = copies.size();
  for (const auto& [shard, copy] : copies) {
    v1::SetIndexesStep step;
    step.mutable_entry()->set_collection_id(collection);
    step.mutable_entry()->set_copy_id(copy);
    step.mutable_entry()->set_schema_revision(entry.record.schema_revision());
    *step.mutable_entry()->mutable_indexes() = entry.record.indexes();
    auto* replica = static_cast<ShardReplica*>(LeaderOf(*FindGroup(shard)));
    auto answered = [this, round, later, entry, copies](const absl::StatusOr<migration::StepAnswer>& answer) {
      round->settled &= answer.ok() && std::get<v1::IndexesStatus>(*answer).settled();
      if (--round->open > 0) return;
      if (!round->settled) return later();
      EndIndexBuilds(entry.record, copies, later);
    };
    if (replica == nullptr) {
      bystander->After(1ms, [answered] { answered(absl::UnavailableError("no leader")); });
      continue;
    }
    world.Call<migration::StepAnswer>(
        bystander.get(), replica, "set indexes", 1s,
        [replica, step](auto reply) { replica->HandleStep(step, std::move(reply)); }, std::move(answered));
  }
}

void SimulatedSystem::EndIndexBuilds(const v1::Collection& record,
                                     const std::set<std::pair<std::string, uint32_t>>& copies,
                                     const std::function<void()>& then) {
  for (const v1::Index& index : record.indexes()) {
    if (index.state() != v1::Index::BUILDING) continue;
    v1::MetadataCommand command;
    auto* end = command.mutable_end_index_build();
    end->set_collection_id(collection);
    end->set_index_id(index.id());
    for (const auto& [shard, copy] : copies) end->add_copies(copy);
    return AskMetadata(std::move(command), [this, then](const v1::CommandResult& result) {
      world.Probe(result.code() == 0 ? "index ready" : "index not ready, because a chunk has moved");
      then();
    });
  }
  settled_indexes = record.schema_revision();
  then();
}

}  // namespace terrane::simulation
