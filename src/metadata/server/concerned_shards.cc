#include "metadata/server/concerned_shards.h"

#include <algorithm>
#include <utility>

#include "migration/stages.h"

namespace terrane::metadata {

void ConcernedShards::KeepIn(const State& state, v1::ChangeSourcesResponse* sources) {
  const MutexLock lock(mutex_);
  if (std::exchange(revision_, state.revision()) != state.revision()) by_collection_.clear();
  std::set<std::string_view> concerned;
  for (const v1::ChangeSourcesResponse::Name& name : sources->names()) {
    const std::set<std::string>& shards = Of(state, name.collection_id());
    concerned.insert(shards.begin(), shards.end());
  }
  for (const auto& [id, lost] : state.lost_chunks()) concerned.insert(lost.heir());
  auto& shards = *sources->mutable_shards();
  shards.erase(
      std::remove_if(shards.begin(), shards.end(), [&](const std::string& one) { return !concerned.contains(one); }),
      shards.end());
}

const std::set<std::string>& ConcernedShards::Of(const State& state, uint32_t collection) {
  const auto [known, is_new] = by_collection_.try_emplace(collection);
  std::set<std::string>& shards = known->second;
  const State::CollectionEntry* const entry = state.FindCollection(CollectionId(collection));
  if (!is_new || entry == nullptr) return shards;
  for (const auto& [min, chunk] : entry->chunks) shards.insert(chunk.shard());
  for (const auto& [id, move] : state.migrations()) {
    if (move.collection_id() == collection && !migration::IsEnded(migration::StageOf(move)))
      shards.insert({move.source(), move.target()});
  }
  return shards;
}

}  // namespace terrane::metadata
