#include "proxy/mongo/monitoring/usage.h"

#include <gtest/gtest.h>

#include <thread>

#include "proxy/mongo/monitoring/latencies.h"
#include "proxy/mongo/monitoring/shown_command.h"

namespace terrane::mongo {
namespace {

TEST(UsageTest, LosesNoCommandWhileOthersCountAndRead) {
  static constexpr uint32_t kCollections = 100'000;
  Usage usage;
  std::array<std::thread, 4> threads;
  for (std::thread& thread : threads) {
    thread = std::thread([&usage] {
      for (uint32_t id = 1; id <= kCollections; ++id) {
        usage.AddCommand("find", /*failed=*/id == 7, {100, id, Kind::kQuery, Doing::kReading});
        if (id % 10'000 == 0) usage.Of(id);
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(usage.Sum().calls["find"].failed, 4);
  EXPECT_EQ(usage.Sum().latencies.reads().count(), 400'000);
  const std::vector<Usage::Times> all = usage.TimesOfCollections();
  ASSERT_EQ(all.size(), kCollections);
  for (const Usage::Times& times : all) ASSERT_EQ(times.total.micros, 400);
  usage.ForgetDropped([](uint32_t id) { return id == 7; });
  EXPECT_EQ(usage.TimesOfCollections().size(), 1U);
}

TEST(UsageTest, HasTheBucketsOfMongoDb) {
  const std::pair<int64_t, int64_t> cases[] = {{1, 0},
                                               {2, 2},
                                               {239, 128},
                                               {3072, 3072},
                                               {63'000, 49'152},
                                               {1'765'008, 1'572'864},
                                               {INT64_MAX, int64_t{1} << 40}};
  for (const auto& [micros, bound] : cases) {
    v1::CollectionUsage usage;
    RecordLatency(micros, usage.mutable_reads());
    const std::string stats = LatencyStats(usage, {}, /*with_histograms=*/true).Finish();
    const ValueView bucket = FirstField(document::FindField(stats, "reads.histogram")->AsDocument()).value;
    EXPECT_EQ(FirstField(bucket.AsDocument()).value.AsInt64(), bound);
  }
}

TEST(ShownCommandTest, HidesPasswordsAndKeepsTheCommentOfALongCommand) {
  const std::string bson = Object("createUser", "ann")
                               .Append("pwd", "secret")
                               .Append("customData", Object("pad", std::string(2000, 'x')))
                               .Append("comment", "mine")
                               .Finish();
  for (const size_t most_bytes : {kShortCommandBytes, kLongCommandBytes}) {
    const std::string shown = ShownCommand({.command = bson}, Kind::kCommand, most_bytes);
    EXPECT_LE(shown.size(), most_bytes);
    EXPECT_EQ(shown.find("secret"), std::string::npos);
    EXPECT_EQ(FirstField(shown).name, most_bytes == kShortCommandBytes ? "$truncated" : "createUser");
    EXPECT_EQ(FindDirect(shown, "comment")->AsString(), "mine");
  }
}

}  // namespace
}  // namespace terrane::mongo
