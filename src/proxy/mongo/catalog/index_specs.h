// Indexes as drivers describe them: {key, name, unique, ...}.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/mongo/command.h"
#include "proxy/schema_bson.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::mongo {

using proxy::IdIndex;
using proxy::SpecOf;

// Whether drivers see it as the index on `_id` (id_index.h).
bool IsIdIndex(const v1::Index& index);

// Whether two keys have the same fields and directions, whatever the types of their numbers.
bool SameKey(std::string_view a, std::string_view b);

// Without a collation, it is to get that of the collection.
absl::StatusOr<v1::Index> ReadSpec(std::string_view spec, bool ignore_unknown_options);

// The indexes of command.collection in every state, beginning with IdIndex(), and without the one that a time series
// keeps for itself. `kind`: as in ListIndexesResponse.
Task FetchIndexes(Command& command, std::vector<v1::Index>* indexes, v1::CollectionOptions* kind = nullptr);
// The index on the shard key of command.collection, if drivers see it beside these (sharding/key_index.h).
std::optional<v1::Index> ListedKeyIndex(const Command& command, const std::vector<v1::Index>& stored);
// FetchIndexes, and that one.
Task FetchListedIndexes(Command& command, std::vector<v1::Index>* indexes, v1::CollectionOptions* kind = nullptr);

// Meanwhile the chunks of its collection cannot be split.
inline bool IsBecomingGlobal(const v1::Index& index) {
  return index.has_global() && index.global().stage() != v1::GlobalIndex::READY && index.state() != v1::Index::FAILED;
}

}  // namespace terrane::mongo
