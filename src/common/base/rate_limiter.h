// Spreads bytes over time, so that they keep to a rate.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "common/base/clock.h"

namespace terrane {

// Pure: the caller reads the clock, and the caller waits. Not thread-safe.
class RateLimiter {
 public:
  // The span of time that some bytes take up. A caller that has yet to send them waits until `begin`. A caller that
  // has already handled them waits until `end`. Both may be in the past.
  struct Turn {
    MonotonicTime begin;
    MonotonicTime end;
  };

  // After a pause, the bytes of `burst` may pass at once. No turn lasts longer than `longest_turn`.
  explicit RateLimiter(MonotonicTime burst, std::optional<MonotonicTime> longest_turn = std::nullopt)
      : burst_(burst), longest_turn_(longest_turn) {}

  // Gives `bytes` the next turn. Turns do not overlap, so in a time t at most (t + burst) * rate bytes pass, plus those
  // of one turn. A rate of 0 means no limit, and cancels the waiting that earlier turns still require.
  Turn Take(int64_t bytes, double bytes_per_second, MonotonicTime now) {
    if (bytes_per_second <= 0) {
      next_ = now;
      return {now, now};
    }
    const MonotonicTime begin = std::max(next_, now - burst_);
    next_ = begin + TimeFor(bytes, bytes_per_second, longest_turn_);
    return {begin, next_};
  }

  // How long `bytes` take at a positive rate. With `longest`, the result is between 0 and that.
  static MonotonicTime TimeFor(int64_t bytes, double bytes_per_second, std::optional<MonotonicTime> longest) {
    using Seconds = std::chrono::duration<double>;
    const Seconds time(static_cast<double>(bytes) / bytes_per_second);
    return std::chrono::duration_cast<MonotonicTime>(longest ? std::clamp<Seconds>(time, Seconds(0), *longest) : time);
  }

 private:
  MonotonicTime burst_;
  std::optional<MonotonicTime> longest_turn_;
  MonotonicTime next_{0};  // the end of the last turn
};

}  // namespace terrane
