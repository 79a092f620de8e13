// The stages of global indexes, and their hidden collections. catalog/global_index_loop.h proposes them.
#include <algorithm>

#include "cluster/routing/global_entry.h"
#include "common/base/hybrid_clock.h"
#include "document/builder.h"
#include "document/index/index_key.h"
#include "document/shard_key.h"
#include "metadata/state/global_indexes.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {

void Transition::TellSchema(v1::Collection* collection) {
  collection->set_schema_revision(Change());
  out_.collections.push_back(collection->id());
  if (collection->state() == v1::Collection::READY) *out_.delta.add_collections() = *collection;
}

void Transition::FitIndexes() {
  if (state_.feature_level() < kVersion02Level || !changed()) return;
  for (const uint32_t id : std::vector(out_.collections)) {
    const auto entry = state_.collections_.find(id);
    if (entry == state_.collections_.end() || entry->second.record.state() == v1::Collection::DROPPING) continue;
    v1::Collection& record = entry->second.record;
    if (!std::ranges::contains(record.indexes(), v1::Index::BUILDING, &v1::Index::state)) record.clear_paused_builds();
    if (!FitGlobalIndexes(&record, entry->second.chunks.size() == 1)) continue;
    TellSchema(&record);
    if (out_.result.collection().id() == id) *out_.result.mutable_collection() = record;
  }
}

uint32_t Transition::AddEntries(uint32_t collection, const Strings& shards) {
  const document::ShardKeyPattern hashed;
  const std::vector<std::string> points = hashed.InitialSplitPoints(shards.size());
  v1::Collection& entries = AddCollection(NameOfEntries(state_.next_collection_id_), hashed.spec(), shards,
                                          Strings(points.begin(), points.end()))
                                .record;
  entries.set_entries_of(collection);
  v1::Index expiry;
  expiry.set_name("leftover");
  expiry.set_key(document::Builder().Append(routing::kLeftoverSinceField, 1).Finish());
  expiry.set_format(document::kIndexFormat);
  expiry.set_sparse(true);
  expiry.set_expire_after_seconds(std::chrono::seconds(routing::kEntriesRemember).count());
  AddIndex(expiry, &entries);
  return entries.id();
}

void Transition::RefillEntries(uint32_t entries) {
  for (const State::CollectionEntry* const entry : state_.CollectionsOfGlobalIndexes()) {
    v1::Collection& record = state_.collections_[entry->record.id()].record;
    for (v1::Index& index : *record.mutable_indexes()) {
      if (index.global().entries() != entries) continue;
      v1::GlobalIndex& global = *index.mutable_global();
      global.set_stage(std::min(global.stage(), v1::GlobalIndex::FILLING));
      global.set_losses(global.losses() + 1);
      global.clear_filled();
      TellSchema(&record);
    }
  }
}

absl::Status Transition::Apply(const v1::MetadataCommand::AdvanceGlobalIndex& command) {
  const auto changed_meanwhile = [this] {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::STALE_ATTEMPT, "the index has changed meanwhile");
  };
  const auto entry = state_.collections_.find(command.collection_id());
  if (entry == state_.collections_.end() || entry->second.record.state() != v1::Collection::READY)
    return changed_meanwhile();
  v1::Collection& record = entry->second.record;
  const auto index = std::ranges::find(*record.mutable_indexes(), command.index_id(), &v1::Index::id);
  if (index == record.mutable_indexes()->end() || !index->has_global()) return changed_meanwhile();
  v1::GlobalIndex& global = *index->mutable_global();
  const v1::GlobalIndex& from = command.from();
  if (global.stage() != from.stage() || global.entries() != from.entries() || global.losses() != from.losses())
    return changed_meanwhile();
  const bool advances = command.to() != from.stage();
  if (command.to() == v1::GlobalIndex::CREATING) {
    TERRANE_RETURN_IF_ERROR(CheckChunks(command.shards(), {}));
    global.set_entries(AddEntries(record.id(), command.shards()));
  }
  const uint64_t revision = Change();
  global.set_stage(command.to());
  global.set_filled(command.filled());
  if (advances && command.to() == v1::GlobalIndex::ANNOUNCED) global.set_since(revision);
  if (command.to() == v1::GlobalIndex::READY) {
    if (advances) global.set_ready_ms(WallOfHybrid(hybrid_time_).count());
    global.set_swept_ms(now_ms_);
    global.set_next_sweep_ms(now_ms_ + command.sweep_in_ms());
  }
  if (advances && command.to() != v1::GlobalIndex::CREATING) TellSchema(&record);
  return absl::OkStatus();
}

}  // namespace terrane::metadata
