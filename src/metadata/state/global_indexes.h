// Which unique indexes of a collection are global (docs/internals/global-indexes.md). Pure.
#pragma once

#include <string>
#include <vector>

#include "common/limits/entries_name.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// Whether documents with equal values in the index have equal shard keys. `shard_key` is BSON.
bool ContainsShardKey(const v1::Index& index, const std::string& shard_key);

// For the entries of the collection's global indexes, because they name shard keys and ids. Each of its zones gets an equal part of
// the hashes. None if some of its keys lie in no zone, and so on any shard.
std::vector<v1::Zone> ZonesOfEntries(const v1::Collection& collection);

// Makes the indexes global that need it under the present or the coming shard key, and the others local. Returns whether
// that has changed one.
bool FitGlobalIndexes(v1::Collection* collection, bool has_one_chunk);

inline bool LacksEntries(const v1::Index& index) {
  return index.has_global() && index.global().stage() != v1::GlobalIndex::READY;
}
// Null: all are ready.
const v1::Index* UnreadyGlobalIndex(const v1::Collection& collection);
// Whether an index stays unique only because the collection has a single chunk.
bool WaitsForGlobalIndexes(const v1::Collection& collection);

}  // namespace terrane::metadata
