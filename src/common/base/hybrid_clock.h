// A clock for timestamps that follow the wall clock and never go back along a shard's log (hybrid logical time). A
// timestamp is: milliseconds << 16 | counter. A full counter carries into the milliseconds.
//
// A wrong wall clock may have put times into a log that lie far in the future. This clock then "runs ahead": it counts on
// from there at half speed, until the wall clock has caught up. So ages still grow, and waits for a time end.
#pragma once

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>

#include "common/base/clock.h"

namespace terrane {

// The difference of two timestamps that lie this far apart.
constexpr uint64_t HybridSpan(std::chrono::milliseconds span) {
  return static_cast<uint64_t>(span.count()) << 16;
}
constexpr WallTime WallOfHybrid(uint64_t time) {
  return WallTime(time >> 16);
}

// The times that leave the remainder `number` if divided by `step`. Shards with different lanes never give the same time.
struct TimeLane {
  // A millisecond has 1,024 times in such a lane. Further shards share lanes.
  static constexpr uint32_t kLongestStep = 64;

  // A power of two, so lanes that differ still do when the step grows.
  static constexpr uint32_t StepFor(size_t shards) {
    return std::bit_ceil(static_cast<uint32_t>(std::min<size_t>(shards, kLongestStep)));
  }
  constexpr uint64_t FirstFrom(uint64_t time) const { return time + (number + step - time % step) % step; }

  uint32_t number = 0;
  uint32_t step = 1;
};

// Thread-safe; never blocks.
class HybridClock {
 public:
  // Times from other machines are accepted up to this far ahead of Present().
  static constexpr std::chrono::milliseconds kMaxAhead{500};
  // A client moves this clock at most so far ahead. That leaves the rest of kMaxAhead to servers with slower clocks.
  static constexpr std::chrono::milliseconds kClientAhead{200};

  explicit HybridClock(const Clock* clock, std::chrono::milliseconds max_ahead = kMaxAhead)
      : clock_(clock), max_ahead_(max_ahead) {}

  // Greater than all times that this clock has returned or accepted before. The caller also gets the `span` times after it.
  uint64_t Next(TimeLane lane = {}, uint64_t span = 0) {
    std::lock_guard lock(mutex_);
    const uint64_t time = lane.FirstFrom(std::max(last_ + 1, HybridSpan(PresentLocked())));
    last_ = time + span;
    return time;
  }
  // The greatest time that this clock has returned or accepted. 0: none yet.
  uint64_t Latest() {
    std::lock_guard lock(mutex_);
    return last_;
  }
  // The wall clock, or the time to which this clock has run ahead. Foreign times do not move it.
  WallTime Present() {
    std::lock_guard lock(mutex_);
    return PresentLocked();
  }
  // Present(), or the time of the log if that is later. So the result is never earlier than what a previous leader with a
  // faster clock has written.
  WallTime Wall() {
    std::lock_guard lock(mutex_);
    return std::max(PresentLocked(), WallOfHybrid(last_));
  }
  // Accepts a time from our own log. It is accepted however far ahead it is, because it is already in the log.
  void ObserveOwn(uint64_t time) {
    std::lock_guard lock(mutex_);
    last_ = std::max(last_, time);
  }
  // Accepts a time from another process of the cluster. Returns false, and ignores the time, if it is too far ahead. A time
  // that this clock has reached already is always accepted.
  bool ObserveForeign(uint64_t time) {
    std::lock_guard lock(mutex_);
    if (time <= last_) return true;
    if (WallOfHybrid(time) > PresentLocked() + max_ahead_) {
      has_refused_ = true;
      return false;
    }
    last_ = time;
    return true;
  }
  // Accepts a client's time, or returns how long its request must wait before it tries again. Ignores a time that is so far
  // ahead that no process of this cluster can have given it.
  std::chrono::milliseconds ObserveClient(uint64_t time) {
    std::lock_guard lock(mutex_);
    if (time <= last_) return {};
    const std::chrono::milliseconds ahead = WallOfHybrid(time) - PresentLocked();
    if (ahead > max_ahead_) has_refused_ = true;
    if (ahead > kFarAhead) return {};
    if (ahead > kClientAhead) return ahead - kClientAhead;
    last_ = time;
    return {};
  }
  // How far a time is ahead of Present(); negative: it has passed.
  std::chrono::milliseconds Ahead(uint64_t time) { return WallOfHybrid(time) - Present(); }

  // A new leader calls it: if others would refuse the time of its log, it runs ahead from there.
  void RunOnFromLog() {
    std::lock_guard lock(mutex_);
    if (WallOfHybrid(last_) > PresentLocked() + kMaxAhead) run_ = Run{WallOfHybrid(last_), clock_->Now()};
  }
  // Present() if this clock runs ahead.
  std::optional<WallTime> RunsAheadAt() {
    std::lock_guard lock(mutex_);
    const WallTime present = PresentLocked();
    return run_ ? std::optional(present) : std::nullopt;
  }
  // Takes RunsAheadAt() of another process of the cluster. Never pass a client's time.
  void RunAheadWith(WallTime present) {
    std::lock_guard lock(mutex_);
    if (present > PresentLocked()) run_ = Run{present, clock_->Now()};
  }
  // Whether a time was too far ahead since the last call. Another process may have begun to run ahead.
  bool TakeRefusal() {
    std::lock_guard lock(mutex_);
    return std::exchange(has_refused_, false);
  }

 private:
  struct Run {
    WallTime from;
    MonotonicTime since;
  };
  // More than a client can add at any replica, whose clock may be ahead too. Otherwise clients could push the time on and
  // on, by getting it into a log.
  static constexpr std::chrono::milliseconds kFarAhead = 4 * kMaxAhead;

  WallTime PresentLocked() {
    WallTime present = clock_->Wall();
    if (run_) {
      const WallTime reached = run_->from + std::chrono::duration_cast<WallTime>((clock_->Now() - run_->since) / 2);
      if (reached <= present) run_.reset();
      present = std::max(present, reached);
    }
    if (WallOfHybrid(last_) <= present + kFarAhead) return present;
    run_ = Run{WallOfHybrid(last_), clock_->Now()};
    return run_->from;
  }

  const Clock* const clock_;
  const std::chrono::milliseconds max_ahead_;
  std::mutex mutex_;
  uint64_t last_ = 0;
  std::optional<Run> run_;
  bool has_refused_ = false;
};

}  // namespace terrane
