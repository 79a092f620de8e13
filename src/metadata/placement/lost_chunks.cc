#include "metadata/placement/lost_chunks.h"

#include <set>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "metadata/catalog/collection_steps.h"
#include "metadata/node.h"
#include "metadata/range_text.h"
#include "metadata/waiting.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForAnHeir(5);

absl::StatusOr<migration::StepAnswer> TellHeir(Node& node, const std::string& heir,
                                               const migration::StepRequest& step) {
  const Waiting<absl::StatusOr<migration::StepAnswer>> waiting;
  node.shards().Send(heir, step, kTimeForAnHeir,
                     [waiting](absl::StatusOr<migration::StepAnswer> answer) { waiting.Set(std::move(answer)); });
  return waiting.Wait(node.clock()->Now() + kTimeForAnHeir).value_or(Unavailable("shard ", heir, " does not answer"));
}

// OK also if the chunk must wait for its move or its indexes.
absl::Status ReplaceOne(Node& node, const v1::LostChunk& lost) {
  v1::Collection collection;
  v1::Chunk chunk;
  node.Read([&](const State& state) {
    if (!state.lost_chunks().contains(lost.id())) return;
    collection = state.FindCollection(CollectionId(lost.collection_id()))->record;
    chunk = *state.FindChunk(CollectionId(lost.collection_id()), lost.min());
  });
  // The heir may still have an import of the same keys.
  if (collection.id() == 0 || chunk.migration_id() != 0) return absl::OkStatus();
  v1::CreateChunkStep create;
  create.mutable_entry()->set_collection_id(collection.id());
  create.mutable_entry()->set_epoch(collection.epoch());
  *create.mutable_entry()->mutable_range() = chunk.range();
  create.mutable_entry()->set_copy_id(lost.copy_id());
  create.mutable_entry()->set_token(chunk.token() + 1);
  create.mutable_entry()->set_collection(collection.name());
  create.mutable_entry()->set_shard_key(collection.shard_key());
  create.mutable_entry()->set_lost(lost.id());
  TERRANE_RETURN_IF_ERROR(TellHeir(node, lost.heir(), create).status());
  const bool is_dropped = node.Read([&](const State& state) {
    const auto* const entry = state.FindCollection(CollectionId(lost.collection_id()));
    return entry == nullptr || entry->record.state() == v1::Collection::DROPPING;
  });
  if (is_dropped) {
    // The drop may have reached the heir before the chunk.
    v1::DropCopyStep drop;
    drop.mutable_entry()->set_collection_id(collection.id());
    drop.mutable_entry()->set_copy_id(lost.copy_id());
    *drop.mutable_entry()->mutable_range() = chunk.range();
    return TellHeir(node, lost.heir(), drop).status();
  }
  if (HasSchemaForShards(collection)) {
    const v1::SetIndexesStep indexes = IndexesStep(collection, lost.copy_id());
    TERRANE_ASSIGN_OR_RETURN(const migration::StepAnswer built, TellHeir(node, lost.heir(), indexes));
    if (!std::get<v1::IndexesStatus>(built).settled()) return absl::OkStatus();
  }
  v1::MetadataCommand command;
  command.set_note(StrCat(collection.name(), " ", RangeText(collection, chunk.range()), " was lost with ",
                          chunk.shard(), ", and begins again without documents on ", lost.heir()));
  command.mutable_replace_lost_chunk()->set_id(lost.id());
  command.mutable_replace_lost_chunk()->set_schema_revision(collection.schema_revision());
  return node.Commit(std::move(command), node.clock()->Now() + kTimeForAnHeir).status();
}

}  // namespace

bool ReplaceLostChunks(Node& node) {
  const auto all = node.Read([](const State& state) { return state.lost_chunks(); });
  std::set<std::string> failed;
  for (const auto& [id, lost] : all) {
    if (failed.contains(lost.heir())) continue;
    const absl::Status status = ReplaceOne(node, lost);
    if (status.ok()) continue;
    LogWarn("balancer", "cannot replace a lost chunk; trying again", {{"heir", lost.heir()}, {"status", status}});
    failed.insert(lost.heir());
  }
  return !all.empty();
}

}  // namespace terrane::metadata
