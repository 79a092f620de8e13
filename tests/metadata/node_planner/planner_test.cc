#include "metadata/node_planner/planner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metadata/node_planner/node_world.h"
#include "metadata/node_planner/outlook.h"
#include "metadata/node_planner/stops.h"

namespace terrane::node_planner {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class NodePlannerTest : public ::testing::Test {
 protected:
  // Nodes 1 to 3 hold the metadata service and s1, the next three s2, and so on.
  void Begin(NodeIndex shards, NodeIndex spares) {
    snapshot_ = {};
    for (NodeIndex index = 0; index < 3 * shards + spares; ++index)
      snapshot_.nodes.push_back(
          {.number = index + 1, .domain = index, .host = index, .runs_shard = index < 3 * shards});
    AddGroup("", 0);
    for (NodeIndex shard = 0; shard < shards; ++shard) AddGroup("s" + std::to_string(shard + 1), 3 * shard);
  }
  void AddGroup(const std::string& shard, NodeIndex first) {
    Group& group =
        snapshot_.groups.emplace_back(Group{.shard = shard, .leader_rests = true, .has_chunks = !shard.empty()});
    for (NodeIndex index = first; index < first + 3; ++index)
      group.members.push_back({.replica = index + 1, .node = index, .host = index, .leads = index == first});
  }
  void Silence(uint64_t number, int seconds) {
    NodeAt(number).answers = false;
    NodeAt(number).silent = std::chrono::seconds(seconds);
    for (Group& group : snapshot_.groups) {
      for (Member& member : group.members) member.answers = member.answers && member.replica != number;
    }
  }
  Node& NodeAt(uint64_t number) { return snapshot_.nodes[number - 1]; }
  std::vector<std::string> Steps() const {
    std::vector<std::string> texts;
    for (const Step& step : MakePlan(snapshot_, policy_).steps) texts.push_back(step.text);
    return texts;
  }

  Snapshot snapshot_;
  Policy policy_{.automatic = true};
};

TEST_F(NodePlannerTest, ForeseesWhatBecomesOfASilentNode) {
  Begin(2, 1);
  Silence(5, 20);
  EXPECT_TRUE(Outlook::IfTheyStaySilent(snapshot_, policy_).Replaces({4}));
  EXPECT_FALSE(Outlook::IfTheyStaySilent(snapshot_, {.automatic = false}).Replaces({4}));
  EXPECT_TRUE(Outlook::IfTheyRetire(snapshot_, {.automatic = false}).Replaces({4}));
  Begin(2, 0);
  Silence(5, 20);
  for (const auto foresee : {Outlook::IfTheyStaySilent, Outlook::IfTheyRetire}) {
    EXPECT_FALSE(foresee(snapshot_, policy_).Replaces({4})) << "there is no spare";
    EXPECT_EQ(foresee(snapshot_, policy_).DrainedShardOf({4}), "s2");
  }
}

TEST_F(NodePlannerTest, ReplacesASilentNodeAfterItsTimeUnlessItIsHeldOrThePlannerIsOff) {
  Begin(1, 1);
  Silence(2, 299);
  EXPECT_THAT(Steps(), IsEmpty());
  Silence(2, 300);
  EXPECT_THAT(Steps(), ElementsAre("node 4 joins shard s1, because node 2 has been silent for 300 s",
                                   "node 4 joins the metadata service, because node 2 has been silent for 300 s"));
  NodeAt(2).held = true;
  EXPECT_THAT(Steps(), IsEmpty());
  NodeAt(2).held = policy_.automatic = false;
  EXPECT_THAT(Steps(), IsEmpty());
  NodeAt(2).retiring = true;
  EXPECT_THAT(Steps(),
              ElementsAre(HasSubstr("s1, because node 2 retires"), HasSubstr("service, because node 2 retires")));
}

TEST_F(NodePlannerTest, WaitsForARestartThatItHasAskedFor) {
  Begin(1, 1);
  policy_.replace_after = std::chrono::seconds(5);
  Silence(2, 10);
  NodeAt(2).restarting = true;
  EXPECT_THAT(Steps(), IsEmpty());
  snapshot_.groups[1].members[1].voter = false;
  EXPECT_THAT(Steps(), IsEmpty());
}

TEST_F(NodePlannerTest, GivesTheLastNodesOfASplitTheirFullTime) {
  Begin(1, 1);
  Silence(2, 900);
  snapshot_.since_pause = std::chrono::seconds(100);
  EXPECT_THAT(Steps(), IsEmpty());
  EXPECT_THAT(MakePlan(snapshot_, policy_).countdowns, ElementsAre(HasSubstr("node 2 has another 200 s")));
  snapshot_.since_pause = std::chrono::seconds(300);
  EXPECT_EQ(Steps().size(), 2U);
}

TEST_F(NodePlannerTest, AnEmptyDirectoryTakesOverOnlyANodeThatNoGroupNeeds) {
  Begin(2, 0);
  EXPECT_THAT(WhyNotTakeOver(snapshot_, 4), HasSubstr("still answers"));
  NodeAt(5).silent = std::chrono::seconds(60);
  EXPECT_THAT(WhyNotTakeOver(snapshot_, 4), HasSubstr("still answers")) << "its leader hears it";
  Silence(5, 60);
  EXPECT_EQ(WhyNotTakeOver(snapshot_, 4), "");
  Silence(6, 60);
  EXPECT_EQ(WhyNotTakeOver(snapshot_, 4), "shard s2 has no majority without it");
}

TEST_F(NodePlannerTest, DrainsWithoutASpareAndStopsWhenOneAppears) {
  Begin(2, 0);
  Silence(5, 300);
  EXPECT_THAT(Steps(), ElementsAre(HasSubstr("shard s2 drains")));
  snapshot_.groups[2].drain_obstacle = "a chunk is pinned";
  EXPECT_THAT(Steps(), IsEmpty());
  EXPECT_THAT(MakePlan(snapshot_, policy_).waits, ElementsAre(HasSubstr("It cannot drain: a chunk is pinned")));
  Begin(2, 1);
  Silence(5, 300);
  snapshot_.groups[2].drain = Group::Drain::kAutomatic;
  EXPECT_THAT(Steps(), ElementsAre("shard s2 no longer drains, because node 7 is a spare"));
  snapshot_.groups[2].has_chunks = false;
  EXPECT_THAT(Steps(), ElementsAre(HasSubstr("shard s2 is removed")));
}

TEST_F(NodePlannerTest, MakesAShardOfSteadySparesInDifferentDomainsAndKeepsTheReserve) {
  Begin(1, 4);
  NodeAt(5).domain = NodeAt(4).domain;
  EXPECT_THAT(MakePlan(snapshot_, policy_).chosen, ElementsAre(3, 5, 6));
  snapshot_.removed_shards = {"s2"};
  EXPECT_THAT(Steps(), ElementsAre("node 4 begins shard s3, because the cluster has 4 spares and keeps 0"));
  policy_.spares = 2;
  EXPECT_THAT(Steps(), IsEmpty());
  policy_.spares = 1;
  NodeAt(7).unsteady = true;
  EXPECT_THAT(Steps(), IsEmpty());
}

TEST_F(NodePlannerTest, KeepsSparesForAShardThatHasNotReportedYet) {
  Begin(1, 4);
  snapshot_.groups.push_back(
      {.shard = "s2", .members = {{.replica = 4, .node = 3, .answers = false}}, .has_leader = false});
  EXPECT_THAT(Steps(), IsEmpty());
  EXPECT_THAT(MakePlan(snapshot_, policy_).chosen, ElementsAre(4, 5));
}

TEST_F(NodePlannerTest, TakesTheSpareFromAnotherDomain) {
  Begin(2, 2);
  NodeAt(7).domain = NodeAt(4).domain;
  Silence(5, 300);
  EXPECT_THAT(Steps(), ElementsAre(HasSubstr("node 8 joins shard s2")));
}

TEST_F(NodePlannerTest, MovesASingleNodeToAnotherMachine) {
  Begin(1, 0);
  snapshot_.nodes.pop_back();
  for (Group& group : snapshot_.groups) {
    group.members.pop_back();
    group.members[1].voter = false;
  }
  EXPECT_THAT(Steps(), IsEmpty());
  NodeAt(1).retiring = true;
  EXPECT_THAT(Steps(), ElementsAre(HasSubstr("node 2 gets a vote in shard s1"),
                                   HasSubstr("node 2 gets a vote in the metadata")));
  for (Group& group : snapshot_.groups) group.members[1].voter = true;
  EXPECT_THAT(Steps(), ElementsAre(HasSubstr("node 2 takes the lead"), HasSubstr("node 2 takes the lead")));
  for (Group& group : snapshot_.groups) std::swap(group.members[0].leads, group.members[1].leads);
  EXPECT_THAT(Steps(), ElementsAre(HasSubstr("node 1 leaves shard s1"), HasSubstr("node 1 leaves the metadata")));
}

TEST_F(NodePlannerTest, SpreadsTheLeadersOfSeparateProcesses) {
  Begin(3, 0);
  snapshot_.nodes.clear();
  for (Group& group : snapshot_.groups) {
    group.leader_rests = false;
    for (Member& member : group.members)
      member = {.replica = member.host % 3 + 1, .host = member.host % 3, .leads = member.leads};
  }
  EXPECT_THAT(Steps(), ElementsAre(HasSubstr("replica 2 takes the lead of shard s1"),
                                   HasSubstr("replica 3 takes the lead of shard s2")));
  policy_.automatic = false;
  EXPECT_THAT(Steps(), IsEmpty());
}

TEST_F(NodePlannerTest, SpreadsNoLeaderToASlowDisk) {
  Begin(3, 0);
  snapshot_.nodes.clear();
  for (Group& group : snapshot_.groups) {
    group.leader_rests = false;
    for (Member& member : group.members) {
      const Place host = member.host % 3;
      member = {.replica = host + 1, .host = host, .leads = member.leads, .slow_disk = host == 1};
    }
  }
  EXPECT_THAT(Steps(),
              ::testing::AllOf(::testing::Not(IsEmpty()), ::testing::Each(HasSubstr("replica 3 takes the lead"))));
  for (Group& group : snapshot_.groups) {
    for (Member& member : group.members) member.slow_disk = true;
  }
  EXPECT_THAT(Steps(), IsEmpty());
}

TEST_F(NodePlannerTest, SaysWhyANodeMustNotStop) {
  Begin(2, 1);
  EXPECT_EQ(WhyNotStop(snapshot_, 3), "");
  NodeAt(5).held = true;
  EXPECT_EQ(WhyNotStop(snapshot_, 3), "shard s2 would lose its majority, because node 5 is under maintenance");
  Silence(2, 4);
  EXPECT_EQ(WhyNotStop(snapshot_, 0), "the metadata service would lose its majority, because node 2 does not answer");
  EXPECT_EQ(WhyNotStop(snapshot_, 6), "");
}

TEST(NodeWorldTest, HoldsItsRules) {
  for (uint64_t seed = 1; seed <= 300; ++seed)
    ASSERT_EQ(RunWorld(seed, /*with_regions=*/false).failure, "") << "seed " << seed;
}

TEST(NodeWorldTest, HoldsItsRulesWithRegions) {
  int with_ten_copies = 0;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    const WorldResult result = RunWorld(seed, /*with_regions=*/true);
    ASSERT_EQ(result.failure, "") << "seed " << seed;
    with_ten_copies += result.has_ten_copies ? 1 : 0;
  }
  EXPECT_GT(with_ten_copies, 10);
}

}  // namespace
}  // namespace terrane::node_planner
