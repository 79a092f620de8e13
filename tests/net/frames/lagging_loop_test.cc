#include <gtest/gtest.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <future>
#include <thread>
#include <vector>

#include "net/frames/loop.h"

namespace terrane::frames {
namespace {

// Brings requests in every round, and notes whether the loop lags behind at the last of them.
class BusySocket final : public Loop::Watcher {
 public:
  static constexpr std::chrono::milliseconds kLimit{5};
  static constexpr size_t kRounds = 8;

  explicit BusySocket(int requests) : requests_(requests) {}
  ~BusySocket() override { close(fd); }
  void OnReady(uint32_t) override {
    std::this_thread::sleep_for(2 * kLimit);  // the work
    for (int i = 1; i < requests_; ++i) EXPECT_FALSE(Loop::Current()->LagsBehind(kLimit));
    lagged_.push_back(Loop::Current()->LagsBehind(kLimit));
    if (lagged_.size() < kRounds) return;
    Loop::Current()->Forget(fd);
    ended.set_value(lagged_);
  }

  const int fd = eventfd(1, EFD_CLOEXEC);  // always readable
  std::promise<std::vector<bool>> ended;

 private:
  const int requests_;
  std::vector<bool> lagged_;
};

TEST(LaggingLoopTest, LagsOnlyAfterLongRoundsInARow) {
  Loop loop("test");
  // The second time, the loop has had nothing to do in between.
  for (int time = 0; time < 2; ++time) {
    const auto socket = std::make_shared<BusySocket>(Loop::kRequestsWithoutLag + 1);
    loop.Post([&] { loop.Watch(socket->fd, EPOLLIN, socket); });
    const std::vector<bool> lagged = socket->ended.get_future().get();
    EXPECT_FALSE(lagged.front());
    EXPECT_TRUE(lagged.back());
    for (int round = 0; round < 2; ++round) {
      const auto passed = std::make_shared<std::promise<void>>();
      loop.Post([passed] { passed->set_value(); });
      passed->get_future().wait();
    }
  }
}

TEST(LaggingLoopTest, DoesNotLagWithTheConnectionsOfOneDriver) {
  Loop loop("test");
  const auto socket = std::make_shared<BusySocket>(100);
  loop.Post([&] { loop.Watch(socket->fd, EPOLLIN, socket); });
  EXPECT_EQ(socket->ended.get_future().get(), std::vector<bool>(BusySocket::kRounds, false));
}

TEST(LaggingLoopTest, BeginsTheNextRoundOnlyAfterGathering) {
  constexpr std::chrono::milliseconds kGathering(20);
  std::promise<std::chrono::nanoseconds> between;
  Loop loop("test");
  loop.Post([&] {
    loop.GatherFor(kGathering);
    loop.Post([&, asked = Clock::System()->Now()] { between.set_value(Clock::System()->Now() - asked); });
  });
  EXPECT_GE(between.get_future().get(), kGathering);
}

}  // namespace
}  // namespace terrane::frames
