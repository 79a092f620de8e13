#include "common/runtime/scheduler.h"

#include <gmock/gmock.h>

#include <atomic>
#include <future>
#include <map>

#include "common/runtime/long_turns.h"
#include "common/runtime/machine_cores.h"
#include "support/await.h"

namespace terrane {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(LongTurnsTest, UsersGetEqualTimeHoweverManyRequestsTheyHave) {
  LongTurns turns(1);
  std::map<LongTurns::Request, uint32_t> users;
  for (int i = 0; i < 20; ++i) users[turns.Enter(1)] = 1;
  users[turns.Enter(2)] = 2;
  for (const auto& [request, user] : users) turns.Ask(request, {});
  std::map<uint32_t, int> had;
  for (int i = 0; i < 1000; ++i) {
    const LongTurns::Request running = turns.Grant({}).at(0);
    ++had[users[running]];
    turns.Ask(running, LongTurns::kTurn);
  }
  EXPECT_NEAR(had[2], 500, 2);
}

TEST(LongTurnsTest, ALateUserCannotClaimThePast) {
  LongTurns turns(1);
  const LongTurns::Request early = turns.Enter(1);
  turns.Ask(early, std::chrono::hours(1));
  ASSERT_THAT(turns.Grant({}), ElementsAre(early));
  const LongTurns::Request late = turns.Enter(2);
  turns.Ask(late, {});
  turns.Ask(early, LongTurns::kTurn);
  int in_a_row = 0;
  for (; in_a_row < 100 && turns.Grant({}).at(0) == late; ++in_a_row) turns.Ask(late, LongTurns::kTurn);
  EXPECT_THAT(in_a_row, ::testing::AllOf(::testing::Ge(1), ::testing::Le(4)));
}

TEST(LongTurnsTest, ALightRequestPassesHeavyOnesWhichEndInTheirOrder) {
  LongTurns turns(1);
  const LongTurns::Request first = turns.Enter(1), second = turns.Enter(1), light = turns.Enter(1);
  turns.Ask(second, LongTurns::kHeavyFrom);
  turns.Ask(first, LongTurns::kHeavyFrom);
  turns.Ask(light, LongTurns::kTurn);
  EXPECT_THAT(turns.Grant({}), ElementsAre(light));
  turns.Leave(light, LongTurns::kTurn);
  EXPECT_THAT(turns.Grant({}), ElementsAre(first));
  turns.Ask(first, LongTurns::kTurn);
  EXPECT_THAT(turns.Grant({}), ElementsAre(first));
}

TEST(LongTurnsTest, ARequestThatBlocksLosesItsTurn) {
  LongTurns turns(1);
  const LongTurns::Request blocks = turns.Enter(1), waits = turns.Enter(1);
  turns.Ask(blocks, {});
  turns.Ask(waits, {});
  EXPECT_THAT(turns.Grant({}), ElementsAre(blocks));
  EXPECT_THAT(turns.Grant(LongTurns::kTurn), IsEmpty());
  EXPECT_THAT(turns.Grant(LongTurns::kForfeit), ElementsAre(waits));
}

TEST(SchedulerTest, AShortTaskRunsWhileEndlessOnesOutnumberThePlaces) {
  const int endless = ThreadsForTheDisk() + 5;
  std::atomic<bool> ends = false;
  std::promise<void> short_has_run;
  Scheduler scheduler("test");
  for (int i = 0; i < endless; ++i) {
    ASSERT_TRUE(scheduler.Post([&ends] {
      while (!ends) Scheduler::TakeTurn(1, std::nullopt, [&ends] { return ends.load(); });
    }));
  }
  ASSERT_TRUE(scheduler.Post([&] { short_has_run.set_value(); }));
  auto has_run = short_has_run.get_future();
  EXPECT_TRUE(testing::Await([&] { return has_run.wait_for(std::chrono::seconds(0)) == std::future_status::ready; }));
  EXPECT_TRUE(testing::Await([&] { return Scheduler::Count().long_requests == endless; }));
  ends = true;
  scheduler.Stop();
  EXPECT_EQ(Scheduler::Count().long_requests, 0);
}

}  // namespace
}  // namespace terrane
