// Internal: binary data as text, in the formats of $convert.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document::expression {

inline constexpr uint8_t kUuidSubtype = 4;

// "auto" writes a UUID as such, and all else in base64.
bool IsBinaryFormat(std::string_view format);

// Errors say why the value does not fit the format.
absl::StatusOr<Value> TextOfBinary(ValueView binary, std::string_view format);
// `value` is a string, or binary data that gets the subtype.
absl::StatusOr<Value> BinaryOf(ValueView value, std::string_view format, uint8_t subtype);

}  // namespace terrane::document::expression
