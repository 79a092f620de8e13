// How often to ask whether a job has ended.
#pragma once

#include <algorithm>
#include <chrono>

namespace terrane {

// The pause before the next look at a job that has taken `waited` so far. From half a second on, the end is seen at most
// 2 % late. Shorter jobs allow up to 10 %, because each look takes CPU time from them.
constexpr std::chrono::nanoseconds PauseBetweenLooks(std::chrono::nanoseconds waited) {
  constexpr std::chrono::nanoseconds kMilli = std::chrono::milliseconds(1);
  return std::clamp(waited / 50, std::clamp(waited / 10, kMilli, 10 * kMilli), 200 * kMilli);
}

}  // namespace terrane
