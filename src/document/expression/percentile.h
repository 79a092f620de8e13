// $median and $percentile, as expressions and groups compute them. Pure and thread-safe.
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document {

// Both return kInvalidArgument with what the operator needs.
absl::Status CheckPercentileMethod(ValueView method);
absl::StatusOr<std::vector<double>> ReadFractions(ValueView p);

// For each fraction, the least of the numbers that at least this fraction of them does not exceed; null if there are
// none. NaN does not count. Without `as_array` there must be one fraction.
Value Percentiles(std::vector<double> numbers, const std::vector<double>& fractions, bool as_array);

}  // namespace terrane::document
