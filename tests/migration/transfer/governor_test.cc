#include "migration/transfer/governor.h"

#include <gmock/gmock.h>

#include "migration/transfer/pacer.h"
#include "migration/transfer/tail_pace.h"

namespace terrane::shard {
namespace {

constexpr double kLeast = 20;
constexpr double kFullSpeed = 200;

// A shard whose requests take `usual_us`, and `us_per_mb` longer for each MB/s that moves use above `free_mb_per_s`.
struct ModelledShard {
  int requests = 5000;
  double usual_us = 1000;
  double free_mb_per_s = 0;
  double us_per_mb = 0;
  bool space_is_low = false;
  double extra_us = 0;
  int write_every = 3;
  int delayed_write_every = 0;  // 0: the moves delay all requests

  void Run(Governor* governor, int seconds) const {
    for (int second = 0; second < seconds; ++second) {
      const double rate = governor->mb_per_s() == 0 ? kFullSpeed : std::min(kFullSpeed, governor->mb_per_s());
      const double delay_us = std::max(0.0, rate - free_mb_per_s) * us_per_mb;
      RequestLatencies quiet;
      RequestLatencies busy;
      for (int i = 0; i < requests; ++i) {
        const bool paused = governor->wants_pause() && 8 * i < requests;
        const bool writes = i % write_every == 0;
        const bool suffers = !paused && (delayed_write_every == 0 || i % (write_every * delayed_write_every) == 0);
        RequestLatencies& latencies = paused ? quiet : busy;
        (writes ? latencies.writes_us : latencies.reads_us)
            .Record(static_cast<uint64_t>(usual_us + (suffers ? delay_us : 0)));
      }
      governor->Update({.quiet = &quiet, .busy = &busy, .mb_per_s = rate, .space_is_low = space_is_low},
                       {extra_us, kLeast});
    }
  }
};

TEST(GovernorTest, HasNoLimitWithoutRequests) {
  Governor governor;
  ModelledShard{.us_per_mb = 100}.Run(&governor, 5);
  EXPECT_GT(governor.mb_per_s(), 0);
  ModelledShard{.requests = 3}.Run(&governor, 1);
  EXPECT_EQ(governor.mb_per_s(), 0);
}

TEST(GovernorTest, StaysNearTheRateThatRequestsDoNotFeel) {
  Governor governor;
  const ModelledShard shard{.free_mb_per_s = 80, .us_per_mb = 50};
  shard.Run(&governor, 20);
  for (int second = 0; second < 50; ++second) {
    shard.Run(&governor, 1);
    EXPECT_GT(governor.mb_per_s(), 25);
    EXPECT_LT(governor.mb_per_s(), 110);
  }
}

TEST(GovernorTest, TakesTheSpeedThatTheGoalLeaves) {
  for (const double extra_us : {2000, 5000}) {
    Governor governor;
    const ModelledShard shard{.usual_us = 4000, .us_per_mb = 40, .extra_us = extra_us};
    shard.Run(&governor, 20);
    constexpr int kSeconds = 60;
    double sum = 0;
    for (int second = 0; second < kSeconds; ++second) {
      shard.Run(&governor, 1);
      sum += governor.mb_per_s();
    }
    const double allowed = extra_us / shard.us_per_mb;
    EXPECT_GT(sum / kSeconds, 0.6 * allowed);
    EXPECT_LT(sum / kSeconds, 1.05 * allowed);
  }
}

TEST(GovernorTest, KeepsTheGoalWhenOnlyAFewWritesSuffer) {
  for (const int requests : {550, 5000}) {
    Governor governor;
    const ModelledShard shard{
        .requests = requests, .us_per_mb = 60, .extra_us = 5000, .write_every = 20, .delayed_write_every = 10};
    shard.Run(&governor, 20);
    constexpr int kSeconds = 60;
    double sum = 0;
    for (int second = 0; second < kSeconds; ++second) {
      shard.Run(&governor, 1);
      sum += governor.mb_per_s();
    }
    const double allowed = shard.extra_us / shard.us_per_mb;
    EXPECT_GT(sum / kSeconds, 0.6 * allowed) << requests;
    EXPECT_LT(sum / kSeconds, 1.1 * allowed) << requests;
  }
}

TEST(GovernorTest, TakesAFewSlowRequestsForChanceOnlyInASmallSample) {
  const auto after = [](int requests, int seconds) {
    Governor governor;
    ModelledShard{.requests = requests, .extra_us = 3000}.Run(&governor, 5);
    ModelledShard{.requests = requests, .us_per_mb = 1000, .extra_us = 3000, .delayed_write_every = 50}.Run(&governor,
                                                                                                            seconds);
    return governor.mb_per_s();
  };
  EXPECT_GE(after(600, 3), kFullSpeed);
  EXPECT_LT(after(30'000, 3), kFullSpeed);
  EXPECT_EQ(after(600, 120), kLeast);
}

TEST(GovernorTest, DoesNotSpeedUpWhileItSeemsToMissTheGoal) {
  Governor governor;
  ModelledShard{.requests = 0, .space_is_low = true}.Run(&governor, 30);
  ModelledShard{.requests = 600, .us_per_mb = 1000, .extra_us = 3000, .delayed_write_every = 50}.Run(&governor, 10);
  EXPECT_EQ(governor.mb_per_s(), kLeast);
}

TEST(GovernorTest, KeepsTheGoalAfterAStallInOnePause) {
  Governor governor;
  const ModelledShard shard{.requests = 600, .us_per_mb = 100, .extra_us = 5000};
  shard.Run(&governor, 10);
  RequestLatencies stalled;
  RequestLatencies none;
  for (int i = 0; i < 100; ++i) (i % 2 == 0 ? stalled.reads_us : stalled.writes_us).Record(200'000);
  governor.Update({.quiet = &stalled, .busy = &none, .mb_per_s = governor.mb_per_s()}, {shard.extra_us, kLeast});
  for (int second = 0; second < 10; ++second) {
    shard.Run(&governor, 1);
    EXPECT_LT(governor.mb_per_s(), 1.5 * shard.extra_us / shard.us_per_mb) << second;
  }
}

TEST(GovernorTest, DoesNotBlameMovesForRequestsFromBeforeTheyBegan) {
  Governor governor;
  RequestLatencies none;
  RequestLatencies earlier;
  for (int i = 0; i < 10'000; ++i) earlier.writes_us.Record(500'000);
  governor.Update({.quiet = &none, .busy = &earlier, .has_rested = true}, {3000, kLeast});
  ModelledShard{.requests = 600, .extra_us = 3000}.Run(&governor, 5);
  EXPECT_GE(governor.mb_per_s(), kFullSpeed);
}

TEST(GovernorTest, StopsPausingWhenTheSlowWritesHaveEnded) {
  Governor governor;
  ModelledShard{.us_per_mb = 1000, .extra_us = 5000, .delayed_write_every = 1}.Run(&governor, 10);
  EXPECT_TRUE(governor.wants_pause());
  ModelledShard{.extra_us = 5000, .write_every = 5000}.Run(&governor, 30);
  EXPECT_FALSE(governor.wants_pause());
  EXPECT_GE(governor.mb_per_s(), kFullSpeed);
}

TEST(GovernorTest, ReachesFullSpeedSoonAndWithoutPausesWhileRequestsAreQuick) {
  Governor governor;
  ModelledShard{.usual_us = 200, .us_per_mb = 5, .extra_us = 3000}.Run(&governor, 8);
  EXPECT_GE(governor.mb_per_s(), kFullSpeed);
  EXPECT_FALSE(governor.wants_pause());
  EXPECT_EQ(governor.reason(), "");
}

TEST(GovernorTest, KeepsItsSpeedWhenTheFirstRequestsComeAndDoNotSuffer) {
  Governor governor;
  ModelledShard{.requests = 0}.Run(&governor, 3);
  ModelledShard{.usual_us = 200, .extra_us = 3000}.Run(&governor, 1);
  EXPECT_GE(governor.mb_per_s(), kFullSpeed);
}

TEST(GovernorTest, DoesNotBlameMovesForABusyHour) {
  Governor governor;
  ModelledShard{}.Run(&governor, 30);
  ModelledShard{.usual_us = 20'000}.Run(&governor, 30);
  EXPECT_GE(governor.mb_per_s(), kFullSpeed);
}

TEST(GovernorTest, NeverGoesBelowTheLeastRate) {
  Governor governor;
  ModelledShard{.us_per_mb = 1000}.Run(&governor, 30);
  EXPECT_EQ(governor.mb_per_s(), kLeast);
  EXPECT_THAT(std::string(governor.reason()), ::testing::HasSubstr("requests take longer"));
  ModelledShard{.requests = 0, .space_is_low = true}.Run(&governor, 30);
  EXPECT_EQ(governor.mb_per_s(), kLeast);
  EXPECT_THAT(std::string(governor.reason()), ::testing::HasSubstr("disk"));
}

TEST(TailPaceTest, CatchesUpWithSmallBatchesAtAnyRate) {
  constexpr int64_t kEntryBytes = 500;
  for (const int64_t arriving : {0, 10, 100, 3000}) {
    TailPace pace;
    int64_t lag = 100'000;
    for (int batches = 0; lag > 0; ++batches) {
      ASSERT_LT(batches, 3000) << arriving;
      const int64_t read = std::min(lag + arriving, pace.bytes() / kEntryBytes);
      lag += arriving - read;
      pace.Update({.read = read, .arrived = arriving, .lag = lag});
      EXPECT_LE(pace.bytes(), std::max<int64_t>(4 * TailPace::kLeastBytes, 4 * arriving * kEntryBytes));
    }
  }
}

static_assert(kMoveBurst < std::chrono::milliseconds(50), "a move saves up almost no time while it is idle");

}  // namespace
}  // namespace terrane::shard
