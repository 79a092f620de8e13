// The moves of a batch fill one new copy. A fold is a batch on the chunks' own shard (docs/internals/move-protocol.md).
#pragma once

#include <cstdint>

namespace terrane {

inline constexpr uint32_t kMostMovesOfABatch = 256;
// So many moves of a fold copy, or catch up and switch, at the same time.
inline constexpr uint32_t kFoldMovesAtOnce = 4;

}  // namespace terrane
