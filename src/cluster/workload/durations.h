// Counts durations in buckets that are at most a quarter wide. Pure.
#pragma once

#include <algorithm>
#include <bit>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <numeric>

#include "terrane/v1/workload.pb.h"

namespace terrane::workload {

inline constexpr int kBucketsOfOctave = 4;

inline void Record(std::chrono::microseconds duration, v1::DurationCounts* durations) {
  const auto quarters = static_cast<uint64_t>(std::clamp<int64_t>(duration.count(), 1, int64_t{1} << 40)) << 2U;
  const auto octave = static_cast<unsigned>(std::bit_width(quarters) - 3);
  const auto bucket = static_cast<int>(uint64_t{kBucketsOfOctave} * octave + ((quarters >> octave) & 3U));
  if (bucket >= durations->counts_size()) durations->mutable_counts()->Resize(bucket + 1, 0);
  ++(*durations->mutable_counts())[bucket];
}

inline void Add(const v1::DurationCounts& more, v1::DurationCounts* sum) {
  if (more.counts_size() > sum->counts_size()) sum->mutable_counts()->Resize(more.counts_size(), 0);
  for (int i = 0; i < more.counts_size(); ++i) (*sum->mutable_counts())[i] += more.counts(i);
}

// The middle of its bucket. 0: there are none.
inline double PercentileMs(const v1::DurationCounts& durations, double share) {
  const int64_t all = std::accumulate(durations.counts().begin(), durations.counts().end(), int64_t{0});
  auto rank = static_cast<int64_t>(std::ceil(share * static_cast<double>(all)));
  for (int i = 0; all > 0 && i < durations.counts_size(); ++i) {
    rank -= durations.counts(i);
    if (rank <= 0) return std::ldexp(1 + (i % kBucketsOfOctave + 0.5) / kBucketsOfOctave, i / kBucketsOfOctave) / 1000;
  }
  return 0;
}

}  // namespace terrane::workload
