#include "common/runtime/clock_poll.h"

#include <gtest/gtest.h>

#include <vector>

#include "common/base/strings.h"

namespace terrane {
namespace {

using Kind = ClockVerdict::Kind;

constexpr WallTime kRight = std::chrono::hours(500'000);
constexpr WallTime kAhead = kRight + std::chrono::hours(1);
constexpr WallTime kBehind = kRight - std::chrono::seconds(3);

ClockVote Fresh(WallTime zero, const std::string& machine = "") {
  return {machine, zero, false, std::nullopt};
}
ClockVote Steady(WallTime zero, WallTime standing = kRight) {
  return {"", zero, false, standing};
}
ClockVote Jumped(WallTime zero) {
  return {"", zero, true, kRight};
}

std::pair<Kind, WallTime> VerdictOn(const std::vector<ClockVote>& votes, ClockPoll::Electorate electorate,
                                    MonotonicTime now = ClockPoll::kOpening) {
  ClockPoll poll(MonotonicTime(0));
  for (const ClockVote& vote : votes) poll.Vote(StrCat(poll.size()), vote, now);
  const ClockVerdict verdict = poll.Count(electorate, now);
  return {verdict.kind, verdict.zero};
}

TEST(ClockPollTest, OutvotesOneWrongClock) {
  for (const WallTime wrong : {kAhead, kBehind}) {
    EXPECT_EQ(VerdictOn({Fresh(wrong), Fresh(kRight), Fresh(kRight)}, {3, 3}), std::pair(Kind::kSure, kRight));
    EXPECT_EQ(VerdictOn({Jumped(wrong), Steady(kRight), Steady(kRight)}, {3, 3}), std::pair(Kind::kSure, kRight));
  }
}

TEST(ClockPollTest, ANewLeaderWaitsForAMajority) {
  const MonotonicTime early(1);
  EXPECT_EQ(VerdictOn({Fresh(kAhead)}, {3, 1}, early).first, Kind::kWait);
  EXPECT_EQ(VerdictOn({Fresh(kBehind), Fresh(kRight)}, {3, 3}, early).first, Kind::kWait);
  EXPECT_EQ(VerdictOn({Fresh(kRight), Fresh(kRight)}, {3, 3}, early), std::pair(Kind::kSure, kRight));
  EXPECT_EQ(VerdictOn({Fresh(kRight)}, {1, 1}, early), std::pair(Kind::kSure, kRight));
  EXPECT_EQ(VerdictOn({Fresh(kAhead)}, {3, 3}).first, Kind::kTooFew) << "its peers have an older version";
}

TEST(ClockPollTest, AJumpOfAllClocksCountsOnlyWhenItHasLasted) {
  EXPECT_EQ(VerdictOn({Jumped(kAhead), Jumped(kAhead), Jumped(kAhead)}, {3, 3}), std::pair(Kind::kUnsure, kRight));
  EXPECT_EQ(VerdictOn({Steady(kAhead), Steady(kAhead), Jumped(kAhead)}, {3, 3}), std::pair(Kind::kSure, kAhead));
  EXPECT_EQ(VerdictOn({Jumped(kRight), Jumped(kRight), Jumped(kRight)}, {3, 3}), std::pair(Kind::kSure, kRight));
  EXPECT_EQ(VerdictOn({Jumped(kAhead)}, {1, 1}), std::pair(Kind::kUnsure, kRight));
  EXPECT_EQ(VerdictOn({Steady(kAhead)}, {1, 1}), std::pair(Kind::kSure, kAhead));
}

TEST(ClockPollTest, ATieKeepsTheStandingTimeOrElseTakesTheEarlierOne) {
  for (const WallTime wrong : {kAhead, kBehind}) {
    EXPECT_EQ(VerdictOn({Steady(wrong), Steady(kRight)}, {2, 1}), std::pair(Kind::kSure, kRight));
    EXPECT_EQ(VerdictOn({Fresh(wrong), Steady(kRight)}, {2, 1}), std::pair(Kind::kSure, kRight));
  }
  EXPECT_EQ(VerdictOn({Fresh(kAhead), Fresh(kRight)}, {2, 1}), std::pair(Kind::kSure, kRight));
  EXPECT_EQ(VerdictOn({Fresh(kAhead), Fresh(kRight), Fresh(kBehind)}, {3, 3}), std::pair(Kind::kUnsure, kRight));
}

TEST(ClockPollTest, SilenceMakesNoMajorityOfWrongClocks) {
  ClockPoll poll(MonotonicTime(0));
  poll.Vote("a", Steady(kRight), MonotonicTime(0));
  poll.Vote("b", Steady(kRight), MonotonicTime(0));
  const MonotonicTime later = 2 * ClockPoll::kVoteLasts;
  poll.Vote("leader", Steady(kAhead), later);
  const ClockVerdict verdict = poll.Count({3, 1}, later);
  EXPECT_EQ(poll.size(), 1U);
  EXPECT_EQ(std::pair(verdict.kind, verdict.zero), std::pair(Kind::kUnsure, kRight));
}

TEST(ClockPollTest, AMachineWithManyProcessesHasOneVote) {
  const ClockVote crowd = Fresh(kAhead, "a");
  EXPECT_EQ(VerdictOn({crowd, crowd, crowd, Fresh(kRight, "b"), Fresh(kRight, "c")}, {3, 3}),
            std::pair(Kind::kSure, kRight));
}

}  // namespace
}  // namespace terrane
