#include "common/base/clock.h"

#include <time.h>

#include <atomic>

namespace terrane {
namespace {

class MachineClock : public Clock {
 public:
  MonotonicTime Now() const override {
    timespec ts;
    clock_gettime(CLOCK_BOOTTIME, &ts);
    return std::chrono::seconds(ts.tv_sec) + std::chrono::nanoseconds(ts.tv_nsec);
  }
  WallTime Wall() const override {
    return std::chrono::duration_cast<WallTime>(std::chrono::system_clock::now().time_since_epoch());
  }
};

std::atomic<const Clock*> source_of_system_wall{nullptr};

class SystemClock final : public MachineClock {
 public:
  WallTime Wall() const override {
    const Clock* const source = source_of_system_wall.load(std::memory_order_acquire);
    return source != nullptr ? source->Wall() : MachineClock::Wall();
  }
};

}  // namespace

Clock* Clock::Machine() {
  static Clock* const clock = new MachineClock;
  return clock;
}

void Clock::TakeSystemWallFrom(const Clock* source) {
  source_of_system_wall.store(source, std::memory_order_release);
}

Clock* Clock::System() {
  static Clock* const clock = new SystemClock;
  return clock;
}

}  // namespace terrane
