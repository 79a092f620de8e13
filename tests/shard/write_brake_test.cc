#include "shard/write/write_brake.h"

#include <gtest/gtest.h>

#include "migration/transfer/tail_speed.h"

namespace terrane::shard {
namespace {

// How many writes of 1 KiB pass in a second, if one client sends them without a pause.
int64_t WritesInASecond(double lag) {
  WriteBrake brake;
  MonotonicTime now = std::chrono::seconds(1);
  brake.Update({.compaction_lag = lag}, now);
  int64_t writes = 0;
  for (; now < std::chrono::seconds(2); ++writes) now += brake.Admit(1024, now);
  return writes;
}

TEST(WriteBrakeTest, SlowsWritersStepByStep) {
  EXPECT_NEAR(WritesInASecond(0.5), 32 << 10, 10);
  EXPECT_NEAR(WritesInASecond(0.6), 16 << 10, 10);
  EXPECT_NEAR(WritesInASecond(1), 1 << 10, 10);
}

TEST(WriteBrakeTest, LimitsADelayAndLetsGo) {
  WriteBrake brake;
  const MonotonicTime now = std::chrono::seconds(1);
  brake.Update({.compaction_lag = 1, .is_stalled = true}, now);
  EXPECT_EQ(brake.Admit(48 << 20, now).count(), 0);
  EXPECT_EQ(brake.Admit(1, now), WriteBrake::kLongestDelay);
  brake.Update({.is_stalled = true}, now + WriteBrake::kInterval);
  EXPECT_FALSE(brake.IsOn());
  EXPECT_EQ(brake.totals().delayed, WriteBrake::kLongestDelay);
  EXPECT_EQ(brake.totals().stalled, WriteBrake::kInterval);
}

TEST(TailSpeedTest, LargeEntriesCountByTheirBytes) {
  TailSpeed speed;
  speed.Note(50'000, 0, 0.01);  // of other chunks
  for (int i = 0; i < 5; ++i) speed.Note(1, 1 << 20, 0.01);
  const double early = speed.EntriesPerSecond();
  for (int i = 0; i < 150; ++i) speed.Note(1, 1 << 20, 0.01);
  EXPECT_LT(early, 1e6);
  EXPECT_NEAR(speed.EntriesPerSecond(), 100, 2);
}

}  // namespace
}  // namespace terrane::shard
