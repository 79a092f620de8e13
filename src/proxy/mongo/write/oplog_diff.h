// Applies the `diff` of an update in MongoDB's oplog. Pure.
//
//   of an object: {d: {name: false}, u: {name: value}, i: {name: value}, s<name>: diff}
//   of an array:  {a: true, l: length, u<index>: value, s<index>: diff}
//
// A dump may be newer than the entry. So a diff for a value of another type is no error; a later entry replaces that value.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::mongo {

absl::StatusOr<std::string> ApplyDiff(std::string_view document, std::string_view diff);

}  // namespace terrane::mongo
