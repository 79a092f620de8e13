// Limits how many lines of one kind a log gets in each second, so that clients cannot fill the disk.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "common/base/clock.h"
#include "common/base/mutex.h"

namespace terrane {

// Thread-safe.
class LineLimit {
 public:
  static constexpr int kLinesPerSecond = 50;

  // nullopt: leave this line out. Otherwise how many were left out since the last line.
  std::optional<int64_t> Take(MonotonicTime now) {
    MutexLock lock(mutex_);
    if (now >= second_ends_) {
      second_ends_ = now + std::chrono::seconds(1);
      lines_ = 0;
    }
    if (lines_++ < kLinesPerSecond) return std::exchange(left_out_, 0);
    ++left_out_;
    return std::nullopt;
  }

 private:
  Mutex mutex_;
  MonotonicTime second_ends_ ABSL_GUARDED_BY(mutex_){0};
  int64_t lines_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t left_out_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace terrane
