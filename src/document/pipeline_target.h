// The collection to which an aggregation pipeline writes. Rights, clients and the pipeline itself must agree on it, so all
// of them read it here. Pure and thread-safe. Values must be part of a validated document.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document {

struct PipelineTarget {
  std::string database;  // empty: that of the pipeline's collection
  std::string collection;
  std::string time_series;  // BSON: the option `timeseries` of $out; empty: none

  // database.collection, for a pipeline over the collection `source`.
  std::string FullName(std::string_view source) const;
};

// The last stage of the array, if it is $out or $merge.
std::optional<Field> WritingStage(std::string_view stages);

// `stage` is $out or $merge with its operand. kInvalidArgument says what is expected.
absl::StatusOr<PipelineTarget> TargetOf(const Field& stage);

}  // namespace terrane::document
