// Limits durations that applications give in milliseconds. Larger ones would overflow the nanoseconds of our clocks,
// and the wait would end at once.
#pragma once

#include <algorithm>
#include <chrono>

namespace terrane::rpc {

// Less than the year from which DeadlineOf (rpc/unary.h) ignores a deadline.
inline constexpr std::chrono::milliseconds kLongestWait{std::chrono::hours(24 * 30)};

// Negative durations become 0.
inline std::chrono::milliseconds BoundedWait(std::chrono::milliseconds wait) {
  return std::clamp(wait, std::chrono::milliseconds(0), kLongestWait);
}

}  // namespace terrane::rpc
