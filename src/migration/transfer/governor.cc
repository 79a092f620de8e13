#include "migration/transfer/governor.h"

#include <algorithm>
#include <cmath>

namespace terrane::shard {
namespace {

constexpr double kLeastRequestsPerSecond = 50;  // fewer cannot be measured

// The moves reach less than their budget, because they pause.
constexpr double kUsedPartOfBudget = 0.85;

// `delay` is the part of the allowed delay that the moves cause. It grows faster than their rate, and is measured late.
double GrowthOfBudget(double delay, bool has_slowed_down) {
  if (delay >= 1) return 1;
  return std::clamp(1 / std::sqrt(std::max(delay, 0.25)), 1.03, has_slowed_down ? 1.3 : 2);
}

}  // namespace

void Governor::Update(const Cycle& cycle, const Goal& goal) {
  const auto requests = static_cast<double>(cycle.quiet->Count() + cycle.busy->Count());
  const bool has_requests = requests >= kLeastRequestsPerSecond * cycle.seconds;
  double delay = 0;
  if (!has_requests) {
    reads_.Reset();
    writes_.Reset();
  } else if (!cycle.has_rested) {
    delay = std::max(reads_.Update(cycle.quiet->reads_us, cycle.busy->reads_us, goal.extra_us),
                     writes_.Update(cycle.quiet->writes_us, cycle.busy->writes_us, goal.extra_us));
  }
  std::string_view trouble;
  if (delay > 1) trouble = "slowed down, because requests take longer than migration.added_latency_ms allows";
  if (cycle.compaction_lags) trouble = "slowed down, because compactions lag behind";
  if (cycle.replicas_lag) trouble = "slowed down, because replicas lag behind";
  if (cycle.space_is_low) trouble = "slowed down, because the target's disk is nearly full";
  if (!trouble.empty()) {
    budget_ = std::max(goal.least_mb_per_s, 0.6 * (budget_ == 0 ? cycle.mb_per_s : std::min(budget_, cycle.mb_per_s)));
    reason_ = trouble;
    has_slowed_down_ = true;
  } else if (has_requests) {
    const bool was_used = budget_ == 0 || 1.5 * cycle.mb_per_s > budget_;
    const double growth = GrowthOfBudget(delay, has_slowed_down_);
    // A budget that the moves do not use says nothing about their effect, so it does not grow.
    if (budget_ == 0) budget_ = cycle.mb_per_s;  // the first requests have come, and the moves do not disturb them
    budget_ = std::max({goal.least_mb_per_s, budget_, growth * std::min(budget_, cycle.mb_per_s / kUsedPartOfBudget)});
    reason_ = was_used ? "speeds up as far as migration.added_latency_ms allows" : "";
  } else {
    budget_ = 0;
    has_slowed_down_ = false;
    reason_ = "";
  }
}

}  // namespace terrane::shard
