#include "shard/jobs/build_estimate.h"

#include <gtest/gtest.h>

namespace terrane::shard {
namespace {

using std::chrono::seconds;

TEST(BuildEstimateTest, ForgetsASlowBeginning) {
  BuildEstimate estimate;
  EXPECT_EQ(estimate.Left().count(), 0);
  for (int second = 1; second <= 20; ++second) estimate.Note(seconds(1), second * 0.001);
  EXPECT_NEAR(estimate.Left().count(), 980'000, 10);
  for (int second = 1; second <= 40; ++second) estimate.Note(seconds(1), 0.02 + second * 0.01);
  EXPECT_NEAR(estimate.Left().count(), 58'000, 10);
}

TEST(BuildEstimateTest, BeginsAgainWithTheSort) {
  BuildEstimate estimate;
  estimate.Note(seconds(1000), 0.9);
  estimate.Note(seconds(1), 0.1);
  EXPECT_NEAR(estimate.Left().count(), 9000, 10);
}

TEST(BuildEstimateTest, UsesTheWholeBuildAfterALongStall) {
  BuildEstimate estimate;
  for (int second = 1; second <= 100; ++second) estimate.Note(seconds(1), 0.5);
  EXPECT_NEAR(estimate.Left().count(), 100'000, 10);
}

}  // namespace
}  // namespace terrane::shard
