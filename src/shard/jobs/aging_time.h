// The time by which things grow old that carry hybrid times, such as oplog entries and retry records. Pure.
//
// While hybrid time runs ahead, the wall clock would keep them too long, perhaps for years. But when hybrid time leaps
// ahead, it would remove everything from before the leap at once. So a leap counts only when it is as old as they may get.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "common/base/clock.h"

namespace terrane::shard {

// Not thread-safe.
class AgingTime {
 public:
  explicit AgingTime(std::chrono::milliseconds lifetime) : lifetime_(lifetime) {}

  // Returns a time from `wall` to `log_wall`. Call it every few seconds.
  WallTime At(MonotonicTime now, WallTime wall, WallTime log_wall) {
    const auto now_ms = std::chrono::duration_cast<WallTime>(now);
    const WallTime zero = log_wall - now_ms;
    if (!current_ || now - current_->began >= lifetime_) {
      previous_ = current_;
      current_ = Period{now, zero};
    }
    current_->least_zero = std::min(current_->least_zero, zero);
    return previous_ ? std::max(wall, now_ms + std::min(previous_->least_zero, current_->least_zero)) : wall;
  }

 private:
  struct Period {
    MonotonicTime began;
    WallTime least_zero;  // of the log's time minus the monotonic time
  };

  const std::chrono::milliseconds lifetime_;
  std::optional<Period> previous_;
  std::optional<Period> current_;
};

}  // namespace terrane::shard
