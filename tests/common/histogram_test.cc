#include "common/base/histogram.h"

#include <gmock/gmock.h>

#include <array>

#include "common/base/buckets.h"

namespace terrane {
namespace {

struct Ones {
  static size_t BucketOf(size_t value) { return value - 1; }
  static size_t ValueOf(size_t bucket) { return bucket + 1; }
};

TEST(BucketsTest, FindsEachPercentileDespiteRounding) {
  std::array<int64_t, 100> counts{};
  EXPECT_EQ(Buckets<Ones>::Percentile(counts, 0.5), 0u);
  for (size_t value = 1; value <= 100; ++value) Buckets<Ones>::Record(value, &counts);
  for (size_t percent = 1; percent <= 100; ++percent)
    EXPECT_EQ(Buckets<Ones>::Percentile(counts, static_cast<double>(percent) / 100), percent);
  EXPECT_EQ(Buckets<Ones>::Percentile(counts, 1e-12), 1u);
  EXPECT_EQ(Buckets<Ones>::Percentile(counts, 0.501), 51u);
}

TEST(BucketsTest, MergesBucketByBucket) {
  std::array<int64_t, 3> sum = {1, 0, 2};
  Buckets<Ones>::Merge({0, 4, 3}, &sum);
  EXPECT_THAT(sum, ::testing::ElementsAre(1, 4, 5));
  EXPECT_EQ(Buckets<Ones>::Count(sum), 10);
}

TEST(HistogramTest, PercentilesAreWithinABucket) {
  Histogram h;
  EXPECT_EQ(h.Percentile(0.5), 0u);
  for (uint64_t i = 1; i <= 100'000; ++i) h.Record(i);
  EXPECT_EQ(h.Count(), 100'000u);
  EXPECT_EQ(h.Max(), 100'000u);
  EXPECT_NEAR(h.Percentile(0.5), 50'000, 50'000 * 0.04);
  EXPECT_NEAR(h.Percentile(0.99), 99'000, 99'000 * 0.04);
  EXPECT_EQ(h.Percentile(1.0), 100'000u);
  h.Record(~uint64_t{0});
  EXPECT_EQ(h.Max(), ~uint64_t{0});
  EXPECT_EQ(h.Percentile(1.0), ~uint64_t{0});
}

TEST(HistogramTest, MergeAddsUp) {
  Histogram a, b;
  a.Record(3);
  b.Record(5);
  b.Record(1'000'000);
  a.Merge(b);
  EXPECT_EQ(a.Count(), 3u);
  EXPECT_EQ(a.Sum(), 1'000'008u);
  EXPECT_EQ(a.Percentile(0.5), 5u);
  EXPECT_EQ(a.Max(), 1'000'000u);
}

}  // namespace
}  // namespace terrane
