// The collection in which `terrane stream` keeps the positions of its streams.
#pragma once

namespace terrane {

inline constexpr char kStreamCollection[] = "terrane.streams";
// The field of a position that names what its stream reads: a collection, a database, or "" for all.
inline constexpr char kScopeOfStream[] = "scope";

}  // namespace terrane
