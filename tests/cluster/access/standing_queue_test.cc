#include "cluster/access/standing_queue.h"

#include <gtest/gtest.h>

namespace terrane::access {
namespace {

using std::chrono::milliseconds;
constexpr milliseconds kQueueTime{50};
constexpr StandingQueue::Interval kFast{.ended = 5000, .slow = 1000, .slow_time = 1000 * milliseconds(300)};

StandingQueue::Interval Slow(milliseconds wait = milliseconds(300), int64_t ended = 5000) {
  return {.ended = ended, .slow = ended, .slow_time = ended * wait};
}

// How long it takes until these intervals bring a limit.
milliseconds UntilLimit(StandingQueue& queue, const StandingQueue::Interval& interval = Slow()) {
  int intervals = 1;
  while (queue.Update(interval, kQueueTime) == 0 && intervals < 1000) ++intervals;
  return intervals * StandingQueue::kInterval;
}

TEST(StandingQueueTest, AdmitsWhatEndsWithinTheWaitWhenMostRequestsStaySlow) {
  StandingQueue queue;
  EXPECT_EQ(UntilLimit(queue), milliseconds(3500));
  EXPECT_EQ(queue.Update(Slow(), kQueueTime), 2000);
  EXPECT_EQ(queue.Update(Slow(milliseconds(300), 200), kQueueTime), StandingQueue::kLeastLimit);
}

TEST(StandingQueueTest, HasNoLimitWhenMostRequestsAreFastOrFewHaveEnded) {
  StandingQueue queue;
  for (int i = 0; i < 100; ++i) EXPECT_EQ(queue.Update(kFast, kQueueTime), 0);
  for (int i = 0; i < 100; ++i) EXPECT_EQ(queue.Update(Slow(milliseconds(300), 3), kQueueTime), 0);
}

TEST(StandingQueueTest, GivesTheBacklogOfAStallFourTimesItsLengthUpToHalfAMinute) {
  for (const auto& [stall, patience] : {std::pair(2000, 8000), {5000, 20'000}, {600'000, 30'000}}) {
    StandingQueue queue;
    EXPECT_EQ(queue.Update(Slow(milliseconds(stall)), kQueueTime), 0);
    EXPECT_EQ(UntilLimit(queue), milliseconds(patience));
  }
}

TEST(StandingQueueTest, DoesNotAddUpShortStalls) {
  StandingQueue queue;
  for (int i = 0; i < 100; ++i) EXPECT_EQ(queue.Update(i % 6 == 0 ? kFast : Slow(), kQueueTime), 0);
}

TEST(StandingQueueTest, LiftsTheLimitStepByStepWhenRequestsAreFastAgain) {
  StandingQueue queue;
  UntilLimit(queue);
  EXPECT_GT(queue.Update(kFast, kQueueTime), 2000);
  EXPECT_EQ(queue.Update(Slow(), kQueueTime), 2000);  // the overload had not ended
  int steps = 1;
  while (queue.Update(kFast, kQueueTime) != 0 && steps < 100) ++steps;
  EXPECT_GT(steps, 5);
  EXPECT_LT(steps, 20);
  EXPECT_EQ(queue.Update(Slow(), kQueueTime), 0);
}

}  // namespace
}  // namespace terrane::access
