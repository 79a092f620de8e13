// Distinct as an aggregation.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::proxy {

// The pipeline that finds the different values of a field, as {v: VALUE}, in order. kInvalidArgument: the field's name is
// wrong.
absl::StatusOr<std::string> DistinctPipeline(std::string_view field, std::string_view filter);

}  // namespace terrane::proxy
