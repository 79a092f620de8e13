// A clock for timestamps that follow the wall clock and never go back along a shard's log (hybrid logical time). A
// timestamp is: milliseconds << 16 | counter.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>

#include "common/clock.h"

namespace terrane {

// The difference of two timestamps that lie this far apart.
constexpr uint64_t HybridSpan(std::chrono::milliseconds span) {
  return static_cast<uint64_t>(span.count()) << 16;
}
constexpr WallTime WallOfHybrid(uint64_t time) {
  return WallTime(time >> 16);
}

// Thread-safe; never blocks.
class HybridClock {
 public:
  // Times from other machines are accepted up to this far ahead of our own wall clock.
  static constexpr std::chrono::milliseconds kMaxAhead{500};

  explicit HybridClock(const Clock* clock) : clock_(clock) {}

  // Greater than all times that this clock has returned or accepted before.
  uint64_t Next() {
    std::lock_guard lock(mutex_);
    last_ = std::max(last_ + 1, Physical());
    return last_;
  }
  // The greatest time that this clock has returned or accepted. 0: none yet.
  uint64_t Latest() {
    std::lock_guard lock(mutex_);
    return last_;
  }
  // The wall clock, or the time of the log if that is later. So the result is never earlier than what a previous leader
  // with a faster clock has written.
  WallTime Wall() {
    std::lock_guard lock(mutex_);
    return std::max(clock_->Wall(), WallTime(last_ >> 16));
  }
  // Accepts a time from our own log. It is accepted however far ahead it is, because it is already in the log.
  void ObserveOwn(uint64_t time) {
    std::lock_guard lock(mutex_);
    last_ = std::max(last_, time);
  }
  // Accepts a time from another process. Returns false, and ignores the time, if it is too far ahead. A time that this
  // clock has reached already is always accepted.
  bool ObserveForeign(uint64_t time) {
    std::lock_guard lock(mutex_);
    if (time <= last_) return true;
    if ((time >> 16) > static_cast<uint64_t>((clock_->Wall() + kMaxAhead).count())) return false;
    last_ = time;
    return true;
  }
  // How far a time is ahead of the wall clock; negative: it has passed.
  std::chrono::milliseconds Ahead(uint64_t time) const {
    return std::chrono::milliseconds(static_cast<int64_t>(time >> 16)) - clock_->Wall();
  }

 private:
  uint64_t Physical() const { return static_cast<uint64_t>(clock_->Wall().count()) << 16; }

  const Clock* const clock_;
  std::mutex mutex_;
  uint64_t last_ = 0;
};

}  // namespace terrane
