#include "metadata/state/losses.h"

#include <algorithm>

#include "common/limits/loss_text.h"
#include "migration/stages.h"

namespace terrane::metadata {

const v1::Chunk& ChunkOf(const State& state, const v1::LostChunk& lost) {
  return *state.FindChunk(CollectionId(lost.collection_id()), lost.min());
}

bool HasOldCopy(const State& state, const v1::Migration& move) {
  const State::CollectionEntry* const entry = state.FindCollection(CollectionId(move.collection_id()));
  if (move.reverses() != 0 || move.chunk_freed() || move.source() == move.target() || state.IsRemoved(move.source()) ||
      entry == nullptr || entry->record.state() != v1::Collection::READY)
    return false;
  if (move.way_back() == 0)
    return move.stage() == v1::Migration::COMMITTED || move.stage() == v1::Migration::REVERSIBLE;
  const v1::Migration* const back = state.FindMigration(move.way_back());
  return back != nullptr && migration::BeforeCommit(migration::StageOf(*back));
}

std::vector<uint64_t> MovesWithOldCopies(const State& state, const std::string& new_shard) {
  std::vector<uint64_t> ids;
  for (const auto& [id, move] : state.migrations()) {
    if (move.target() == new_shard && HasOldCopy(state, move)) ids.push_back(id);
  }
  return ids;
}

bool HasMissedForcedRollback(const State& state, const std::string& shard) {
  return std::ranges::any_of(state.migrations(), [&shard](const auto& entry) {
    const v1::Migration& back = entry.second;
    return back.forced() && back.stage() == v1::Migration::ABORTING && back.source() == shard;
  });
}

void AddToLoss(const v1::Collection& collection, v1::Loss* loss) {
  if (collection.entries_of() != 0) return;
  loss->set_chunks(loss->chunks() + 1);
  auto& names = *loss->mutable_collections();
  if (names.size() >= kCollectionsOfALoss || std::ranges::contains(names, collection.name())) return;
  names.Add(std::string(collection.name()));
  std::sort(names.begin(), names.end());
}

}  // namespace terrane::metadata
