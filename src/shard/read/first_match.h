// The first match of a filter in an order: the document that a write changes. Also the list for a write of all matches.
#pragma once

#include "absl/status/status.h"
#include "shard/read/shard_search.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Searches one page in the order of the query's sort, or of the keys. Among ties it takes the least key, or for a driver
// what an index has first. With SearchOptions::in_index_order and without a sort, it takes the order of the same read, which
// is `preferred` if that has parts and an index gives it.
//
// `page` may come with the first match of earlier pages. A range is reported as done if nothing that is left of it can come
// before the match.
absl::Status FindFirstMatch(const Core& core, const CallState& call, SearchRequest request,
                            const document::SortOrder& preferred, terrane::v1::ShardFindFirstResponse* page);

// Lists up to `most` matches in key order, with their places in that order of an index. If no index gives it, it lists none.
absl::Status ListMatches(const Core& core, const CallState& call, SearchRequest request,
                         const document::SortOrder& preferred, int64_t most, terrane::v1::ShardFindFirstResponse* page);

// Reports all ranges as done that this shard serves.
void ReportAllDone(const SearchedRanges& ranges, terrane::v1::ShardFindFirstResponse* page);

}  // namespace terrane::shard
