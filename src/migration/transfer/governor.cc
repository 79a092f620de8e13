#include "migration/transfer/governor.h"

#include <algorithm>

namespace terrane::shard {
namespace {

constexpr double kLeastRequestsPerSecond = 50;  // fewer cannot be measured
constexpr uint64_t kLeastQuietRequests = 5;
constexpr double kPercentile = 0.99;
// Two measurements of the same requests can differ by so much.
constexpr double kNoiseRatio = 0.1;
constexpr double kNoiseUs = 50;

void Average(double value, double weight, double* average) {
  *average = *average == 0 ? value : (1 - weight) * *average + weight * value;
}

}  // namespace

double Governor::Delay(const Cycle& cycle, double extra_us) {
  // The moves cannot have added more than the requests have taken.
  const auto whole_us = static_cast<double>(cycle.busy_us->Percentile(kPercentile));
  wants_pause_ = whole_us > extra_us;
  if (!wants_pause_) {
    busy_us_ = 0;
    return whole_us / (extra_us + kNoiseUs);
  }
  if (const uint64_t quiet = cycle.quiet_us->Count(); quiet >= kLeastQuietRequests) {
    // The highest percentile that the short pause can show.
    const double percentile = std::clamp(1 - 3 / static_cast<double>(quiet), 0.5, kPercentile);
    Average(static_cast<double>(cycle.quiet_us->Percentile(percentile)), 0.3, &quiet_us_);
    Average(static_cast<double>(cycle.busy_us->Percentile(percentile)), 0.5, &busy_us_);
  }
  if (busy_us_ == 0) return 1;
  return (busy_us_ - quiet_us_) / (std::max(extra_us, kNoiseRatio * quiet_us_) + kNoiseUs);
}

void Governor::Update(const Cycle& cycle, const Goal& goal) {
  const auto requests = static_cast<double>(cycle.quiet_us->Count() + cycle.busy_us->Count());
  const bool has_requests = requests >= kLeastRequestsPerSecond * cycle.seconds;
  const double delay = has_requests ? Delay(cycle, goal.extra_us) : 0;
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
    const double growth = delay >= 1 ? 1 : delay < 0.5 && !has_slowed_down_ ? 2 : 1.15;
    // A budget that the moves do not use says nothing about their effect, so it does not grow.
    if (budget_ == 0) budget_ = cycle.mb_per_s;  // the first requests have come, and the moves do not disturb them
    budget_ = std::max({goal.least_mb_per_s, budget_, std::min(growth * budget_, 2 * cycle.mb_per_s)});
    reason_ = was_used ? "speeds up as far as migration.added_latency_ms allows" : "";
  } else {
    *this = Governor();
  }
}

}  // namespace terrane::shard
