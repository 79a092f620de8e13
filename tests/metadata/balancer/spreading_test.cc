#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>

#include "common/base/random.h"
#include "metadata/balancer/growth_watch.h"
#include "metadata/balancer/small_cluster.h"
#include "metadata/balancer/spread_watch.h"

namespace terrane::balancer {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Begins with one unsharded collection on s1, and carries out plans.
struct GrowingCluster : SmallCluster {
  GrowingCluster(int shards, int64_t megabytes, uint64_t seed = 1) : SmallCluster(shards), random(seed) {
    policy.spreads = true;
    AddUnsharded("app.users", 1, megabytes);
  }
  void SetCaches(int64_t megabytes) {
    for (Shard& shard : snapshot.shards) shard.cache_bytes = megabytes * kMegabyte;
  }
  Collection& users() { return snapshot.collections[1]; }

  void Move(Chunk& chunk, ShardIndex target) {
    snapshot.shards[chunk.shard].used_bytes -= chunk.bytes;
    snapshot.shards[target].used_bytes += chunk.bytes;
    moved_bytes += chunk.shard == target ? 0 : chunk.bytes;
    chunk.shard = target;
    chunk.copy = static_cast<uint32_t>(random.Next());
  }

  void CarryOut(const Step& step) {
    Chunk& chunk = snapshot.chunks[step.chunk];
    Collection& collection = snapshot.collections[chunk.collection];
    const auto next = snapshot.chunks.begin() + step.chunk + 1;
    EXPECT_FALSE(collection.waits);
    if (step.kind == Step::Kind::kMove) return Move(chunk, step.target);
    if (step.kind == Step::Kind::kRespread) {
      collection.field = collection.best_field;
    } else if (step.kind == Step::Kind::kUnspread) {
      collection.field.clear();
      collection.unsharded = true;
      collection.spread = false;
      Move(chunk, step.target);
      for (; snapshot.HasNext(step.chunk); snapshot.chunks.erase(snapshot.chunks.begin() + step.chunk + 1)) {
        Move(snapshot.chunks[step.chunk + 1], step.target);
        chunk.bytes += snapshot.chunks[step.chunk + 1].bytes;
        chunk.load += snapshot.chunks[step.chunk + 1].load;
      }
    } else if (step.kind == Step::Kind::kSpread) {
      collection.unsharded = false;
      collection.spread = collection.waits = true;
      if (step.need == Step::Need::kPays) collection.field = collection.best_field;
    } else if (step.kind == Step::Kind::kMerge) {
      Move(chunk, step.target);
      Move(*next, step.target);
      chunk.bytes += next->bytes;
      chunk.load += next->load;
      snapshot.chunks.erase(next);
    } else {
      Chunk right = chunk;
      right.min = StrCat(random.Next());
      right.bytes = chunk.bytes * random.Between(48, 52) / 100;
      right.load = chunk.load * static_cast<float>(random.Between(50 - skew, 50 + skew)) / 100;
      chunk.bytes -= right.bytes;
      chunk.load -= right.load;
      snapshot.chunks.insert(next, right);
    }
  }

  // Returns whether the planner comes to an end. No chunk ever rests, so goals that fight would never do so.
  bool Settle(Scope scope = Scope::kEverything) {
    for (int round = 0; round < 300; ++round) {
      std::vector<Step> steps = MakePlan(scope).steps;
      if (steps.empty() && std::ranges::none_of(snapshot.collections, &Collection::waits)) return true;
      std::ranges::sort(steps, std::greater(), &Step::chunk);
      EXPECT_EQ(std::ranges::adjacent_find(steps, {}, &Step::chunk), steps.end());
      for (const Step& step : steps) CarryOut(step);
      for (Collection& collection : snapshot.collections) collection.waits = collection.waits && !random.OneIn(3);
    }
    return false;
  }

  // The greatest difference of a shard's part of the collection from the mean, from 0 on.
  double Unevenness(uint32_t collection) const {
    std::vector<double> bytes(snapshot.shards.size());
    double mean = 0;
    for (const Chunk& chunk : snapshot.chunks) {
      if (chunk.collection != collection) continue;
      bytes[chunk.shard] += static_cast<double>(chunk.bytes);
      mean += static_cast<double>(chunk.bytes) / static_cast<double>(bytes.size());
    }
    return std::max(std::ranges::max(bytes) - mean, mean - std::ranges::min(bytes)) / mean;
  }

  Random random;
  int skew = 0;  // by so many percent, the load of a half may differ from 50
  int64_t moved_bytes = 0;
};

TEST(SpreadingTest, SpreadsOnlyAsManyCollectionsAsItMust) {
  GrowingCluster cluster(3, 600);
  cluster.AddUnsharded("app.accounts", 1, 40);
  cluster.AddUnsharded("app.sessions", 1, 200);
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 spread", "2 spread"));
  for (const Step& step : cluster.MakePlan().steps) cluster.CarryOut(step);
  EXPECT_THAT(StepsOf(cluster), IsEmpty()) << "while they wait for their indexes";
  ASSERT_TRUE(cluster.Settle());
  EXPECT_TRUE(cluster.snapshot.collections[2].unsharded);
  EXPECT_LE(cluster.moved_bytes, 570 * kMegabyte);
}

TEST(SpreadingTest, PrefersMovesOfWholeDatabases) {
  GrowingCluster cluster(2, 600);
  cluster.AddUnsharded("blog.posts", 1, 600).resting = true;
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 to s2"));
  cluster.snapshot.chunks[0].resting = true;
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
}

TEST(SpreadingTest, SpreadsOneOfThreeEqualDatabasesOnTwoShards) {
  GrowingCluster cluster(2, 600);
  cluster.AddUnsharded("blog.posts", 1, 600);
  cluster.AddUnsharded("wiki.pages", 1, 600);
  ASSERT_TRUE(cluster.Settle());
  EXPECT_EQ(std::ranges::count(cluster.snapshot.collections, true, &Collection::spread), 1);
}

TEST(SpreadingTest, ObeysEachReasonAgainstIt) {
  const std::vector<std::function<void(GrowingCluster&)>> reasons = {
      [](GrowingCluster& c) { c.policy.spreads = false; },
      [](GrowingCluster& c) { c.users().stays_whole = "it is capped"; },
      [](GrowingCluster& c) { c.users().off = true; },
      [](GrowingCluster& c) { c.snapshot.chunks[0].pinned = true; },
      [](GrowingCluster& c) { c.snapshot.chunks[0].busy = true; },
      [](GrowingCluster& c) { c.snapshot.unsettled = "a shard is new"; },
      [](GrowingCluster& c) { c.snapshot.shards.push_back({.name = "s3", .answers = false}); },
      [](GrowingCluster& c) { c.snapshot.shards[1].incomplete = true; },
      [](GrowingCluster& c) { c.snapshot.shards[1].used_bytes = 8000 * kMegabyte; },
  };
  for (size_t i = 0; i < reasons.size(); ++i) {
    GrowingCluster cluster(2, 6000);
    cluster.AddUnsharded("app.small", 1, 40);
    ASSERT_THAT(StepsOf(cluster), ElementsAre("0 spread"));
    reasons[i](cluster);
    EXPECT_THAT(StepsOf(cluster), IsEmpty()) << i;
  }
}

TEST(SpreadingTest, SpreadsForLoadOnlyIfItLastsAndCanBeDivided) {
  GrowingCluster cluster(2, 5);
  cluster.snapshot.chunks[0].load = 6000;
  cluster.snapshot.chunks[0].shape = Shape::kSpread;
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
  cluster.users().long_busy = true;
  cluster.users().relief = 1.4;
  EXPECT_THAT(StepsOf(cluster), IsEmpty()) << "it would not pay";
  cluster.users().relief = 2;
  GrowingCluster ascending = cluster;
  ascending.snapshot.chunks[0].shape = Shape::kWandering;
  EXPECT_THAT(StepsOf(ascending), IsEmpty());
  ascending.users().best_field = "_id";
  EXPECT_EQ(ascending.MakePlan().steps.size(), 1U) << "a hash divides new keys";
  ASSERT_TRUE(cluster.Settle());
  EXPECT_NEAR(cluster.MakePlan().now[1].load, 3000, 500);
}

TEST(SpreadingTest, SpreadsForBytesOnlyWhatPaysOrMust) {
  GrowingCluster cluster(3, 600);
  cluster.AddUnsharded("app.sessions", 1, 300);
  cluster.SetCaches(1000);
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
  const auto needs = [&] {
    std::vector<std::pair<ChunkIndex, Step::Need>> all;
    for (const Step& step : cluster.MakePlan().steps) all.emplace_back(step.chunk, step.need);
    return all;
  };
  cluster.SetCaches(800);
  EXPECT_THAT(needs(), ElementsAre(std::pair(0U, Step::Need::kCache)));
  cluster.snapshot.collections[2].relief = 2;
  EXPECT_THAT(needs(), ElementsAre(std::pair(1U, Step::Need::kPays))) << "the rest then fits";
  cluster.snapshot.collections[2].held = true;
  cluster.SetCaches(1000);
  EXPECT_THAT(needs(), IsEmpty());
  cluster.snapshot.shards[0].used_bytes = 7500 * kMegabyte;
  EXPECT_THAT(needs(), ElementsAre(std::pair(0U, Step::Need::kDisk)));
}

TEST(SpreadingTest, TakesBackASpreadThatHasStoppedPayingIfItFits) {
  const std::vector<std::function<void(GrowingCluster&)>> reasons = {
      [](GrowingCluster& c) { c.policy.spreads = false; },
      [](GrowingCluster& c) { c.users().long_unpaying = false; },
      [](GrowingCluster& c) { c.users().held = true; },
      [](GrowingCluster& c) { c.users().off = true; },
      [](GrowingCluster& c) { c.snapshot.reshards = true; },
      [](GrowingCluster& c) { c.snapshot.chunks[1].pinned = true; },
      [](GrowingCluster& c) { c.SetCaches(1100); },
      [](GrowingCluster& c) { c.snapshot.shards[1].used_bytes = 6000 * kMegabyte; },
  };
  for (size_t i = 0; i < reasons.size(); ++i) {
    GrowingCluster cluster(2, 300);
    cluster.users().unsharded = false;
    cluster.users().spread = cluster.users().long_unpaying = true;
    cluster.Add(2, 300);
    cluster.AddUnsharded("app.roles", 2, 1);
    cluster.SetCaches(2000);
    ASSERT_THAT(StepsOf(cluster), ElementsAre("0 back to s2"));
    reasons[i](cluster);
    EXPECT_THAT(StepsOf(cluster), IsEmpty()) << i;
  }
}

TEST(SpreadingTest, GivesAnotherKeyOnlyForALargeGainThatHasLasted) {
  const auto steps_after = [](std::chrono::minutes time, double relief, int64_t used_megabytes = 300) {
    GrowingCluster cluster(2, 300);
    cluster.Add(2, 300);
    Collection& users = cluster.users();
    users.unsharded = false;
    users.spread = true;
    users.present_relief = 2;
    users.relief = relief;
    users.best_field = "user";
    cluster.snapshot.shards[0].used_bytes = used_megabytes * kMegabyte;
    SpreadWatch watch;
    for (const auto now : {std::chrono::minutes(0), time})
      watch.Judge(cluster.policy, now, 0, std::chrono::days(1), &users);
    return std::ranges::count(cluster.MakePlan().steps, Step::Kind::kRespread, &Step::kind);
  };
  EXPECT_EQ(steps_after(std::chrono::minutes(60), 3), 1);
  EXPECT_EQ(steps_after(std::chrono::minutes(59), 3), 0);
  EXPECT_EQ(steps_after(std::chrono::minutes(60), 2.9), 0);
  EXPECT_EQ(steps_after(std::chrono::minutes(60), 3, 7900), 0) << "the copy would not fit";
}

TEST(SpreadingTest, ChangesACollectionAtMostTwiceInADayOfShiftingTraffic) {
  constexpr std::chrono::minutes kBetweenRounds(5);
  int all_changes = 0;
  int other_keys = 0;
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    GrowingCluster cluster(4, 100, seed);
    cluster.SetCaches(1000);
    SpreadWatch watch;
    std::optional<std::chrono::minutes> chosen;
    std::vector<std::chrono::minutes> changes;
    double load = 0;
    std::map<std::string, double> reliefs = {{"", 0}, {"_id", 0}, {"user", 0}, {"shop", 0}};  // by the field of the key
    for (std::chrono::minutes now{0}; now < std::chrono::days(3); now += kBetweenRounds) {
      if (cluster.random.OneIn(static_cast<int>(4 + seed))) {
        const int64_t most = cluster.random.OneIn(3) ? 12 : 40;
        for (auto& [field, relief] : reliefs) relief = static_cast<double>(cluster.random.Between(0, most)) / 10;
        load = static_cast<double>(cluster.random.Between(0, 8000));
      }
      Collection& users = cluster.users();
      std::tie(users.best_field, users.relief) =
          *std::ranges::max_element(reliefs, {}, [](const auto& key) { return key.second; });
      users.present_relief = reliefs[users.field];
      for (Chunk& chunk : cluster.snapshot.chunks) {
        chunk.load = static_cast<float>(load) * static_cast<float>(chunk.bytes) / static_cast<float>(100 * kMegabyte);
        chunk.shape = Shape::kSpread;
      }
      watch.Judge(cluster.policy, now, load, chosen.transform([&](auto then) { return now - then; }), &cluster.users());
      const std::pair before(users.spread, users.field);
      std::vector<Step> steps = cluster.MakePlan().steps;
      std::ranges::sort(steps, std::greater(), &Step::chunk);
      for (const Step& step : steps) cluster.CarryOut(step);
      cluster.users().waits = false;
      if (std::pair(users.spread, users.field) == before) continue;
      changes.push_back(*(chosen = now));
      other_keys += before.first && users.spread ? 1 : 0;
    }
    for (size_t i = 2; i < changes.size(); ++i) EXPECT_GE(changes[i] - changes[i - 2], std::chrono::days(1)) << seed;
    all_changes += static_cast<int>(changes.size());
  }
  EXPECT_GT(all_changes, 150) << "the traffic must make it change its mind";
  EXPECT_GT(other_keys, 30);
}

TEST(SpreadingTest, DrainsADatabaseThatFitsOnlyInParts) {
  GrowingCluster cluster(3, 6000);
  cluster.snapshot.shards[0].draining = true;
  EXPECT_THAT(StepsOf(cluster, Scope::kDrains), ElementsAre("0 to s2"));
  cluster.snapshot.shards[1].used_bytes = cluster.snapshot.shards[2].used_bytes = 6000 * kMegabyte;
  EXPECT_THAT(StepsOf(cluster, Scope::kDrains), IsEmpty()) << "the parts would not fit either";
  cluster.snapshot.shards[1].used_bytes = 4500 * kMegabyte;
  ASSERT_TRUE(cluster.Settle(Scope::kDrains));
  EXPECT_EQ(cluster.MakePlan().now[0].chunks, 0);
}

TEST(SpreadingTest, RelievesAFullDisk) {
  GrowingCluster cluster(2, 4000);
  cluster.AddUnsharded("app.sessions", 1, 3000);
  cluster.AddUnsharded("blog.posts", 2, 7000);
  cluster.policy.bytes_percent = 100;
  cluster.snapshot.shards[0].used_bytes = 8800 * kMegabyte;
  ASSERT_TRUE(cluster.Settle());
  EXPECT_LE(cluster.snapshot.shards[0].used_bytes, 8500 * kMegabyte);
  EXPECT_EQ(std::ranges::count(cluster.snapshot.collections, true, &Collection::spread), 1);
}

TEST(SpreadingTest, EvensEachLargeCollectionAndComesToRest) {
  for (uint64_t seed = 1; seed <= 2000; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const int64_t megabytes = random.Between(100, random.OneIn(2) ? 300 : 3000);
    GrowingCluster cluster(1, megabytes, seed);
    for (const char* name : {"app.sessions", "app.accounts", "app.roles", "blog.posts"})
      cluster.AddUnsharded(name, 1, random.Between(0, random.OneIn(2) ? 20 : megabytes / 3));
    cluster.AddCollection("log.events").hashed = true;
    cluster.AddMany(4, 1, random.Between(0, megabytes / 20));
    cluster.AddCollection("unique-9").entries = true;
    cluster.Add(1, random.Between(1, 20));
    const bool is_busy = random.OneIn(2);
    cluster.skew = random.OneIn(2) ? 0 : 30;
    for (Chunk& chunk : cluster.snapshot.chunks) {
      chunk.load = static_cast<float>(random.Between(0, is_busy ? 5000 : 50));
      chunk.shape = Shape::kSpread;
    }
    for (const int64_t shards : {int64_t{3}, random.Between(4, 8)}) {
      while (std::ssize(cluster.snapshot.shards) < shards)
        cluster.snapshot.shards.push_back({.name = StrCat("s", cluster.snapshot.shards.size() + 1)});
      ASSERT_TRUE(cluster.Settle());
      ASSERT_TRUE(cluster.users().spread);
      // Hot ranges lie where the load needs them.
      if (is_busy && cluster.skew > 0) continue;
      const Plan plan = cluster.MakePlan();
      ASSERT_TRUE(plan.shares.contains(1) && plan.shares.contains(7));
      for (const auto& [collection, shares] : plan.shares)
        EXPECT_LE(cluster.Unevenness(collection), 0.151) << collection;
    }
  }
}

TEST(BalancingOptionsTest, LimitTheStepsOfTheirCollection) {
  SmallCluster cluster(2);
  Collection& orders = cluster.snapshot.collections[0];
  cluster.Add(1, 20);
  cluster.Add(1, 1).copy = 9;
  cluster.Add(1, 1).copy = 9;
  orders.chunk_bytes = 10 * kMegabyte;
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 split", "1 merge"));
  orders.never_merge = true;
  EXPECT_THAT(StepsOf(cluster), ElementsAre("0 split"));
  orders.never_merge = false;
  orders.off = true;
  orders.zones = {{{"", "bb"}, "eu"}};
  cluster.snapshot.shards[1].tags = {"eu"};
  cluster.snapshot.shards[0].used_bytes = 9000 * kMegabyte;
  cluster.AddMany(2, 1, 300);
  EXPECT_THAT(StepsOf(cluster), IsEmpty());
  cluster.snapshot.shards[0].draining = true;
  EXPECT_EQ(StepsOf(cluster).size(), 5U);
}

TEST(GrowthWatchTest, TellsAscendingIdsFromRandomOnes) {
  GrowthWatch watch;
  GrowthWatch::Sizes sizes{.border = "k", .before = kMegabyte, .last = kMegabyte};
  for (const bool ascends : {true, false}) {
    for (int look = 0; look < 400; ++look) {
      if (look % 10 == 0) (ascends || look % 20 == 0 ? sizes.last : sizes.before) += 100;
      watch.Add(sizes);
    }
    EXPECT_EQ(watch.ascending(), ascends);
  }
}

}  // namespace
}  // namespace terrane::balancer
