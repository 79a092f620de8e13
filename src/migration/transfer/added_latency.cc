#include "migration/transfer/added_latency.h"

#include <algorithm>
#include <cmath>

namespace terrane::shard {
namespace {

constexpr double kPercentile = 0.99;
// A comparison waits for this many requests.
constexpr uint64_t kEnoughBusy = 200;
// After that time, it makes do with fewer. A kind with even fewer requests is not measured.
constexpr int kMostCycles = 4;
constexpr uint64_t kLeastBusy = 50;
// While a few slow requests may be chance, it collects further ones for so long.
constexpr int kMostCyclesInDoubt = 20;
constexpr uint64_t kEnoughQuiet = 300;
constexpr uint64_t kLeastQuiet = 5;
// Two measurements of the same requests can differ by so much.
constexpr double kNoiseRatio = 0.1;
constexpr double kNoiseUs = 50;

// By chance, a sample can have more slow requests than the percentile allows. To slow down for those would only prolong the
// moves. So this leaves out three standard deviations more: it is 0.97 for 200 requests, and 0.987 for 10,000.
double SurePercentile(uint64_t requests) {
  return kPercentile - 3 * std::sqrt((1 - kPercentile) / static_cast<double>(requests));
}

}  // namespace

void RequestLatencies::Merge(const RequestLatencies& other) {
  reads_us.Merge(other.reads_us);
  writes_us.Merge(other.writes_us);
}

void RequestLatencies::Reset() {
  reads_us.Reset();
  writes_us.Reset();
}

void AddedLatency::Reset() {
  for (Pauses& pauses : pauses_) {
    pauses.last_us.Reset();
    pauses.newest_us.Reset();
  }
  busy_us_.Reset();
  cycles_ = 0;
  last_part_ = 0;
  wants_pause_ = false;
}

void AddedLatency::AddQuiet(const Histogram& quiet_us) {
  if (quiet_us.Count() == 0) return;
  Pauses& pauses = pauses_[turn_++ % pauses_.size()];
  pauses.last_us.Merge(quiet_us);
  pauses.newest_us.Merge(quiet_us);
  if (pauses.newest_us.Count() < kEnoughQuiet) return;
  pauses.last_us.Reset();
  pauses.last_us.Merge(pauses.newest_us);
  pauses.newest_us.Reset();
}

std::optional<double> AddedLatency::QuietUs() const {
  std::optional<double> least;
  for (const Pauses& pauses : pauses_) {
    if (pauses.last_us.Count() < kLeastQuiet) continue;
    const auto us = static_cast<double>(pauses.last_us.Percentile(kPercentile));
    least = std::min(least.value_or(us), us);
  }
  return least;
}

double AddedLatency::Compare(double allowed_us) {
  // The moves cannot have added more than the requests have taken.
  wants_pause_ = static_cast<double>(busy_us_.Percentile(kPercentile)) > allowed_us;
  const std::optional<double> known_us = QuietUs();
  if (wants_pause_ && !known_us) return 1;
  const double quiet_us = known_us.value_or(0);
  const auto part_at = [&](double percentile) {
    return (static_cast<double>(busy_us_.Percentile(percentile)) - quiet_us) /
           (std::max(allowed_us, kNoiseRatio * quiet_us) + kNoiseUs);
  };
  return std::max(part_at(SurePercentile(busy_us_.Count())), std::min(part_at(kPercentile), 1.0));
}

double AddedLatency::Update(const Histogram& quiet_us, const Histogram& busy_us, double allowed_us) {
  AddQuiet(quiet_us);
  busy_us_.Merge(busy_us);
  // The governor has answered the last comparison already.
  if (++cycles_ < kMostCycles && busy_us_.Count() < kEnoughBusy) return std::min(last_part_, 1.0);
  if (busy_us_.Count() < kLeastBusy) {
    Reset();
    return 0;
  }
  last_part_ = Compare(allowed_us);
  if (last_part_ == 1 && cycles_ < kMostCyclesInDoubt) return 1;
  busy_us_.Reset();
  cycles_ = 0;
  return last_part_;
}

}  // namespace terrane::shard
