// The usual pace of moves and other work in the background (docs/reference/moves.md#pace).
#pragma once

#include <cstdint>

namespace terrane {

inline constexpr int64_t kUsualAddedLatencyMs = 5;
inline constexpr int64_t kUsualLeastMbPerSecond = 30;
inline constexpr int64_t kUsualLeastMbPerSecondOfCore = 8;

// ImportStatus.pace begins so while the governor of that side holds the copy back.
inline constexpr char kHeldBySource[] = "source: ";
inline constexpr char kHeldByTarget[] = "target: ";

}  // namespace terrane
