#include "cluster/access/standing_queue.h"

#include <gtest/gtest.h>

namespace terrane::access {
namespace {

using std::chrono::milliseconds;
constexpr milliseconds kWait{200};

TEST(StandingQueueTest, AdmitsWhatEndsWithinTheWaitWhenMostRequestsAreSlow) {
  StandingQueue queue;
  EXPECT_EQ(queue.Update({.ended = 5000, .slow = 4000}, kWait), 2000);
  EXPECT_EQ(queue.Update({.ended = 200, .slow = 200}, kWait), StandingQueue::kLeastLimit);
}

TEST(StandingQueueTest, HasNoLimitWhenMostRequestsAreFastOrFewHaveEnded) {
  StandingQueue queue;
  EXPECT_EQ(queue.Update({.ended = 5000, .slow = 1000}, kWait), 0);
  EXPECT_EQ(queue.Update({.ended = 3, .slow = 3}, kWait), 0);
}

TEST(StandingQueueTest, LiftsTheLimitStepByStepWhenRequestsAreFastAgain) {
  StandingQueue queue;
  int64_t limit = queue.Update({.ended = 5000, .slow = 4000}, kWait);
  int steps = 0;
  for (; limit != 0 && steps < 100; ++steps) limit = queue.Update({.ended = 5000, .slow = 1000}, kWait);
  EXPECT_GT(steps, 5);
  EXPECT_LT(steps, 20);
}

}  // namespace
}  // namespace terrane::access
