#include "cluster/workload/reports.h"

#include <gtest/gtest.h>

#include <array>

#include "cluster/workload/listing.h"
#include "cluster/workload/query_shape.h"
#include "common/base/random.h"

namespace terrane::workload {
namespace {

constexpr WallTime kStart = std::chrono::hours(1000);

void CountCall(Tally* tally, const std::string& collection, int64_t microseconds, WallTime ended = kStart) {
  const auto shape = [&collection] { return ShapeOf({.operation = "find", .collection = collection}); };
  tally->Add(KeyOf(shape()), shape, {.ended = ended, .lasted = std::chrono::microseconds(microseconds)});
}

v1::WorkloadFigures FiguresOf(const Tally& tally) {
  v1::WorkloadFigures figures;
  tally.WriteTo(&figures);
  return figures;
}

TEST(TallyTest, KeepsCostlyShapesWithinItsLimit) {
  Tally tally;
  CountCall(&tally, "shop.slow", 1'000'000);
  constexpr int kCheap = 20'000;
  for (int i = 0; i < kCheap; ++i) CountCall(&tally, "shop." + std::to_string(i), 10, kStart + i * kLoadStep);
  EXPECT_LE(tally.queries().size(), Tally::kMostShapes);
  EXPECT_LE(std::ssize(tally.load()), kLoadHistory / kLoadStep + 2);
  EXPECT_EQ(tally.forgotten_calls() + std::ssize(tally.queries()), kCheap + 1);
  EXPECT_TRUE(tally.queries().contains(KeyOf(ShapeOf({.operation = "find", .collection = "shop.slow"}))));
}

TEST(ReportsTest, GivesThePercentileOfAllProxiesTogether) {
  ClusterTally sum(kStart);
  for (const auto& [calls, microseconds] : {std::pair(985, 100), {15, 50'000}}) {
    Tally tally;
    for (int i = 0; i < calls; ++i) CountCall(&tally, "shop.orders", microseconds);
    Reporter reporter(std::to_string(calls), kStart);
    reporter.Add(FiguresOf(tally));
    sum.Take(reporter.NextReport(), kStart);
  }
  EXPECT_NEAR(ListQueries(sum, {}).value().queries(0).p99_ms(), 50, 7);
  const v1::GetLoadResponse load = ListLoad(sum, kStart + std::chrono::minutes(1));
  ASSERT_EQ(load.samples_size(), 1);
  EXPECT_EQ(load.samples(0).reads(), 1000);
  EXPECT_NEAR(load.samples(0).p50_ms(), 0.1, 0.015);
}

TEST(ReportsTest, CountsEachCallOnceAlthoughReportsAreLostAndLeadersChange) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Random random(seed);
    std::array<Reporter, 2> reporters = {Reporter("a", kStart), Reporter("b", kStart)};
    ClusterTally sum(kStart);
    Tally one_call;
    CountCall(&one_call, "shop.orders", 10);
    constexpr int kCalls = 50;
    for (int call = 0; call < kCalls; ++call) {
      Reporter& reporter = reporters[random.Between(0, 1)];
      reporter.Add(FiguresOf(one_call));
      const v1::WorkloadReport report = reporter.NextReport();
      const int64_t fate = random.Between(0, 9);
      if (fate == 0) sum = ClusterTally(kStart);
      if (fate == 1) sum.Take(report, kStart);
      if (fate == 2) continue;
      const v1::WorkloadReceipt receipt = sum.Take(report, kStart);
      if (fate > 4 || fate < 2) reporter.Take(receipt);
    }
    for (Reporter& reporter : reporters) {
      for (int i = 0; i < 3; ++i) reporter.Take(sum.Take(reporter.NextReport(), kStart));
    }
    ASSERT_EQ(ListQueries(sum, {}).value().queries(0).figures().calls(), kCalls) << "seed " << seed;
  }
}

}  // namespace
}  // namespace terrane::workload
