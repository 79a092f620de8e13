// Cuts filters that name many documents by their keys, such as {_id: {$in: [..100,000 ids..]}}, into parts. A shard
// then gets only the keys in the range that it is asked for.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "document/filter.h"
#include "document/shard_key.h"

namespace terrane::document {

// Equivalent to the whole filter for documents whose encoded shard keys are at or after `from` and before the next
// part.
struct FilterPart {
  std::string from;
  std::string filter;  // BSON
};

// Cuts one list of values ($in) of the filter into lists of about `values` values. It is the longest list on the first
// shard key field for which the filter does not name a single value. The parts are in key order and cover all keys.
// Together they are at most twice as long as the filter. Returns nothing if there is no such list, or if it is short.
// `bson` is the source of `filter`.
std::vector<FilterPart> CutFilter(const ShardKeyPattern& pattern, const Filter& filter, std::string_view bson,
                                  size_t values);

}  // namespace terrane::document
