// Updates as requests carry them, each in one BSON document:
//
//   {$set: {a: 1}}                                                   operators
//   {$set: {"a.$[x]": 1}, arrayFilters: [{x: {$gt: 2}}]}             operators with filters for $[x]
//   [{$set: {sum: {$add: ["$a", "$b"]}}}, {$unset: "a"}]             stages; a BSON array has the names 0, 1, ..
//
// A server that knows only the first form refuses the others, because names of operators begin with $.
// Pure, thread-safe, never blocks.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/update.h"

namespace terrane::document {

inline constexpr std::string_view kArrayFilters = "arrayFilters";

// kInvalidArgument as from Update::Parse and Update::ParsePipeline.
absl::StatusOr<Update> ParseUpdateRequest(std::string_view bson, Collation collation = {});
// The second form, in its two parts.
absl::StatusOr<Update> ParseOperators(std::string_view operators, std::string_view array_filters, Collation collation);

// The BSON of an update that is written as extended JSON.
absl::StatusOr<std::string> UpdateFromJson(std::string_view json);

}  // namespace terrane::document
