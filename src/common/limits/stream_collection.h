// The collection in which `terrane stream` keeps the positions of its streams.
#pragma once

namespace terrane {

inline constexpr char kStreamCollection[] = "terrane.streams";

}  // namespace terrane
