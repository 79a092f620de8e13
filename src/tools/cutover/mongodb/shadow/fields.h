// For looking at the commands that MongoDB has recorded. Pure.
#pragma once

#include <algorithm>
#include <initializer_list>
#include <string_view>

#include "document/value.h"

namespace terrane::cutover::mongodb {

inline bool IsAmong(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::ranges::count(names, name) > 0;
}

// Its name is empty if the document has no field.
inline document::Field FirstOf(std::string_view bson) {
  const auto first = document::Fields(bson).begin();
  return first == std::default_sentinel ? document::Field() : *first;
}

}  // namespace terrane::cutover::mongodb
