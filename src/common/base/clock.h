// Time as an input. Pure cores get times as arguments; their hosts have a Clock.
#pragma once

#include <chrono>
#include <cstdint>

namespace terrane {

// Time since an arbitrary start. It never goes back, and continues while the machine sleeps (CLOCK_BOOTTIME).
using MonotonicTime = std::chrono::nanoseconds;
// Milliseconds since the Unix epoch. It may jump.
using WallTime = std::chrono::milliseconds;

// Thread-safe.
class Clock {
 public:
  virtual ~Clock() = default;
  virtual MonotonicTime Now() const = 0;
  virtual WallTime Wall() const = 0;
  // The clock of this process. In a server, its wall time is the cluster's (cluster_clock.h). Never destroyed.
  static Clock* System();
  // The clock of this machine, however wrong. Never destroyed.
  static Clock* Machine();

 protected:
  // `source` must never be destroyed.
  static void TakeSystemWallFrom(const Clock* source);
};

}  // namespace terrane
