// When the shards of this process look for expired documents. MongoDB's setParameter changes it.
#pragma once

#include <atomic>
#include <chrono>

namespace terrane {

struct ExpirySchedule {
  static constexpr std::chrono::seconds kShortestPause{1};

  static ExpirySchedule& OfProcess() {
    static ExpirySchedule schedule;
    return schedule;
  }

  std::atomic<bool> enabled{true};
  std::atomic<std::chrono::seconds> pause{std::chrono::seconds(5)};
};

}  // namespace terrane
