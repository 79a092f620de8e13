// For tests: a clock whose wall time differs from this machine's, like that of a machine whose clock is wrong.
#pragma once

#include <memory>
#include <utility>

#include "common/base/clock.h"
#include "common/runtime/clock_jump.h"

namespace terrane {

// Thread-safe.
class ClockWithOffset final : public Clock {
 public:
  // `jump` may be null.
  ClockWithOffset(std::chrono::milliseconds offset, std::shared_ptr<const ClockJump> jump)
      : offset_(offset), jump_(std::move(jump)) {}

  MonotonicTime Now() const override { return Clock::Machine()->Now(); }
  WallTime Wall() const override {
    return Clock::Machine()->Wall() + offset_ + std::chrono::milliseconds(jump_ ? jump_->load() : 0);
  }

 private:
  const std::chrono::milliseconds offset_;
  const std::shared_ptr<const ClockJump> jump_;
};

}  // namespace terrane
