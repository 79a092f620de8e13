// The buckets of v1::DurationCounts, which are at most a quarter wide. Processes of different versions exchange the
// counts, so the bounds must not change.
#pragma once

#include <algorithm>
#include <bit>
#include <chrono>
#include <cmath>
#include <cstdint>

#include "common/base/buckets.h"

namespace terrane::workload {

struct DurationScale {
  static constexpr size_t kBucketsOfOctave = 4;

  static size_t BucketOf(std::chrono::microseconds duration) {
    const auto quarters = static_cast<uint64_t>(std::clamp<int64_t>(duration.count(), 1, int64_t{1} << 40)) << 2U;
    const auto octave = static_cast<unsigned>(std::bit_width(quarters) - 3);
    return kBucketsOfOctave * octave + ((quarters >> octave) & 3U);
  }
  // The middle of the bucket, in milliseconds.
  static double ValueOf(size_t bucket) {
    const double in_octave = (static_cast<double>(bucket % kBucketsOfOctave) + 0.5) / kBucketsOfOctave;
    return std::ldexp(1 + in_octave, static_cast<int>(bucket / kBucketsOfOctave)) / 1000;
  }
};

using DurationBuckets = Buckets<DurationScale>;

}  // namespace terrane::workload
