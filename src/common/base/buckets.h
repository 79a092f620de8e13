// Counting, merging and percentiles for all histograms. A scale gives the bounds of the buckets:
//
//   struct Tens {
//     static size_t BucketOf(int value) { return value / 10; }
//     static int ValueOf(size_t bucket) { return 10 * bucket + 5; }  // only Percentile needs it
//   };
//   std::array<int64_t, 10> counts{};
//   Buckets<Tens>::Record(42, &counts);
//
// The caller owns the counts, because some are a part of a message. They are one of these:
//
//   std::array<int64_t, n>                for one thread at a time
//   std::array<std::atomic<int64_t>, n>   thread-safe and lock-free
//   a repeated int64 field of a message   for one thread at a time; it grows up to the last bucket in use
#pragma once

#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstddef>
#include <cstdint>

namespace terrane {

template <typename Scale>
class Buckets {
 public:
  // REQUIRES: an array has a place for each bucket of the scale.
  template <typename Value, typename Counts>
  static void Record(Value value, Counts* counts) {
    const size_t bucket = Scale::BucketOf(value);
    Grow(bucket + 1, counts);
    Add(1, &*(counts->begin() + static_cast<ptrdiff_t>(bucket)));
  }

  template <typename Counts>
  static void Merge(const Counts& more, Counts* sum) {
    Grow(static_cast<size_t>(more.size()), sum);
    auto into = sum->begin();
    for (const auto& cell : more) {
      if (const int64_t count = Read(cell); count != 0) Add(count, &*into);
      ++into;
    }
  }

  // How many values were recorded.
  template <typename Counts>
  static int64_t Count(const Counts& counts) {
    int64_t all = 0;
    for (const auto& cell : counts) all += Read(cell);
    return all;
  }

  // Returns Scale::ValueOf the first bucket that, with those before it, holds this share of the values. Returns 0 if
  // there are no values. REQUIRES: 0 < share <= 1.
  template <typename Counts>
  static auto Percentile(const Counts& counts, double share) {
    // Without this, a product such as 0.07 * 100 would be rounded up to the next rank.
    constexpr double kRoundingError = 1e-6;
    const int64_t all = Count(counts);
    if (all <= 0) return decltype(Scale::ValueOf(0)){0};
    int64_t rank =
        std::max<int64_t>(1, static_cast<int64_t>(std::ceil(share * static_cast<double>(all) - kRoundingError)));
    size_t passed = 0;
    for (const auto& cell : counts) {
      ++passed;
      rank -= Read(cell);
      if (rank <= 0) break;
    }
    return Scale::ValueOf(passed - 1);
  }

 private:
  static int64_t Read(int64_t cell) { return cell; }
  static int64_t Read(const std::atomic<int64_t>& cell) { return cell.load(std::memory_order_relaxed); }
  static void Add(int64_t count, int64_t* cell) { *cell += count; }
  static void Add(int64_t count, std::atomic<int64_t>* cell) { cell->fetch_add(count, std::memory_order_relaxed); }

  template <typename Counts>
  static void Grow([[maybe_unused]] size_t size, [[maybe_unused]] Counts* counts) {
    if constexpr (requires { counts->Resize(0, 0); }) {
      if (counts->size() < static_cast<int>(size)) counts->Resize(static_cast<int>(size), 0);
    }
  }
};

}  // namespace terrane
