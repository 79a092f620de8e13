// The time that a process uses, and how hybrid time runs when it is ahead of that.
#include "common/runtime/cluster_clock.h"

#include <gtest/gtest.h>

#include "common/base/hybrid_clock.h"

namespace terrane {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

class SettableClock final : public Clock {
 public:
  static constexpr WallTime kZero = hours(500'000);
  MonotonicTime Now() const override { return now; }
  WallTime Wall() const override { return Right() + wrong; }
  WallTime Right() const { return kZero + now; }

  milliseconds now{1000};
  milliseconds wrong{0};
};

class ClusterClockTest : public ::testing::Test {
 protected:
  void Hear(milliseconds ahead, ClockVerdict::Kind kind = ClockVerdict::Kind::kSure) {
    clock_.Look();
    clock_.Hear({kind, SettableClock::kZero + ahead}, milliseconds(0), machine_.now);
    machine_.now += milliseconds(100);
  }

  SettableClock machine_;
  ClusterClock clock_{&machine_};
  HybridClock hybrid_{&clock_};
};

TEST_F(ClusterClockTest, CountsOnThroughAJump) {
  EXPECT_FALSE(clock_.Look().IsSure());
  for (const milliseconds jump : {milliseconds(hours(1)), milliseconds(-2000)}) {
    Hear(milliseconds(0));
    EXPECT_TRUE(clock_.Look().IsSure());
    machine_.wrong = jump;
    EXPECT_EQ(clock_.Wall(), machine_.Right()) << "before it has looked";
    const ClockTrust trust = clock_.Look();
    EXPECT_TRUE(trust.IsSuspect());
    EXPECT_FALSE(trust.IsSure());
    EXPECT_EQ(trust.Offset(), jump);
    EXPECT_TRUE(trust.Vote(machine_.now).jumped);
    machine_.now += hours(2);
    EXPECT_FALSE(clock_.Look().Vote(machine_.now).jumped);
    EXPECT_EQ(WallOfHybrid(hybrid_.Next()), machine_.Right());
    Hear(milliseconds(0));
    EXPECT_TRUE(clock_.Look().IsSure()) << "the majority has confirmed the time that it counts";
    machine_.wrong = milliseconds(0);
    EXPECT_FALSE(clock_.Look().IsSuspect());
  }
}

TEST_F(ClusterClockTest, TakesTheTimeOfTheMajority) {
  Hear(-hours(1), ClockVerdict::Kind::kUnsure);
  EXPECT_EQ(clock_.Wall(), machine_.Wall() - hours(1));
  EXPECT_FALSE(clock_.Look().IsSure());
  Hear(milliseconds(100));
  EXPECT_EQ(clock_.Wall(), machine_.Wall());
  Hear(milliseconds(450));
  EXPECT_EQ(clock_.Wall(), machine_.Wall() + milliseconds(450) - ClockTrust::kLeeway);
  EXPECT_FALSE(clock_.Look().IsSuspect());
}

TEST_F(ClusterClockTest, WithoutAJudgeBelievesAStepThatLasts) {
  clock_.HearOfNoJudge();
  EXPECT_TRUE(clock_.Look().IsSure());
  machine_.wrong = hours(1);
  EXPECT_FALSE(clock_.Look().IsSure());
  EXPECT_EQ(clock_.Wall(), machine_.Right());
  machine_.now += ClockTrust::kProbation;
  EXPECT_TRUE(clock_.Look().IsSure());
  EXPECT_EQ(clock_.Wall(), machine_.Wall());
}

TEST_F(ClusterClockTest, SleepIsNoJump) {
  Hear(milliseconds(0));
  machine_.now += hours(8);
  EXPECT_TRUE(clock_.Look().IsSure());
  EXPECT_EQ(clock_.Wall(), machine_.Wall());
}

TEST_F(ClusterClockTest, HybridTimeRunsAheadAtHalfSpeedUntilTheClockHasCaughtUp) {
  const WallTime ahead = machine_.Right() + hours(1);
  hybrid_.ObserveOwn(HybridSpan(ahead));
  HybridClock peer(&clock_);
  EXPECT_FALSE(peer.ObserveForeign(hybrid_.Next()));
  EXPECT_TRUE(peer.TakeRefusal());
  peer.RunAheadWith(hybrid_.RunsAheadAt().value_or(WallTime(0)));
  machine_.now += seconds(10);
  EXPECT_EQ(WallOfHybrid(hybrid_.Next()), ahead + seconds(5));
  EXPECT_TRUE(peer.ObserveForeign(hybrid_.Next()));
  machine_.now += hours(2);
  EXPECT_EQ(WallOfHybrid(hybrid_.Next()), machine_.Right());
  EXPECT_FALSE(hybrid_.RunsAheadAt());
}

TEST_F(ClusterClockTest, HybridTimeAscendsWhenTheClusterTurnsItsTimeBack) {
  uint64_t last = hybrid_.Next();
  Hear(-hours(1));
  for (int i = 0; i < 200'000; ++i) {  // more than the counter holds
    const uint64_t next = hybrid_.Next();
    ASSERT_GT(next, std::exchange(last, next));
  }
  EXPECT_TRUE(hybrid_.RunsAheadAt());
}

TEST_F(ClusterClockTest, ClientsCannotPushHybridTimeThroughTheLog) {
  for (const milliseconds ahead : {milliseconds(0), milliseconds(hours(1))}) {
    hybrid_.RunAheadWith(machine_.Right() + ahead);
    for (int i = 0; i < 100; ++i) {
      hybrid_.ObserveForeign(hybrid_.Latest() + HybridSpan(milliseconds(400)));
      hybrid_.ObserveOwn(hybrid_.Next());
    }
    EXPECT_LE(hybrid_.Wall(), machine_.Right() + ahead + HybridClock::kMaxAhead);
  }
}

TEST_F(ClusterClockTest, ANewLeaderRunsOnFromALogThatOthersWouldRefuse) {
  hybrid_.ObserveOwn(HybridSpan(machine_.Right() + milliseconds(300)));
  hybrid_.RunOnFromLog();
  EXPECT_FALSE(hybrid_.RunsAheadAt());
  hybrid_.ObserveOwn(HybridSpan(machine_.Right() + seconds(1)));
  hybrid_.RunOnFromLog();
  EXPECT_EQ(hybrid_.RunsAheadAt(), machine_.Right() + seconds(1));
}

TEST(ClockBridgeTest, ASlowCallDoesNotSpoilAQuickOne) {
  ClockBridge bridge;
  EXPECT_TRUE(bridge.Measure(milliseconds(0), hours(1) + milliseconds(1), milliseconds(2)));
  EXPECT_TRUE(bridge.Measure(milliseconds(1000), hours(1) + milliseconds(1900), milliseconds(1901)));
  EXPECT_LE(bridge.Error(), milliseconds(3));
  EXPECT_LE(std::chrono::abs(bridge.ToOurs(hours(5)) - hours(6)), milliseconds(3));
  EXPECT_EQ(bridge.ToTheirs(bridge.ToOurs(hours(5))), hours(5));
  EXPECT_FALSE(bridge.Measure(milliseconds(3000), hours(2) + milliseconds(3001), milliseconds(3002)))
      << "we stood still";
  EXPECT_EQ(bridge.ToOurs(hours(5)), hours(7));
}

}  // namespace
}  // namespace terrane
