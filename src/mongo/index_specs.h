// Indexes as drivers describe them: {key, name, unique, ...}.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mongo/command.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::mongo {

// Drivers expect this index in every collection. They see it once, whether it is stored (id_index.h) or not.
v1::Index IdIndex();
bool IsIdIndex(const v1::Index& index);

// Whether two keys have the same fields and directions, whatever the types of their numbers.
bool SameKey(std::string_view a, std::string_view b);

absl::StatusOr<v1::Index> ReadSpec(std::string_view spec, bool ignore_unknown_options);
std::string SpecOf(const v1::Index& index);

// The indexes of command.collection in every state, beginning with IdIndex().
Task FetchIndexes(Command& command, std::vector<v1::Index>* indexes);

}  // namespace terrane::mongo
