#include <gtest/gtest.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <future>
#include <optional>
#include <thread>
#include <utility>

#include "net/frames/loop.h"

namespace terrane::frames {
namespace {

constexpr std::chrono::milliseconds kLimit{2};
constexpr std::chrono::milliseconds kPatience = LastingLag::kPatienceInQueueTimes * kLimit;

// Brings requests in every round, until the loop lags behind at the last of them.
class BusySocket final : public Loop::Watcher {
 public:
  // The loop stands still for `stall` in the first round.
  BusySocket(int requests, std::chrono::milliseconds stall, int most_rounds)
      : requests_(requests), stall_(stall), rounds_left_(most_rounds) {}
  ~BusySocket() override { close(fd); }
  void OnReady(uint32_t) override {
    std::this_thread::sleep_for(2 * kLimit + std::exchange(stall_, {}));  // the work
    for (int i = 1; i < requests_; ++i) EXPECT_FALSE(Loop::Current()->LagsBehind(kLimit));
    const bool lags = Loop::Current()->LagsBehind(kLimit);
    if (!lags && --rounds_left_ > 0) return;
    Loop::Current()->Forget(fd);
    lagged.set_value(lags);
  }

  const int fd = eventfd(1, EFD_CLOEXEC);  // always readable
  std::promise<bool> lagged;

 private:
  const int requests_;
  std::chrono::milliseconds stall_;
  int rounds_left_;
};

// nullopt: the loop does not lag.
std::optional<std::chrono::nanoseconds> UntilLag(int requests, std::chrono::milliseconds stall, int most_rounds) {
  Loop loop("test");
  const auto socket = std::make_shared<BusySocket>(requests, stall, most_rounds);
  const MonotonicTime began = Clock::System()->Now();
  loop.Post([&] {
    loop.LagsBehind(kLimit);  // rounds are measured from now on
    loop.Watch(socket->fd, EPOLLIN, socket);
  });
  if (!socket->lagged.get_future().get()) return std::nullopt;
  return Clock::System()->Now() - began;
}

TEST(LaggingLoopTest, LagsOnlyAfterLongRoundsInARow) {
  EXPECT_GE(UntilLag(Loop::kRequestsWithoutLag + 1, {}, 10'000), kPatience);
}

TEST(LaggingLoopTest, TakesTimeToCatchUpAfterAStall) {
  EXPECT_GE(UntilLag(Loop::kRequestsWithoutLag + 1, kPatience, 10'000),
            (1 + LastingLag::kCatchingUpInStalls) * kPatience);
}

TEST(LaggingLoopTest, DoesNotLagWithTheConnectionsOfOneDriver) {
  EXPECT_EQ(UntilLag(100, {}, LastingLag::kPatienceInQueueTimes), std::nullopt);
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
