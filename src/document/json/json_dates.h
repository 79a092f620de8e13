// Internal: reads and writes the times of extended JSON.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::document {

// Reads an ISO 8601 time such as "2024-01-31T12:00:00.125Z" as milliseconds since the epoch. The offset may also be
// +01:00, +0100 or +01, the T a space, and the point a comma. Seconds may be missing. A day alone means its midnight in
// UTC. Fractions have up to 9 digits and are cut to milliseconds. Years have 4 digits, or a sign and 6 digits.
// kInvalidArgument says what is wrong with anything else. Times without a time zone are refused because they are
// ambiguous, and leap seconds because they have no number.
absl::StatusOr<int64_t> ParseIsoDate(std::string_view text);

// Writes the time in UTC. nullopt before 1970 and after 9999, where relaxed JSON writes a number.
std::optional<std::string> FormatIsoDate(int64_t ms);

}  // namespace terrane::document
