// What the state says about chunks whose owner is gone (docs/internals/disasters.md). Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "metadata/state/state.h"

namespace terrane::metadata {

// As the map has it.
const v1::Chunk& ChunkOf(const State& state, const v1::LostChunk& lost);

// Whether the move is committed, and its source has not been told to drop the copy.
bool HasOldCopy(const State& state, const v1::Migration& move);
// The ids of those that have brought their chunks to this shard.
std::vector<uint64_t> MovesWithOldCopies(const State& state, const std::string& new_shard);
// Whether the shard must first give up a chunk whose rollback was forced.
bool HasMissedForcedRollback(const State& state, const std::string& shard);

// Counts one chunk of the collection.
void AddToLoss(const v1::Collection& collection, v1::Loss* loss);

}  // namespace terrane::metadata
