// Counts values such as latencies and sizes in buckets that are about 3 % wide. Uses constant memory.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstdint>

#include "common/base/buckets.h"

namespace terrane {

// Thread-safe and lock-free. A percentile that is read while others record may be slightly out of date.
class Histogram {
 public:
  void Record(uint64_t value) {
    Buckets<Scale>::Record(value, &counts_);
    sum_.fetch_add(value, std::memory_order_relaxed);
    RaiseMax(value);
  }

  uint64_t Count() const { return static_cast<uint64_t>(Buckets<Scale>::Count(counts_)); }
  uint64_t Sum() const { return sum_.load(std::memory_order_relaxed); }
  uint64_t Max() const { return max_.load(std::memory_order_relaxed); }

  // The least value that is at least as great as a fraction p of the recorded ones, accurate to a bucket's width and
  // never more than Max(). 0 if nothing was recorded. REQUIRES: 0 < p <= 1.
  uint64_t Percentile(double p) const {
    const uint64_t bound = Buckets<Scale>::Percentile(counts_, p);
    return std::min(bound, Max());
  }

  // Adds the values of `other`.
  void Merge(const Histogram& other) {
    Buckets<Scale>::Merge(other.counts_, &counts_);
    sum_.fetch_add(other.Sum(), std::memory_order_relaxed);
    RaiseMax(other.Max());
  }

  void Reset() {
    for (auto& count : counts_) count.store(0, std::memory_order_relaxed);
    sum_.store(0, std::memory_order_relaxed);
    max_.store(0, std::memory_order_relaxed);
  }

 private:
  // Each value below 32 has its own bucket. Above, each power of two is divided into 32 buckets.
  struct Scale {
    static constexpr int kSubBits = 5;
    static constexpr size_t kSub = 1 << kSubBits;
    static constexpr size_t kBuckets = (64 - kSubBits + 1) * kSub;

    static size_t BucketOf(uint64_t value) {
      if (value < kSub) return value;
      const int shift = static_cast<int>(std::bit_width(value)) - kSubBits - 1;
      return (static_cast<size_t>(shift) + 1) * kSub + ((value >> shift) - kSub);
    }
    // The greatest value of the bucket.
    static uint64_t ValueOf(size_t bucket) {
      if (bucket < kSub) return bucket;
      const int shift = static_cast<int>(bucket / kSub) - 1;
      return ((kSub + bucket % kSub + 1) << shift) - 1;
    }
  };

  void RaiseMax(uint64_t value) {
    uint64_t seen = max_.load(std::memory_order_relaxed);
    while (value > seen && !max_.compare_exchange_weak(seen, value, std::memory_order_relaxed)) {
    }
  }

  std::array<std::atomic<int64_t>, Scale::kBuckets> counts_{};
  std::atomic<uint64_t> sum_{0};
  std::atomic<uint64_t> max_{0};
};

}  // namespace terrane
