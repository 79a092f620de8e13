// The entries of a global index lie in a hidden collection, which is called "unique-" and its id.
#pragma once

#include <string_view>

namespace terrane {

// The names of applications' collections have a dot.
inline bool IsNameOfEntries(std::string_view name) {
  return name.starts_with("unique-") && !name.contains('.');
}

}  // namespace terrane
