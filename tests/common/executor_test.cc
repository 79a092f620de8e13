#include "common/runtime/executor.h"

#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <latch>
#include <thread>

#include "common/runtime/timer.h"
#include "support/await.h"

namespace terrane {
namespace {

TEST(ExecutorTest, StopRunsWhatIsQueuedAndRefusesMore) {
  Executor executor("test", 2);
  std::atomic<int> ran = 0;
  for (int i = 0; i < 1000; ++i) ASSERT_TRUE(executor.Post([&ran] { ++ran; }));
  executor.Stop();
  EXPECT_EQ(ran, 1000);
  EXPECT_FALSE(executor.Post([] {}));
}

TEST(ExecutorTest, AFullQueueRefuses) {
  std::promise<void> started, release;  // outlive the tasks
  Executor executor("test", 1, /*max_queued=*/2);
  ASSERT_TRUE(executor.Post([&] {
    started.set_value();
    release.get_future().wait();
  }));
  started.get_future().wait();
  EXPECT_TRUE(executor.Post([] {}));
  EXPECT_TRUE(executor.Post([] {}));
  EXPECT_FALSE(executor.Post([] {}));
  release.set_value();
}

TEST(ExecutorTest, HasThreadsOnlyWhileTasksNeedThem) {
  std::latch all_run(50);
  Executor executor("test", 50, 100, /*idle_time=*/std::chrono::milliseconds(5));
  EXPECT_EQ(executor.threads(), 0);
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(executor.Post([&] { all_run.arrive_and_wait(); }));
  all_run.wait();
  EXPECT_TRUE(testing::Await([&] { return executor.threads() == 0; }));
  std::promise<void> again;
  ASSERT_TRUE(executor.Post([&] { again.set_value(); }));
  again.get_future().wait();
  executor.Stop();
}

TEST(ExecutorTest, AWorkerDoesNotInheritALowPriority) {
  const auto nice = [] { return getpriority(PRIO_PROCESS, static_cast<id_t>(gettid())); };
  std::promise<int> of_worker;
  Executor executor("test", 1);
  std::thread([&] {
    ASSERT_EQ(setpriority(PRIO_PROCESS, static_cast<id_t>(gettid()), 19), 0);
    ASSERT_TRUE(executor.Post([&] { of_worker.set_value(nice()); }));
  }).join();
  EXPECT_EQ(of_worker.get_future().get(), nice());
}

TEST(TimerTest, RunsInTheOrderOfTimesAndCancels) {
  Timer timer;
  std::promise<std::string> order;
  std::string seen;
  timer.After(std::chrono::milliseconds(20), [&] { order.set_value(seen + "b"); });
  timer.After(std::chrono::milliseconds(5), [&] { seen += "a"; });
  const Timer::Id never = timer.After(std::chrono::milliseconds(10), [&] { seen += "x"; });
  EXPECT_TRUE(timer.Cancel(never));
  EXPECT_FALSE(timer.Cancel(never));
  EXPECT_EQ(order.get_future().get(), "ab");
}

TEST(TimerTest, StopRunsTheRestEarly) {
  Timer timer;
  bool ran = false;
  timer.After(std::chrono::hours(1), [&] { ran = true; });
  timer.Stop();
  EXPECT_TRUE(ran);
}

}  // namespace
}  // namespace terrane
