// An upsert whose search takes several pages must not miss what was written behind it meanwhile. Otherwise two equal
// upserts would both insert.
#pragma once

#include <optional>

#include "absl/status/statusor.h"
#include "shard/read/shard_search.h"

namespace terrane::shard {

// A document of the range that was written after this position, and matches in the range's view. kOutOfRange: the oplog
// does not reach back so far.
absl::StatusOr<std::optional<terrane::v1::DocumentId>> MatchWrittenAfter(const Core& core, const CallState& call,
                                                                         const SearchedRange& range,
                                                                         const document::Filter& filter,
                                                                         Position position);

}  // namespace terrane::shard
