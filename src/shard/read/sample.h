// $sample at the beginning of a pipeline, without a scan.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/read_view.h"

namespace terrane::shard {

// What the long form of $sample (query/short_forms.cc) would give for the range: `size` documents {r, d} in the order of r.
// The r are the least of one uniform number for each document, so the samples of ranges merge with the right weights.
// nullopt: scan the range instead. kAborted: it needs a view that may block.
absl::StatusOr<std::optional<std::vector<std::string>>> SampleOf(const storage::ReadView& view, CopyId copy,
                                                                 const KeyRange& range, int64_t size, uint64_t seed);

}  // namespace terrane::shard
