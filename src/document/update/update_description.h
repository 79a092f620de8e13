// Describes how a document has changed, as the events of MongoDB's change streams do. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace terrane::document {

// Returns {updatedFields: {"a.b": 1}, removedFields: ["c"], truncatedArrays: [{field: "d", newSize: 2}]}. Applying it to
// `before` gives the bytes of `after`. An object or array is named as a whole if that is shorter, or if paths cannot say
// what has changed in it.
//
// nullopt: the same holds for the whole document. So the result is never much larger than `after`.
std::optional<std::string> DescribeUpdate(std::string_view before, std::string_view after);

}  // namespace terrane::document
