// Has the shards search an index with `prepare_unique` for equal values. They keep the progress in memory, so this side keeps
// nothing, and a new leader continues by asking again.
//
// Equal values lie in one chunk, because the index contains the shard key. An owner searches only when it refuses new
// duplicates, and a move commits only to a target that refuses them too. So a range that was without duplicates once stays
// so, wherever it moves, as long as the schema revision stays.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/key_range.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

class Node;

// Returns groups as in ConfigureCollectionResponse. nullopt: the search has not ended by `until`, or the collection no longer
// has this revision. Blocks.
std::optional<std::vector<std::string>> SearchDuplicates(Node& node, const v1::Collection& collection, uint32_t index,
                                                         const std::string& search_id, MonotonicTime until);

// The same for a global index. Each document gets the entries that it lacks, so without duplicates they are complete.
std::optional<std::vector<std::string>> SearchGlobalDuplicates(Node& node, const v1::Collection& collection,
                                                               const v1::Index& index, const std::string& search_id,
                                                               MonotonicTime until);

// Whether each key is in one of the ranges.
bool CoverAllKeys(std::vector<KeyRange> ranges);

}  // namespace terrane::metadata
