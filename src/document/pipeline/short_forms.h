// Internal: stages that are short for other ones: $count, $sortByCount, $sample, $bucket and $fill. Shards see only the
// long form, so those of older versions can run their part too.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/pipeline/options.h"
#include "document/value.h"

namespace terrane::query {

struct WrittenStage {
  std::string_view name;
  document::Value operand;
  std::function<absl::Status(document::Collation)> check_collation{};  // as in Step
};

// Any other stage is its own long form. kInvalidArgument says what the stage needs.
absl::StatusOr<std::vector<WrittenStage>> LongForm(std::string_view name, document::ValueView operand);

// For $bucket and $bucketAuto: the operand of a $group with this `_id` and the option `output`.
absl::StatusOr<document::Value> GroupOfBuckets(document::ValueView id, Options* options);

// geo_near.cc
absl::StatusOr<std::vector<WrittenStage>> LongGeoNear(document::ValueView operand);

}  // namespace terrane::query
