#include "shard/jobs/aging_time.h"

#include <gtest/gtest.h>

namespace terrane::shard {
namespace {

TEST(AgingTimeTest, FollowsALeapOfHybridTimeOnlyAfterALifetime) {
  using std::chrono::minutes;
  constexpr WallTime kStart = std::chrono::hours(500'000);
  constexpr minutes kLeap(50);
  AgingTime time(minutes(30));
  for (minutes now(0); now < minutes(200); ++now) {
    const WallTime wall = kStart + now;
    const WallTime log = now < kLeap ? wall : kStart + std::chrono::years(1) + now / 2;
    const WallTime aged = time.At(now, wall, log);
    if (now < kLeap + minutes(30)) {
      EXPECT_EQ(aged, wall) << now.count();
    } else if (now >= kLeap + minutes(60)) {
      EXPECT_LE(aged, log) << now.count();
      EXPECT_GE(aged, log - minutes(1)) << now.count();
    }
  }
}

}  // namespace
}  // namespace terrane::shard
