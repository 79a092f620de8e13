// A reference to another document (DBRef) is an object with the fields $ref, $id and perhaps $db. Pure.
#pragma once

#include <cstddef>
#include <string_view>

namespace terrane::document {

inline bool IsFieldOfReference(std::string_view name) {
  return name == "$ref" || name == "$id" || name == "$db";
}

// Whether a path may not have this component, which begins at `start`.
inline bool IsReservedInPath(std::string_view component, size_t start) {
  return component.starts_with('$') && (start == 0 || !IsFieldOfReference(component));
}

}  // namespace terrane::document
