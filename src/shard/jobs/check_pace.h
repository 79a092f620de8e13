// How long the background checks of a replica rest between their rounds. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "common/base/clock.h"
#include "common/base/rate_limiter.h"

namespace terrane::shard {

struct CheckSettings {
  // After a pause, a check may read as much at once as in this time.
  static constexpr std::chrono::milliseconds kBurst{100};

  int64_t bytes_per_second = 8 << 20;  // 0: no checks
  // The shortest rest between two rounds, and the time between two comparisons of the replicas.
  std::chrono::milliseconds interval{std::chrono::minutes(1)};

  // A replica that has just started, or has just got its state or the leadership, has more urgent work.
  std::chrono::milliseconds FirstDelay() const { return interval / 3; }
};

class CheckPace {
 public:
  static constexpr std::chrono::days kLongestRound{7};

  // REQUIRES: settings.bytes_per_second > 0
  explicit CheckPace(const CheckSettings& settings) : settings_(settings) {}

  // A small store is read a tenth of the time. A large one rests only as far as a round per week allows.
  MonotonicTime RestAfter(int64_t bytes_of_round) const {
    const MonotonicTime work = TimeFor(bytes_of_round);
    return std::max<MonotonicTime>(settings_.interval, std::min<MonotonicTime>(9 * work, kLongestRound - work));
  }

  // What is left of that rest after a restart. A wrong wall clock cannot prolong it.
  MonotonicTime RestLeft(int64_t bytes_of_round, WallTime finished, WallTime now) const {
    const WallTime rested = std::clamp<WallTime>(now - finished, WallTime(0), kLongestRound);
    return std::max<MonotonicTime>(settings_.FirstDelay(), RestAfter(bytes_of_round) - rested);
  }

 private:
  MonotonicTime TimeFor(int64_t bytes) const {
    return RateLimiter::TimeFor(bytes, static_cast<double>(settings_.bytes_per_second), kLongestRound);
  }

  const CheckSettings settings_;
};

}  // namespace terrane::shard
