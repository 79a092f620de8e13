// Internal: dotted paths in the options of stages, such as "ship.city".
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "document/value.h"

namespace terrane::query {

// A path is not empty, has no empty components, and none begins with $ except the fields of a DBRef. `what` names it in the error.
absl::Status CheckPath(std::string_view what, std::string_view path);

// Whether one path lies in the other, or both are the same.
bool PathsOverlap(std::string_view a, std::string_view b);

// Whether a component could be the index of an array.
bool HasNumericComponent(std::string_view path);

// A copy of the document that has `value` at `path`, or nothing there if it is nullopt. What is missing on the way
// becomes an object, and so does what is none.
std::string WithField(std::string_view bson, std::string_view path, const std::optional<document::ValueView>& value);
// Appends the same to `out`.
void AppendWithField(std::string_view bson, std::string_view path, const std::optional<document::ValueView>& value,
                     std::string* out);

// Whether the value at the path is an array, or one is on the way.
bool MeetsArray(std::string_view bson, std::string_view path);

// The values at the path. In an array on the way, a number names an element, and anything else applies to each object.
std::vector<document::ValueView> ValuesAt(std::string_view bson, std::string_view path);

// kInvalidArgument: a stage has made a document with more levels than the stages after it can take.
absl::Status CheckLevels(std::string_view bson);

}  // namespace terrane::query
