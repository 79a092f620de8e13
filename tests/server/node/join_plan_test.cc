#include "server/node/join_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/status.h"
#include "common/limits/feature_level.h"

namespace terrane::node {
namespace {

using ::testing::HasSubstr;

// A cluster whose first `nodes` nodes hold the metadata service and s1.
v1::StatusResponse Cluster(uint64_t nodes) {
  v1::StatusResponse cluster;
  cluster.set_cluster("c1");
  cluster.set_feature_level(2);
  v1::Shard* shard = cluster.add_shards();
  shard->set_name("s1");
  for (uint64_t number = 1; number <= nodes; ++number) {
    const std::string endpoint = StrCat("db", number, ":7420");
    v1::MetadataNode* node = cluster.add_metadata();
    node->set_replica_id(number);
    node->set_endpoint(endpoint);
    node->set_reachable(true);
    v1::ShardReplica* replica = shard->add_replicas();
    replica->set_replica_id(number);
    replica->set_endpoint(endpoint);
  }
  return cluster;
}

TEST(JoinPlanTest, TheFirstThreeNodesHoldBothGroups) {
  for (const uint64_t nodes : {1, 2}) {
    const auto file = PlanJoin(Cluster(nodes), {.address = "new:7420"});
    ASSERT_TRUE(file.ok()) << file.status();
    EXPECT_EQ(file->number, nodes + 1);
    EXPECT_EQ(file->shard, "s1");
    EXPECT_EQ(file->metadata_members.size(), nodes);
    EXPECT_EQ(file->shard_members.size(), nodes);
  }
}

TEST(JoinPlanTest, AFourthNodeNeedsAShard) {
  EXPECT_THAT(PlanJoin(Cluster(3), {.address = "new:7420"}).status().ToString(), HasSubstr("--shard s2"));
  const auto file = PlanJoin(Cluster(3), {.address = "new:7420", .shard = "s2"});
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_EQ(file->shard, "s2");
  EXPECT_TRUE(file->shard_members.empty()) << "it founds the shard";
  EXPECT_TRUE(file->metadata_members.empty()) << "there are three metadata nodes";
}

TEST(JoinPlanTest, AFourthNodeHearsOfASilentOne) {
  v1::StatusResponse cluster = Cluster(3);
  cluster.mutable_metadata(1)->set_reachable(false);
  EXPECT_THAT(PlanJoin(cluster, {.address = "new:7420"}).status().ToString(), HasSubstr("--replace 2"));
}

TEST(JoinPlanTest, KnowsWhetherANodeWasRemoved) {
  v1::StatusResponse cluster = Cluster(3);
  EXPECT_FALSE(WasRemoved(cluster, {.number = 4})) << "no leader has named the replicas";
  cluster.mutable_shards(0)->set_leader_endpoint("db1:7420");
  EXPECT_TRUE(WasRemoved(cluster, {.number = 4}));
  EXPECT_FALSE(WasRemoved(cluster, {.number = 3}));
  cluster.mutable_metadata()->RemoveLast();
  EXPECT_FALSE(WasRemoved(cluster, {.number = 3})) << "it has a replica";
  EXPECT_FALSE(WasRemoved(cluster, {.number = 4, .shard = "s2"})) << "nothing is known of its shard";
}

TEST(JoinPlanTest, TakesThePlaceOfANodeThatIsGone) {
  v1::StatusResponse cluster = Cluster(3);
  const JoinRequest request{.address = "new:7420", .replaces = "2"};
  EXPECT_THAT(PlanJoin(cluster, request).status().ToString(), HasSubstr("still answers"));
  cluster.mutable_metadata(1)->set_reachable(false);
  for (const std::string name : {"2", "db2:7420"}) {
    const auto file = PlanJoin(cluster, {.address = "new:7420", .replaces = name});
    ASSERT_TRUE(file.ok()) << file.status();
    EXPECT_EQ(file->number, 4u);
    EXPECT_EQ(file->replaces, 2u);
    EXPECT_EQ(file->metadata_members.size(), 3u);
    EXPECT_EQ(file->shard_members.size(), 3u);
  }
  EXPECT_THAT(PlanJoin(cluster, {.address = "new:7420", .replaces = "9"}).status().ToString(),
              HasSubstr("there is no node 9"));
}

TEST(JoinPlanTest, SaysWhatToDoInstead) {
  EXPECT_THAT(PlanJoin(Cluster(2), {.address = "db2:7420"}).status().ToString(), HasSubstr("still answers"));
  v1::StatusResponse old = Cluster(1);
  old.set_feature_level(1);
  EXPECT_THAT(PlanJoin(old, {.address = "new:7420"}).status().ToString(), HasSubstr("terrane upgrade finish"));
  v1::StatusResponse lost = Cluster(1);
  lost.mutable_metadata(0)->set_reachable(false);
  EXPECT_THAT(PlanJoin(lost, {.address = "new:7420", .replaces = "1"}).status().ToString(),
              HasSubstr("nothing to copy from"));
}

TEST(JoinPlanTest, AnEmptyNodeReturnsToThePlaceOfItsAddress) {
  v1::StatusResponse cluster = Cluster(3);
  cluster.mutable_metadata(1)->set_reachable(false);
  for (const char* replaces : {"", "2", "a node that it once replaced"}) {
    const NodeFile file = PlanJoin(cluster, {.address = "db2:7420", .replaces = replaces}).value();
    EXPECT_EQ(file.number, 2U);
    EXPECT_EQ(file.replaces, 0U);
    EXPECT_EQ(file.metadata_members.size(), 2U);
    EXPECT_EQ(file.shard_members.size(), 2U);
  }
}

// The same cluster, whose metadata service knows its nodes.
v1::StatusResponse ClusterWithRecords(uint64_t nodes, bool automatic) {
  v1::StatusResponse cluster = Cluster(nodes);
  cluster.set_feature_level(kNodesLevel);
  cluster.set_automatic_nodes(automatic);
  for (const v1::MetadataNode& member : cluster.metadata()) {
    v1::NodeInfo& node = *cluster.add_nodes();
    node.set_number(member.replica_id());
    node.set_address(member.endpoint());
    node.add_roles();
    node.add_roles()->set_shard("s1");
  }
  return cluster;
}

TEST(JoinPlanTest, ANodeIsASpareIfThePlannerDecidesOrNoShardNeedsIt) {
  const JoinRequest request{.address = "new:7420"};
  EXPECT_EQ(PlanJoin(ClusterWithRecords(3, false), request).value().shard, "");
  EXPECT_EQ(PlanJoin(ClusterWithRecords(2, false), request).value().shard, "s1");
  v1::StatusResponse cluster = ClusterWithRecords(2, true);
  const NodeFile spare = PlanJoin(cluster, request).value();
  EXPECT_EQ(spare.shard, "");
  EXPECT_EQ(spare.number, 0U);
  EXPECT_TRUE(spare.metadata_members.empty());
  EXPECT_EQ(PlanJoin(cluster, {.address = "new:7420", .shard = "s2"}).value().shard, "s2");
  cluster.mutable_nodes()->RemoveLast();
  EXPECT_EQ(PlanJoin(cluster, request).value().shard, "s1") << "a member has a process of its own";
}

TEST(JoinPlanTest, DoesNotTakeTheNumberOfANodeThatHasMovedAway) {
  v1::StatusResponse cluster = ClusterWithRecords(3, true);
  cluster.mutable_metadata(1)->set_reachable(false);
  EXPECT_EQ(PlanJoin(cluster, {.address = "db2:7420"}).value().number, 2U);
  cluster.mutable_nodes(1)->set_address("elsewhere:7420");
  EXPECT_EQ(PlanJoin(cluster, {.address = "db2:7420"}).value().number, 0U);
}

TEST(JoinPlanTest, ReplacesANodeThatHasLostItsRolesAlready) {
  v1::StatusResponse cluster = ClusterWithRecords(3, true);
  cluster.add_nodes()->set_number(4);
  EXPECT_EQ(PlanJoin(cluster, {.address = "new:7420", .replaces = "4"}).value().replaces, 4U);
}

}  // namespace
}  // namespace terrane::node
