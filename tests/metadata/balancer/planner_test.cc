#include "metadata/balancer/planner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/balancer/consolidation.h"
#include "metadata/balancer/small_cluster.h"

namespace terrane::balancer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST(PlannerTest, LeavesSmallDifferencesAlone) {
  SmallCluster cluster(2);
  cluster.AddMany(4, 1, 15, 200);
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
}

TEST(PlannerTest, MovesHalfOfTheChunksWhenTheShardsDouble) {
  SmallCluster cluster(4);
  cluster.snapshot.collections[0].hashed = true;
  cluster.AddMany(4, 1, 200, 1000);
  cluster.AddMany(4, 2, 200, 1100);
  const Plan plan = cluster.MakePlan();
  EXPECT_EQ(plan.steps.size(), 4U);
  for (const ShardSums& shard : plan.after) EXPECT_EQ(shard.chunks, 2);
}

TEST(PlannerTest, CountsAMovingChunkAtItsTarget) {
  SmallCluster cluster(2);
  cluster.Add(1, 200);
  Chunk& moving = cluster.Add(1, 200);
  moving.busy = true;
  moving.moving_to = 1;
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
}

TEST(PlannerTest, SplitsWhenNoChunkFitsTheGap) {
  SmallCluster cluster(2);
  cluster.Add(1, 800);
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 split"));
  cluster.snapshot.chunks[0].indivisible = true;
  EXPECT_THAT(StepsOf(cluster), IsEmpty()) << "a move would only swap the shards";
}

TEST(PlannerTest, MovesNeitherPinnedNorRestingChunks) {
  SmallCluster cluster(2);
  cluster.Add(1, 200).pinned = true;
  cluster.Add(1, 200).resting = true;
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
}

TEST(PlannerTest, SplitsAHotChunkOnlyIfThatSpreadsItsRequests) {
  for (const Shape shape : {Shape::kSpread, Shape::kOneKey, Shape::kWandering, Shape::kUnknown}) {
    SmallCluster cluster(2);
    cluster.Add(1, 100, 5000).shape = shape;
    cluster.Add(2, 100);
    EXPECT_EQ(StepsOf(cluster),
              shape == Shape::kSpread ? std::vector<std::string>{"0 split"} : std::vector<std::string>());
  }
}

TEST(PlannerTest, MovesOtherLoadAwayFromAHotKey) {
  SmallCluster cluster(2);
  cluster.Add(1, 10, 5000).shape = Shape::kOneKey;
  cluster.Add(1, 10, 1000);
  cluster.Add(2, 10);
  EXPECT_THAT(StepsOf(cluster), ElementsAre("1 to s2"));
}

TEST(PlannerTest, LeavesOrdinaryChunksAloneWhileAHotOneIsSplit) {
  SmallCluster cluster(2);
  cluster.Add(1, 100, 9000).shape = Shape::kSpread;
  cluster.AddMany(9, 1, 100, 400);
  cluster.AddMany(10, 2, 100, 400);
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 split"));
  cluster.snapshot.chunks[0].busy = true;
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
}

TEST(PlannerTest, MakesNoShardHotForTheSakeOfBytes) {
  SmallCluster cluster(2);
  cluster.AddMany(10, 1, 100, 1000);
  cluster.Add(2, 100, 10'000).pinned = true;
  const Plan plan = cluster.MakePlan();
  EXPECT_LE(plan.after[1].load, plan.load.high());
}

TEST(PlannerTest, DrainsLargestFirstAndNamesWhatCannotLeave) {
  SmallCluster cluster(3);
  cluster.snapshot.shards[2].draining = true;
  cluster.Add(3, 100).resting = true;
  cluster.Add(3, 300);
  cluster.Add(3, 50).pinned = true;
  cluster.Add(3, 9000).indivisible = true;
  EXPECT_THAT(StepsOf(cluster, Scope::kDrains), ElementsAre("1 to s1", "0 to s2"));
  const Plan plan = cluster.MakePlan(Scope::kDrains);
  ASSERT_EQ(plan.obstacles.size(), 2U);
  EXPECT_EQ(plan.obstacles[0].kind, Obstacle::Kind::kNoRoom);
  EXPECT_EQ(plan.obstacles[1].kind, Obstacle::Kind::kPinned);
}

TEST(PlannerTest, KeepsTheUnshardedCollectionsOfADatabaseTogether) {
  SmallCluster cluster(3);
  cluster.snapshot.shards[0].draining = true;
  cluster.AddUnsharded("a.one", 1, 100);
  cluster.AddUnsharded("b.one", 1, 150);
  cluster.AddUnsharded("a.two", 1, 100);
  EXPECT_THAT(StepsOf(cluster, Scope::kDrains), ElementsAre("0 to s2", "2 to s2", "1 to s3"));
  EXPECT_TRUE(cluster.MakePlan(Scope::kDrains).steps[1].follows);
  // The leader was lost after the first move.
  cluster.snapshot.chunks[0].shard = 2;
  EXPECT_THAT(StepsOf(cluster, Scope::kDrains), ElementsAre("2 to s3", "1 to s2"));
}

TEST(PlannerTest, MovesAWholeDatabaseOnWhenItsHomeIsFull) {
  SmallCluster cluster(3);
  cluster.snapshot.shards[0].draining = true;
  cluster.AddUnsharded("a.one", 1, 100);
  cluster.AddUnsharded("a.two", 2, 100);
  cluster.snapshot.shards[1].used_bytes = 8500 * kMegabyte;
  EXPECT_THAT(StepsOf(cluster, Scope::kDrains), ElementsAre("0 to s3"));
}

TEST(PlannerTest, DoesNotFillADiskUpToWhereItWouldBeRelieved) {
  SmallCluster cluster(2);
  cluster.AddMany(20, 1, 100);
  cluster.snapshot.shards[1].disk_bytes = 600 * kMegabyte;
  EXPECT_EQ(cluster.MakePlan().after[1].chunks, 4);
}

TEST(PlannerTest, WaitsForTheSpaceOfChunksThatHaveLeft) {
  SmallCluster cluster(2);
  cluster.Add(1, 500);
  cluster.Add(2, 500);
  cluster.snapshot.shards[0].used_bytes = 8800 * kMegabyte;
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 to s2"));
  cluster.snapshot.shards[0].freeing_bytes = 500 * kMegabyte;
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
}

TEST(PlannerTest, RelievesTheDiskOfAnIncompleteShard) {
  SmallCluster cluster(2);
  cluster.Add(1, 500);
  cluster.Add(2, 500);
  cluster.snapshot.shards[0].used_bytes = 8800 * kMegabyte;
  cluster.snapshot.shards[0].incomplete = true;
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 to s2"));
}

TEST(PlannerTest, BringsADatabaseToItsPinnedCollection) {
  SmallCluster cluster(2);
  cluster.AddUnsharded("a.large", 1, 500);
  cluster.AddUnsharded("a.small", 2, 1).pinned = true;
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 to s2"));
}

TEST(PlannerTest, SplitsAtTheBorderOfAZoneAndMovesItsChunks) {
  SmallCluster cluster(3);
  cluster.snapshot.shards[2].tags = {"eu"};
  cluster.snapshot.collections[0].zones = {{{"b", "cc"}, "eu"}};
  cluster.AddMany(4, 1, 1);
  EXPECT_THAT(StepsOf(cluster), ElementsAre("1 to s3", "2 split"));
  EXPECT_EQ(ZoneBorderIn(cluster.snapshot, 2), "cc");
  EXPECT_EQ(ZoneBorderIn(cluster.snapshot, 0), "");
}

TEST(PlannerTest, BalancesAZoneOnlyAmongItsShards) {
  SmallCluster cluster(3);
  cluster.snapshot.shards[0].tags = cluster.snapshot.shards[1].tags = {"eu"};
  cluster.snapshot.collections[0].zones = {{{"", std::nullopt}, "eu"}};
  cluster.AddMany(6, 1, 200);
  const Plan plan = cluster.MakePlan();
  EXPECT_EQ(plan.after[1].chunks, 3);
  EXPECT_EQ(plan.after[2].chunks, 0);
}

TEST(PlannerTest, RelievesADiskAtTheWarningOnlyIfAsked) {
  SmallCluster cluster(2);
  cluster.AddMany(2, 1, 500);
  cluster.AddMany(2, 2, 500);
  cluster.snapshot.shards[0].used_bytes = 7200 * kMegabyte;
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
  cluster.policy.moves_at_warning = true;
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 to s2")) << "and the bytes do not bring another one back";
}

TEST(PlannerTest, SplitsLargeChunksAndMergesSmallOnesOfOneCopy) {
  SmallCluster cluster(1);
  cluster.Add(1, 1001);
  cluster.Add(1, 5).copy = 9;
  cluster.Add(1, 5).copy = 9;
  cluster.Add(1, 5);
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 split", "1 merge"));
  cluster.snapshot.chunks[2].young = true;
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 split"));
}

TEST(PlannerTest, MergesByMovesDownToFourChunksOnAShard) {
  SmallCluster cluster(1);
  cluster.AddMany(6, 1, 1);
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 merge", "2 merge"));
  cluster.snapshot.chunks[0].busy = cluster.snapshot.chunks[1].busy = true;
  EXPECT_THAT(StepsOf(cluster), ElementsAre("2 merge"));
}

TEST(PlannerTest, ComparesNothingWhileFiguresAreMissing) {
  SmallCluster cluster(2);
  cluster.AddMany(4, 1, 200);
  cluster.snapshot.unsettled = "a shard is new";
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
}

TEST(PlannerTest, KeepsEveryRuleInRandomClusters) {
  for (uint64_t seed = 1; seed <= 3000; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const auto shards = static_cast<int>(random.Between(1, 6));
    SmallCluster cluster(shards);
    for (Shard& shard : cluster.snapshot.shards) {
      shard.answers = !random.OneIn(8);
      shard.draining = random.OneIn(6);
      if (random.OneIn(2)) shard.tags = {"eu"};
    }
    cluster.snapshot.collections[0].hashed = random.OneIn(2);
    if (random.OneIn(2)) cluster.snapshot.collections[0].zones = {{{"d", "ii"}, "eu"}};
    for (int i = 0; i < 24; ++i) {
      const auto shard = static_cast<ShardIndex>(random.Between(1, shards));
      const int64_t megabytes = random.OneIn(3) ? random.Between(0, 5) : random.Between(0, 1100);
      Chunk& chunk =
          i < 20 ? cluster.Add(shard, megabytes) : cluster.AddUnsharded(StrCat("db", i % 2, ".c", i), shard, megabytes);
      chunk.load = random.OneIn(4) ? static_cast<float>(random.Between(0, 5000)) : 0;
      chunk.shape = static_cast<Shape>(random.Below(4));
      chunk.pinned = random.OneIn(10);
      chunk.busy = random.OneIn(10);
    }
    const Plan plan = cluster.MakePlan();
    std::set<ChunkIndex> named;
    for (const Step& step : plan.steps) {
      const Chunk& chunk = cluster.snapshot.chunks[step.chunk];
      ASSERT_TRUE(named.insert(step.chunk).second);
      ASSERT_TRUE(step.kind != Step::Kind::kMerge || named.insert(step.chunk + 1).second);
      ASSERT_TRUE(!chunk.busy && cluster.snapshot.shards[chunk.shard].answers);
      if (step.kind == Step::Kind::kSplit) {
        ASSERT_FALSE(cluster.snapshot.collections[chunk.collection].unsharded);
        continue;
      }
      const Shard& target = cluster.snapshot.shards[step.target];
      ASSERT_TRUE(!chunk.pinned && target.answers && !target.draining);
      if (step.kind == Step::Kind::kMerge) continue;
      ASSERT_NE(step.target, chunk.shard);
      ASSERT_TRUE(ZoneOf(cluster.snapshot, step.chunk) == nullptr || !target.tags.empty());
    }
  }
}

// Four copies of four chunks each, on s1.
SmallCluster WithFourCopies(int shards) {
  SmallCluster cluster(shards);
  for (uint32_t i = 0; i < 16; ++i) cluster.Add(1, 100).copy = 1 + i % 4;
  return cluster;
}

// By copy: the targets of its moving chunks.
std::map<uint32_t, std::multiset<ShardIndex>> TargetsOfCopies(const SmallCluster& cluster) {
  std::map<uint32_t, std::multiset<ShardIndex>> targets;
  for (const Step& step : cluster.MakePlan().steps) {
    if (step.kind == Step::Kind::kMove) targets[cluster.snapshot.chunks[step.chunk].copy].insert(step.target);
  }
  return targets;
}

TEST(PlannerTest, GivesWholeCopiesToANewShard) {
  const auto targets = TargetsOfCopies(WithFourCopies(2));
  ASSERT_EQ(targets.size(), 2U);
  for (const auto& [copy, shards] : targets) EXPECT_THAT(shards, ElementsAre(1, 1, 1, 1));
}

TEST(PlannerTest, DividesOnlyOneCopyOfASource) {
  const auto targets = TargetsOfCopies(WithFourCopies(3));
  std::multiset<size_t> moving;
  for (const auto& [copy, shards] : targets) moving.insert(shards.size());
  EXPECT_THAT(moving, ElementsAre(2, 4, 4));
}

TEST(PlannerTest, DrainsEachCopyToOneShard) {
  SmallCluster cluster = WithFourCopies(3);
  cluster.snapshot.shards[0].draining = true;
  const auto targets = TargetsOfCopies(cluster);
  ASSERT_EQ(targets.size(), 4U);
  for (const auto& [copy, shards] : targets) EXPECT_EQ(shards.count(*shards.begin()), 4U);
}

TEST(PlannerTest, PairsSourcesWithTargetsWhenTheShardsDouble) {
  SmallCluster cluster(8);
  for (ShardIndex shard = 1; shard <= 4; ++shard) cluster.AddMany(6, shard, 100);
  std::set<std::pair<ShardIndex, ShardIndex>> pairs;
  for (const Step& step : cluster.MakePlan().steps)
    pairs.emplace(cluster.snapshot.chunks[step.chunk].shard, step.target);
  EXPECT_EQ(pairs.size(), 4U);
}

TEST(ConsolidationTest, DrainsTheEmptiestShardsWhileTheOthersHaveRoom) {
  SmallCluster cluster(4);
  for (const auto& [shard, megabytes] : {std::pair(1U, 1000), {2U, 5000}, {3U, 2000}, {4U, 3000}})
    cluster.Add(shard, megabytes);
  EXPECT_THAT(*ChooseShardsToDrain(cluster.snapshot, cluster.policy, {}), ElementsAre(0, 2));
  EXPECT_THAT(*ChooseShardsToDrain(cluster.snapshot, cluster.policy, {.keep = 3}), ElementsAre(0));
  EXPECT_THAT(MessageOf(ChooseShardsToDrain(cluster.snapshot, cluster.policy, {.keep = 1}).status()),
              HasSubstr("no room"));
  cluster.snapshot.chunks[0].pinned = true;
  EXPECT_THAT(*ChooseShardsToDrain(cluster.snapshot, cluster.policy, {}), ElementsAre(2, 3));
}

TEST(ConsolidationTest, KeepsShardsWithMoreReplicasAndThoseThatRunTheMetadataService) {
  SmallCluster cluster(3);
  cluster.Add(1, 1);
  cluster.Add(2, 2);
  cluster.Add(3, 3);
  ConsolidationWish wish{.keep = 2, .worth = {{.replicas = 3}, {.runs_metadata = true}, {}}};
  EXPECT_THAT(*ChooseShardsToDrain(cluster.snapshot, cluster.policy, wish), ElementsAre(2));
  wish.keep = 1;
  EXPECT_THAT(*ChooseShardsToDrain(cluster.snapshot, cluster.policy, wish), ElementsAre(1, 2));
  cluster.snapshot.chunks[2].pinned = true;
  EXPECT_THAT(MessageOf(ChooseShardsToDrain(cluster.snapshot, cluster.policy, wish).status()),
              HasSubstr("s3 has pinned chunks, and s1 has more replicas than s3"));
}

TEST(ConsolidationTest, DrainsIncompleteShardsFirstAndNeedsRoomOnTheOthers) {
  SmallCluster cluster(4);
  for (uint32_t shard = 1; shard <= 4; ++shard) cluster.Add(shard, 10);
  cluster.snapshot.shards[0].incomplete = cluster.snapshot.shards[1].incomplete = true;
  const ConsolidationWish wish{.keep = 2, .worth = {{}, {}, {.replicas = 3}, {.replicas = 3}}};
  EXPECT_THAT(*ChooseShardsToDrain(cluster.snapshot, cluster.policy, wish), ElementsAre(0, 1));
  cluster.snapshot.shards[2].used_bytes = cluster.snapshot.shards[3].used_bytes = 9000 * kMegabyte;
  EXPECT_THAT(MessageOf(ChooseShardsToDrain(cluster.snapshot, cluster.policy, wish).status()), HasSubstr("no room"));
}

TEST(ConsolidationTest, KeepsBusyShardsAndTheLastOneOfAZone) {
  SmallCluster cluster(2);
  cluster.snapshot.shards[0].tags = {"eu"};
  cluster.snapshot.collections[0].zones = {{{"", "b"}, "eu"}};
  cluster.Add(1, 1);
  cluster.Add(2, 100);
  EXPECT_THAT(*ChooseShardsToDrain(cluster.snapshot, cluster.policy, {}), ElementsAre(1));
  cluster.snapshot.shards[0].incomplete = true;
  EXPECT_FALSE(ChooseShardsToDrain(cluster.snapshot, cluster.policy, {}).ok());
  cluster.snapshot.shards[0].incomplete = false;
  cluster.snapshot.chunks[1].load = 1500;
  EXPECT_THAT(MessageOf(ChooseShardsToDrain(cluster.snapshot, cluster.policy, {}).status()),
              HasSubstr("1500 requests/s"));
}

}  // namespace
}  // namespace terrane::balancer
