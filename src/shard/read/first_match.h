// The first match of a filter in an order: the document that a write changes.
#pragma once

#include "absl/status/status.h"
#include "shard/read/shard_search.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Searches one page in the order of the query's sort, or of the keys. Among ties it takes the least key, or for a driver
// what an index has first; with SearchOptions::in_index_order also without a sort. `page` may come with the first match of earlier pages. A range is reported as done if nothing
// that is left of it can come before the match.
absl::Status FindFirstMatch(const Core& core, const CallState& call, SearchRequest request,
                            terrane::v1::ShardFindFirstResponse* page);

// Reports all ranges as done that this shard serves.
void ReportAllDone(const SearchedRanges& ranges, terrane::v1::ShardFindFirstResponse* page);

}  // namespace terrane::shard
