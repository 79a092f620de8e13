// Which MongoDB the gateway poses as. Drivers choose their commands by it.
#pragma once

#include <cstdint>
#include <string_view>

namespace terrane::mongo {

inline constexpr std::string_view kMongoVersion = "8.0.0";
inline constexpr int32_t kMongoVersionParts[] = {8, 0, 0, 0};
inline constexpr std::string_view kFeatureVersion = "8.0";
// Old drivers refuse a server with a higher least version, or use older messages with it.
inline constexpr int32_t kLeastWireVersion = 0;
inline constexpr int32_t kGreatestWireVersion = 25;

}  // namespace terrane::mongo
