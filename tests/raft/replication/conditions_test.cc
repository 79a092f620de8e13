// When a leader finds that another member is better connected.
#include "raft/replication/conditions.h"

#include <gtest/gtest.h>

namespace terrane::replication {
namespace {

// Member 3 answers both others at the start, and the leader never again. Returns whether the leader would hand over.
bool HandsOver(bool third_reaches_follower) {
  using std::chrono::milliseconds;
  const ReplicaId second(2), third(3);
  Conditions leader, follower;
  follower.Calls(third, milliseconds(0));
  follower.Hears(third, std::nullopt);
  for (milliseconds now(0); now < milliseconds(10'000); now += milliseconds(50)) {
    leader.Calls(third, now);
    if (third_reaches_follower && now.count() % 800 == 0) {
      follower.Hears(third, std::nullopt);
      follower.Calls(third, now);
    }
    if (leader.Calls(second, now)) {
      v1::ReplicaCondition condition;
      follower.AddUnheard(now, &condition);
      leader.Hears(second, condition);
    } else {
      leader.Hears(second, std::nullopt);
    }
    if (!leader.BetterConnected(now).empty()) return true;
  }
  return false;
}

TEST(ConditionsTest, ALeaderHandsOverToAFollowerThatHearsTheLostMember) {
  EXPECT_TRUE(HandsOver(/*third_reaches_follower=*/true));
}

TEST(ConditionsTest, ALeaderStaysWhenAMemberDiesRightAfterTheElection) {
  EXPECT_FALSE(HandsOver(/*third_reaches_follower=*/false));
}

}  // namespace
}  // namespace terrane::replication
