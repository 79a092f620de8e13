#include "common/runtime/task.h"

#include <gtest/gtest.h>

#include <functional>
#include <thread>
#include <vector>

namespace terrane {
namespace {

using TakeNumber = std::function<void(int)>;

// A thread that runs its tasks when the test says so.
struct ThreadWithQueue {
  static constexpr bool kIsOneThread = true;

  void Run(std::function<void()> task) const {
    if (std::this_thread::get_id() == id) return task();
    queue->push_back(std::move(task));
  }

  static inline std::vector<std::function<void()>>* queue = nullptr;
  std::thread::id id = std::this_thread::get_id();
};

struct Continued {
  int number = 0;
  std::thread::id thread;
};

template <typename Where>
Detached AwaitNumber(std::function<void(TakeNumber)> start, Continued* continued) {
  const int number = co_await Callback<int, Where>([&](auto then) { start(then); });
  *continued = {number, std::this_thread::get_id()};
}

TEST(CallbackTest, StaysOnItsThreadIfTheCallbackComesAtOnce) {
  Continued continued;
  AwaitNumber<OnThreadOfCallback>([](TakeNumber then) { std::thread(then, 1).join(); }, &continued);
  EXPECT_EQ(continued.number, 1);
  EXPECT_EQ(continued.thread, std::this_thread::get_id());
  AwaitNumber<ThreadWithQueue>([](TakeNumber then) { then(2); }, &continued);
  EXPECT_EQ(continued.number, 2);
}

TEST(CallbackTest, ContinuesOnTheThreadOfALaterCallback) {
  Continued continued;
  TakeNumber later;
  AwaitNumber<OnThreadOfCallback>([&](TakeNumber then) { later = std::move(then); }, &continued);
  std::thread other(later, 1);
  const std::thread::id id = other.get_id();
  other.join();
  EXPECT_EQ(continued.number, 1);
  EXPECT_EQ(continued.thread, id);
}

TEST(CallbackTest, ReturnsToItsOwnThreadIfAskedTo) {
  std::vector<std::function<void()>> queue;
  ThreadWithQueue::queue = &queue;
  Continued continued;
  AwaitNumber<ThreadWithQueue>([](TakeNumber then) { std::thread(then, 1).join(); }, &continued);
  ThreadWithQueue::queue = nullptr;
  EXPECT_EQ(continued.number, 0);
  ASSERT_EQ(queue.size(), 1U);
  queue.front()();
  EXPECT_EQ(continued.number, 1);
  EXPECT_EQ(continued.thread, std::this_thread::get_id());
}

}  // namespace
}  // namespace terrane
