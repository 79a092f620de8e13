// Indexes as drivers describe them: {key, name, unique, ...}.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mongo/command.h"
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

}  // namespace terrane::mongo
