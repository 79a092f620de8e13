// The names of regions, and the lists of them that settings have.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace terrane {

// kInvalidArgument says what is expected, here and below.
absl::Status CheckRegionName(std::string_view name);
// "eu,us". Empty text gives none.
absl::StatusOr<std::vector<std::string>> ParseRegions(std::string_view text);
// "ap=2,us=1". A name alone counts as 1.
absl::StatusOr<std::map<std::string, int>> ParseRegionCounts(std::string_view text);

}  // namespace terrane
