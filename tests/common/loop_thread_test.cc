#include "common/runtime/loop_thread.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "common/runtime/periodic.h"

namespace terrane {
namespace {

TEST(LoopThreadTest, KeepsAPokeForTheNextPauseAndUsesItOnce) {
  LoopThread loop;
  loop.Poke();
  EXPECT_TRUE(loop.Sleep({}));
  EXPECT_TRUE(loop.IsCalled());
  EXPECT_TRUE(loop.Pause(LoopThread::kUntilPoked));
  EXPECT_TRUE(loop.was_poked());
  EXPECT_FALSE(loop.IsCalled());
  EXPECT_TRUE(loop.Pause({}));
  EXPECT_FALSE(loop.was_poked());
}

TEST(LoopThreadTest, StopEndsEveryPauseAndWaitsForTheBody) {
  LoopThread loop;
  bool has_ended = false;
  loop.Start([&] { has_ended = !loop.Sleep(LoopThread::kUntilPoked) && !loop.Pause(LoopThread::kUntilPoked); });
  loop.Stop();
  EXPECT_TRUE(has_ended);
  EXPECT_TRUE(loop.stopping());
}

TEST(LoopThreadTest, APeriodicRunsAtOnceUnlessItIsToldToPauseFirst) {
  std::promise<void> ran;
  std::atomic<int> late_runs = 0;
  Periodic late(
      LoopThread::kUntilPoked, [&] { ++late_runs; }, Periodic::First::kAfterPause);
  const Periodic early(LoopThread::kUntilPoked, [&] { ran.set_value(); });
  ran.get_future().wait();
  late.Stop();
  EXPECT_EQ(late_runs, 0);
}

}  // namespace
}  // namespace terrane
