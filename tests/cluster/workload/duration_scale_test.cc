#include "cluster/workload/duration_scale.h"

#include <gmock/gmock.h>

#include "terrane/v1/workload.pb.h"

namespace terrane::workload {
namespace {

TEST(DurationScaleTest, HasTheBucketsThatOtherVersionsExpect) {
  const std::pair<int64_t, size_t> cases[] = {{-1, 0},    {1, 0},     {2, 4},     {3, 6},          {7, 11},
                                              {1023, 39}, {1024, 40}, {1280, 41}, {INT64_MAX, 160}};
  for (const auto& [micros, bucket] : cases)
    EXPECT_EQ(DurationScale::BucketOf(std::chrono::microseconds(micros)), bucket) << micros;
}

TEST(DurationScaleTest, CountsInAMessageThatGrowsToItsLastBucket) {
  v1::DurationCounts sum;
  EXPECT_EQ(DurationBuckets::Percentile(sum.counts(), 0.5), 0);
  DurationBuckets::Record(std::chrono::microseconds(1), sum.mutable_counts());
  v1::DurationCounts more;
  DurationBuckets::Record(std::chrono::microseconds(2), more.mutable_counts());
  DurationBuckets::Merge(more.counts(), sum.mutable_counts());
  EXPECT_THAT(sum.counts(), ::testing::ElementsAre(1, 0, 0, 0, 1));
  EXPECT_DOUBLE_EQ(DurationBuckets::Percentile(sum.counts(), 0.5), 0.001125);
  EXPECT_DOUBLE_EQ(DurationBuckets::Percentile(sum.counts(), 0.99), 0.00225);
}

}  // namespace
}  // namespace terrane::workload
