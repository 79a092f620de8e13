// The options `min` and `max` of a find, as bounds of the hinted index. Pure.
#pragma once

#include "absl/status/status.h"
#include "storage/planner/query.h"
#include "terrane/v1/common.pb.h"

namespace terrane::shard {

// For a schema that has its usable indexes. kInvalidArgument with BAD_FILTER: the bounds do not fit the hint.
absl::Status SetSpan(const terrane::v1::SearchOptions& options, search::Schema* schema);

}  // namespace terrane::shard
