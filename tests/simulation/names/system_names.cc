#include "simulation/names/system_names.h"

#include <set>
#include <utility>

#include "common/limits/feature_level.h"
#include "metadata/catalog/collection_steps.h"
#include "simulation/system.h"
#include "simulation/system_documents.h"

namespace terrane::simulation {

NamesWorkload::NamesWorkload(SimulatedSystem* system)
    : OperatorTask(system), ledger_(&world_), clients_(system, &ledger_) {}

void NamesWorkload::Body() {
  v1::MetadataCommand raise;
  raise.mutable_raise_level()->set_level(kFeatureLevel);
  Command(raise);
  system_.collection = CreateCollection("db.x", /*is_sharded=*/true);
  const uint32_t other = CreateCollection("db.y", /*is_sharded=*/false);
  AwaitLastLevelOnShards();
  system_.ready = true;
  clients_.Start();
  if (system_.options.moves) system_.OperatorActs();
  const Time longest_rest = world_.Chance(500) ? 200ms : 800ms;
  while (Rest(longest_rest) && !system_.winding_up) Rename(world_.Chance(600) ? system_.collection : other);
  while (!(system_.stopping && clients_.IsIdle()) && Rest(200ms)) {
  }
}

uint32_t NamesWorkload::CreateCollection(const std::string& name, bool is_sharded) {
  v1::MetadataCommand command;
  if (is_sharded) {
    v1::MetadataCommand::CreateCollection& create = *command.mutable_create_collection();
    create.set_name(name);
    create.set_shard_key(ShardKeySpec());
    for (const char* point : {"e", "i"}) create.add_split_points(KeyOf(point));
    for (const auto& group : system_.shard_groups) create.add_shards(group->name);
  } else {
    command.mutable_create_unsharded()->set_name(name);
    command.mutable_create_unsharded()->set_shard(system_.shard_groups[0]->name);
  }
  const v1::Collection record = Command(command).collection();
  ledger_.Named(record.id(), name);
  CreateChunks(AwaitEntry(record));
  return record.id();
}

void NamesWorkload::Rename(uint32_t collection) {
  if (system_.faults && world_.Chance(500)) CutOffProxy();
  v1::MetadataCommand command;
  v1::MetadataCommand::RenameCollection& rename = *command.mutable_rename_collection();
  rename.set_name(ledger_.names().at(collection).back());
  rename.set_to(std::exchange(free_name_, rename.name()));
  ledger_.Named(collection, rename.to());
  const v1::CommandResult result = Command(command);
  if (result.code() != 0) return world_.Fail(StrCat("a rename is refused: ", result.ShortDebugString()));
  // The leader of the metadata service may fail before it has told a shard.
  if (system_.faults && world_.Chance(200)) Rest(300ms);
  TellShards(result.collection());
  ledger_.RenameIsDone(collection);
}

// It still reaches the shards.
void NamesWorkload::CutOffProxy() {
  const auto cut = [&system = system_, proxy = system_.AnyProxy()](bool is_cut) {
    for (const auto& node : system.meta_nodes) {
      system.world.Cut(*proxy, *node, is_cut);
      system.world.Cut(*node, *proxy, is_cut);
    }
  };
  world_.Probe("proxy cut off from the metadata service");
  cut(true);
  world_.After(world_.Between(50ms, 2500ms), [cut] { cut(false); });
}

void NamesWorkload::TellShards(const v1::Collection& record) {
  std::set<uint32_t> told;
  for (bool has_told_all = false; !has_told_all && Rest(5ms);) {
    has_told_all = true;
    const metadata::State::CollectionEntry entry = AwaitEntry(record);
    for (const auto& [min, chunk] : entry.chunks) {
      if (told.contains(chunk.copy_id())) continue;
      if (SendStep(chunk.shard(), metadata::IndexesStep(entry.record, chunk.copy_id())).ok()) {
        told.insert(chunk.copy_id());
      } else {
        has_told_all = false;
      }
    }
  }
}

}  // namespace terrane::simulation
