#include "metadata/balancer/arrival.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_join.h"
#include "metadata/balancer/small_cluster.h"

namespace terrane::balancer {
namespace {

using ::testing::ElementsAre;

SmallCluster ClusterForArrivals(int shards) {
  SmallCluster cluster(shards);
  cluster.policy.spreads = true;
  for (Shard& shard : cluster.snapshot.shards) shard.cache_bytes = 20'000 * kMegabyte;
  return cluster;
}

// The shards of each collection, such as "0 1".
std::vector<std::string> PlacesOf(const SmallCluster& cluster, std::vector<Arriving> arriving) {
  for (Arriving& one : arriving) one.bytes *= kMegabyte;
  std::vector<std::string> places;
  for (const ArrivalPlan::Place& place : PlanArrival(cluster.snapshot, cluster.policy, arriving).places)
    places.push_back(absl::StrJoin(place.shards, " "));
  return places;
}

TEST(ArrivalTest, GivesEachDatabaseTheEmptiestShard) {
  SmallCluster cluster = ClusterForArrivals(3);
  EXPECT_THAT(PlacesOf(cluster, {{"a.x", 100}, {"b.x", 3000}, {"b.y", 10}, {"c.x", 2000}, {"d.x", 900, true}}),
              ElementsAre("2", "0", "0", "1", ""));
  cluster.AddUnsharded("a.old", 1, 500);
  EXPECT_THAT(PlacesOf(cluster, {{"a.x", 100}, {"b.x", 3000}}), ElementsAre("0", "1")) << "a database stays together";
}

TEST(ArrivalTest, SpreadsWhatNoDiskOrCacheHolds) {
  SmallCluster cluster = ClusterForArrivals(3);
  EXPECT_THAT(PlacesOf(cluster, {{"a.x", 15'000}, {"a.y", 500}}), ElementsAre("0 1 2", "0"));
  EXPECT_THAT(PlacesOf(cluster, {{"a.x", 15'000, false, true}}), ElementsAre("0"));
  EXPECT_THAT(PlacesOf(cluster, {{"a.x", 3000}}), ElementsAre("0"));
  for (Shard& shard : cluster.snapshot.shards) shard.cache_bytes = 1000 * kMegabyte;
  EXPECT_THAT(PlacesOf(cluster, {{"a.x", 3000}}), ElementsAre("0 1 2"));
  cluster.policy.spreads = false;
  EXPECT_THAT(PlacesOf(cluster, {{"a.x", 3000}}), ElementsAre("0"));
}

TEST(ArrivalTest, LeavesOutShardsWithoutRoom) {
  SmallCluster cluster = ClusterForArrivals(4);
  cluster.snapshot.shards[0].used_bytes = 6900 * kMegabyte;
  cluster.snapshot.shards[3].draining = true;
  EXPECT_THAT(PlacesOf(cluster, {{"a.x", 9000}}), ElementsAre("1 2"));
  for (Shard& shard : cluster.snapshot.shards) shard.draining = true;
  EXPECT_THAT(PlacesOf(cluster, {{"a.x", 9000}}), ElementsAre(""));
}

}  // namespace
}  // namespace terrane::balancer
