#include "migration/transfer/governor.h"

#include <algorithm>

namespace terrane::shard {
namespace {

constexpr double kLeastRequestsPerSecond = 50;  // fewer cannot be measured
constexpr uint64_t kLeastQuietRequests = 5;
constexpr double kAllowedRatio = 1.1;
constexpr double kUnnoticedUs = 50;

void Average(double value, double weight, double* average) {
  *average = *average == 0 ? value : (1 - weight) * *average + weight * value;
}

}  // namespace

bool Governor::Disturbs(const Cycle& cycle) {
  const uint64_t quiet = cycle.quiet_us->Count();
  if (quiet >= kLeastQuietRequests) {
    // The highest percentile that the short pause can show.
    const double percentile = std::clamp(1 - 3 / static_cast<double>(quiet), 0.5, 0.99);
    Average(static_cast<double>(cycle.quiet_us->Percentile(percentile)), 0.3, &quiet_us_);
    Average(static_cast<double>(cycle.busy_us->Percentile(percentile)), 0.5, &busy_us_);
  }
  return busy_us_ > kAllowedRatio * quiet_us_ + kUnnoticedUs;
}

void Governor::Update(const Cycle& cycle, double least) {
  const auto requests = static_cast<double>(cycle.quiet_us->Count() + cycle.busy_us->Count());
  const bool has_requests = requests >= kLeastRequestsPerSecond * cycle.seconds;
  std::string_view trouble;
  if (has_requests && Disturbs(cycle)) trouble = "slowed down, because requests take longer while it runs";
  if (cycle.compaction_lags) trouble = "slowed down, because compactions lag behind";
  if (cycle.replicas_lag) trouble = "slowed down, because replicas lag behind";
  if (cycle.space_is_low) trouble = "slowed down, because the target's disk is nearly full";
  if (!trouble.empty()) {
    budget_ = std::max(least, 0.6 * (budget_ == 0 ? cycle.mb_per_s : std::min(budget_, cycle.mb_per_s)));
    reason_ = trouble;
  } else if (has_requests) {
    // A budget that the moves do not use says nothing about their effect, so it does not grow.
    budget_ = std::max({least, budget_, std::min(1.15 * budget_, 1.5 * cycle.mb_per_s)});
    reason_ = "speeds up as long as requests do not take longer";
  } else {
    *this = Governor();
  }
}

}  // namespace terrane::shard
