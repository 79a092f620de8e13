// A fold moves many chunks of a shard into one new copy on the same shard (docs/internals/move-protocol.md).
#pragma once

#include <cstdint>

namespace terrane {

inline constexpr uint32_t kMostMovesOfAFold = 256;
// So many of them copy, or catch up and switch, at the same time.
inline constexpr uint32_t kFoldMovesAtOnce = 4;

}  // namespace terrane
