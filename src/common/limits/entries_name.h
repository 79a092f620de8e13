// The entries of a global index lie in a hidden collection, which is called "unique-" and its id.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace terrane {

inline constexpr std::string_view kPrefixOfEntries = "unique-";

inline std::string NameOfEntries(uint32_t id) {
  return std::string(kPrefixOfEntries) + std::to_string(id);
}

// The names of applications' collections have a dot.
inline bool IsNameOfEntries(std::string_view name) {
  return name.starts_with(kPrefixOfEntries) && !name.contains('.');
}

}  // namespace terrane
