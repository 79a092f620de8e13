// Tells an election from an outage, by what the calls to a shard's leader have met since its last answer. Reads that may do
// without the leader still wait for an election, because their answers are better afterwards. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"

namespace terrane::proxy {

// Not thread-safe.
class LeaderAbsence {
 public:
  static constexpr std::chrono::seconds kLongestElection{5};

  // This replica was asked as the leader. It has not answered, or does not lead.
  void NoteFailure(std::string_view endpoint, bool is_silent, MonotonicTime now) {
    if (!since_) since_ = now;
    NoteAlive(endpoint);
    if (is_silent) silent_.emplace_back(endpoint);
  }
  void NoteAlive(std::string_view endpoint) { std::erase(silent_, endpoint); }
  void NoteLeader() { *this = {}; }

  // Whether no leader can be expected soon. Some replicas may have no vote, so the time counts too.
  bool IsOutage(const std::vector<std::string>& replicas, MonotonicTime now) const {
    const auto silent = std::ranges::count_if(replicas, [this](const std::string& one) { return IsSilent(one); });
    return since_ && (2 * silent >= std::ssize(replicas) || now - *since_ >= kLongestElection);
  }
  bool IsSilent(std::string_view endpoint) const { return std::ranges::count(silent_, endpoint) > 0; }
  const std::vector<std::string>& silent() const { return silent_; }

 private:
  std::optional<MonotonicTime> since_;
  std::vector<std::string> silent_;
};

}  // namespace terrane::proxy
