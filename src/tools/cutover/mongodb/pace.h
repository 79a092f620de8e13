// Decides how hard the passes may read, from how quickly the open side answers meanwhile. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <vector>

namespace terrane::cutover::mongodb {

class Pace {
 public:
  using Duration = std::chrono::nanoseconds;

  // `allowance`: how much slower than its quickest answer the side may become.
  Pace(int64_t workers, Duration allowance)
      : most_(static_cast<double>(workers)), allowance_(allowance), share_(most_) {}

  // The times of the probes during one turn of the passes.
  void Observe(std::vector<Duration> latencies) {
    if (latencies.empty()) return;
    std::sort(latencies.begin(), latencies.end());
    quickest_ = std::min(quickest_, latencies.front());
    const bool is_slow = latencies[latencies.size() / 2] > quickest_ + allowance_;
    share_ = std::clamp(is_slow ? share_ / 2 : share_ * kRecovery, kLeastShare, most_);
  }

  size_t workers() const { return static_cast<size_t>(std::max(1.0, share_)); }
  // The part of the time in which they work.
  double duty() const { return std::min(1.0, share_); }
  bool is_slowed() const { return share_ < most_; }

 private:
  static constexpr double kLeastShare = 0.125, kRecovery = 1.5;

  const double most_;
  const Duration allowance_;
  double share_;  // of one worker's time
  Duration quickest_ = Duration::max();
};

}  // namespace terrane::cutover::mongodb
