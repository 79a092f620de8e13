// A replica meets an entry that only newer programs know. It waits for such a program, and takes part until then.
#include <gtest/gtest.h>

#include "support/replica_group.h"

namespace terrane::replication {
namespace {

using testing::Await;
using testing::ReplicaGroup;

using Strings = std::vector<std::string>;

TEST(NewerProgramTest, AFollowerWaitsStoresEntriesAndVotes) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t leader = group.Leader();
  const uint64_t old = leader % 3 + 1;
  const uint64_t third = 6 - leader - old;
  group[old].machine.DoNotKnow("new");
  for (const std::string entry : {"a", "new", "b"}) {
    ASSERT_EQ(group.Propose(leader, entry).outcome, ProposeOutcome::kApplied);
  }
  ASSERT_TRUE(Await([&] { return !group[old].log->Statistics().held_up.empty(); }));
  EXPECT_EQ(group[old].machine.Data(), Strings{"a"});
  // Without the third replica, each entry needs the disk of the old one.
  group.Stop(third);
  ASSERT_EQ(group.Propose(leader, "c").outcome, ProposeOutcome::kApplied);
  EXPECT_TRUE(group[old].Fatal().ok());

  // It is started with a newer program.
  group.Stop(old);
  group[old].machine.DoNotKnow("");
  ASSERT_TRUE(group.Start(old).ok());
  EXPECT_TRUE(group.AwaitEqual(4));
  EXPECT_EQ(group[old].log->Statistics().held_up, "");
}

TEST(NewerProgramTest, AnElectedReplicaPassesTheLeadershipOn) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t leader = group.Leader();
  group[leader].machine.DoNotKnow("new");
  EXPECT_EQ(group.Propose(leader, "new").outcome, ProposeOutcome::kUnknown) << "others have applied it";
  ASSERT_NE(group.Leader(leader), 0u);
  ASSERT_TRUE(group.ProposeSomewhere("b"));
  EXPECT_TRUE(group[leader].machine.Data().empty());
  EXPECT_TRUE(group[leader].Fatal().ok());
}

TEST(NewerProgramTest, MembersReportTheirFeatureLevels) {
  ReplicaGroup group(3, [](ReplicatedLog::Options* options) {
    options->feature_level = static_cast<uint32_t>(options->identity.replica.value() + 10);
  });
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t leader = group.Leader();
  EXPECT_TRUE(Await([&] {
    const std::vector<MemberStatus> members = group[leader].log->Members();
    return members[0].feature_level == 11 && members[1].feature_level == 12 && members[2].feature_level == 13;
  }));
}

}  // namespace
}  // namespace terrane::replication
