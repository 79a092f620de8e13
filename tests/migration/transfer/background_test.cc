#include "migration/transfer/background.h"

#include <gtest/gtest.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <future>

#include "migration/transfer/pacer.h"

namespace terrane::shard {
namespace {

int NiceOfThisThread() {
  return getpriority(PRIO_PROCESS, static_cast<id_t>(gettid()));
}

bool MayReturnToTheUsualPriority() {
  const auto lower_and_return = [] {
    const auto thread = static_cast<id_t>(gettid());
    return setpriority(PRIO_PROCESS, thread, 1) == 0 && setpriority(PRIO_PROCESS, thread, 0) == 0;
  };
  return std::async(std::launch::async, lower_and_return).get();
}

TEST(BackgroundTest, AnUrgentMoveHasThePriorityOfRequestsIfTheProcessMayRaiseIt) {
  const bool may_raise = MayReturnToTheUsualPriority();
  RequestLatencies latencies;
  Pacer pacer(&latencies, [] { return Pacer::Health(); });
  const auto work = [&](bool is_urgent) {
    terrane::v1::MovePace pace = pacer.UsualPace();
    pace.set_urgent(is_urgent);
    pacer.Pace(1, Pacer::Side::kSource, pace, [] { return false; });
  };
  std::async(std::launch::async, [&] {
    YieldToRequests();
    const int low = NiceOfThisThread();
    EXPECT_GT(low, 0);
    const IdleWork idle;
    work(/*is_urgent=*/false);
    work(/*is_urgent=*/true);
    EXPECT_NE(sched_getscheduler(0), SCHED_IDLE);
    EXPECT_EQ(NiceOfThisThread(), may_raise ? 0 : low);
    work(/*is_urgent=*/false);
    EXPECT_EQ(NiceOfThisThread(), low);
  }).get();
}

}  // namespace
}  // namespace terrane::shard
