// Counts the matches in a page of a search.
#pragma once

#include "shard/read/shard_search.h"

namespace terrane::shard {

// `plans` gets how; it can be null.
absl::StatusOr<int64_t> CountPage(const Core& core, const CallState& call, SearchRequest wanted,
                                  RangesProgress* progress, terrane::v1::ShardPlans* plans,
                                  terrane::v1::SearchWork* work);

}  // namespace terrane::shard
