// Decides when a failed index is built again, and when a person must hear of it. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <string_view>

#include "common/base/clock.h"

namespace terrane::cutover {

// For the remedy of such an obstacle.
inline constexpr char kWhenBuiltAgain[] =
    "The tool builds the index again within 5 minutes, and at once when `run` starts";

class FailedBuilds {
 public:
  // Counts once for each build. `may_pass`: the cause can vanish by itself. For example, two documents have the same
  // unique value for a moment if only one of them has been copied yet.
  void Add(const std::string& index, std::string_view problem, bool may_pass, MonotonicTime now) {
    Failure& failure = failures_[index];
    if (failure.waits) return;
    failure.waits = true;
    ++failure.count;
    failure.lasts = !may_pass || failure.problem == problem || failure.count > kMostPassingFailures;
    failure.problem = problem;
    failure.next = now + failure.pause;
    failure.pause = std::clamp(2 * failure.pause, kShortestPause, kLongestPause);
  }

  // Whether to build it now. The first repetition comes at once, later ones after growing pauses.
  bool TakeTurn(const std::string& index, MonotonicTime now) {
    const auto found = failures_.find(index);
    if (found == failures_.end()) return true;
    found->second.waits = now < found->second.next;
    return !found->second.waits;
  }

  // Stays during the next build. Empty: there is none.
  std::string LastingProblem(const std::string& index) const {
    const auto found = failures_.find(index);
    return found != failures_.end() && found->second.lasts ? found->second.problem : "";
  }

  void Forget(const std::string& index) { failures_.erase(index); }

 private:
  static constexpr int kMostPassingFailures = 3;
  static constexpr std::chrono::seconds kShortestPause{2}, kLongestPause{300};

  struct Failure {
    std::string problem;
    int count = 0;
    bool lasts = false, waits = false;
    MonotonicTime next{};
    std::chrono::seconds pause{0};
  };

  std::map<std::string, Failure> failures_;
};

}  // namespace terrane::cutover
