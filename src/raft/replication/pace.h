// Limits the rate at which data is sent.
#pragma once

#include <cstdint>
#include <mutex>

#include "common/base/clock.h"

namespace terrane::replication {

// Thread-safe, never blocks.
class Pace {
 public:
  // After a pause, as much data may be sent at once as in this time.
  static constexpr std::chrono::milliseconds kBurst{100};

  // `bytes_per_second` 0: no limit.
  Pace(uint64_t bytes_per_second, Clock* clock) : rate_(bytes_per_second), clock_(clock) {}
  // Adds `bytes` to what will be sent, and returns how long to wait before sending them. In a time t, at most (t +
  // kBurst) * rate bytes are sent, plus the bytes of one call.
  std::chrono::nanoseconds Book(uint64_t bytes);

 private:
  const uint64_t rate_;
  Clock* const clock_;
  std::mutex mutex_;
  MonotonicTime next_{0};  // when everything that was added will have been sent
};

}  // namespace terrane::replication
