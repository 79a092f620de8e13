// $sample at the beginning of a pipeline, without a scan.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "shard/read/shard_search.h"

namespace terrane::shard {

// What the long form of $sample (document/pipeline/short_forms.cc) would give for the served ranges: `size` documents {r, d}. The r
// are the least of one uniform number for each document, so the samples of shards merge with the right weights.
// nullopt: scan the ranges instead.
absl::StatusOr<std::optional<std::vector<std::string>>> SampleOf(const SearchedRanges& ranges, int64_t size,
                                                                 uint64_t seed);

}  // namespace terrane::shard
