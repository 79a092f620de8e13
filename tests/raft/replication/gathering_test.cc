#include "raft/replication/gathering.h"

#include <gtest/gtest.h>

namespace terrane::replication {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr microseconds kFastSync(100);

Gathering WithCommitsOf(MonotonicTime time) {
  Gathering gathering;
  for (uint64_t position = 1; position <= 100; ++position) {
    gathering.NoteProposed(Position(position), MonotonicTime(0));
    gathering.NoteCommitted(Position(position - 1), time / 2);
    gathering.NoteCommitted(Position(position), time);
  }
  return gathering;
}

TEST(GatheringTest, FewClientsNeverWait) {
  Gathering gathering = WithCommitsOf(milliseconds(1));
  for (const size_t open : {1, 2, 3}) {
    gathering.Begin(open, kFastSync);
    EXPECT_FALSE(gathering.Holds(1)) << open;
  }
}

TEST(GatheringTest, ManyClientsWaitForHalfOfThemAsLongAsACommitTakes) {
  Gathering gathering = WithCommitsOf(microseconds(500));
  EXPECT_EQ(std::chrono::round<microseconds>(gathering.Begin(16, kFastSync)), microseconds(500));
  EXPECT_TRUE(gathering.Holds(7));
  EXPECT_FALSE(gathering.Holds(8));
  gathering.Begin(10'000, kFastSync);
  EXPECT_FALSE(gathering.Holds(16));
  gathering.End();
  EXPECT_FALSE(gathering.Holds(1));
  EXPECT_EQ(WithCommitsOf(milliseconds(60)).Begin(16, kFastSync), milliseconds(2)) << "between regions";
}

TEST(GatheringTest, ALargeProposalWaitsOnlyForASlowDisk) {
  Gathering gathering = WithCommitsOf(milliseconds(1));
  gathering.Begin(16, kFastSync);
  gathering.NoteWaiting(1 << 20);
  EXPECT_FALSE(gathering.Holds(1));
  EXPECT_EQ(gathering.Begin(1, milliseconds(320)), milliseconds(10));
  gathering.NoteWaiting(1 << 20);
  EXPECT_TRUE(gathering.Holds(1000));
}

}  // namespace
}  // namespace terrane::replication
