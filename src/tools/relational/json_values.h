// The content of JSON columns. Unlike in extended JSON, {"$date": 1} is an object like any other. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::relational {

// Whole numbers become int32, int64, or decimal128 if they have up to 34 digits. All other numbers become double.
absl::StatusOr<document::Value> ValueOfJson(std::string_view json);
// kInvalidArgument names a type that JSON does not have.
absl::StatusOr<std::string> JsonOfValue(document::ValueView value);
// Like document::Equal, but the order of names does not count. MySQL sorts them.
bool EqualAsJson(document::ValueView a, document::ValueView b);

// The shortest text that gives the same number again.
std::string TextOfDouble(double number);

// An expression of SQL for a value with doubles, because the JSON parser of MySQL 8 gets their last digits wrong. Empty: the
// value has none.
std::string ExactJsonExpression(document::ValueView value);

}  // namespace terrane::relational
