// The balancer on real processes under traffic. The metadata leader is killed in the middle of each story.
#include <atomic>
#include <future>

#include "common/base/histogram.h"
#include "common/base/random.h"
#include "document/builder.h"
#include "real_cluster/balanced_cluster.h"

namespace terrane::testing {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class BalancerTest : public BalancedClusterTest {
 protected:
  // Of the moves after the first `skip` that have ended well. Retry records move too, and are not counted.
  int64_t MovedBytes(size_t skip) {
    int64_t bytes = 0;
    const std::vector<v1::Migration> moves = Moves();
    for (size_t i = skip; i < moves.size(); ++i) bytes += moves[i].fence_digest().documents().bytes();
    return bytes;
  }
  // The greatest difference of a shard from the mean, as a part of the mean.
  template <typename Value>
  static double Deviation(const v1::PlacementPlan& plan, Value value) {
    double mean = 0;
    for (const v1::ShardBalance& shard : plan.shards())
      mean += static_cast<double>((shard.*value)()) / plan.shards_size();
    double most = 0;
    for (const v1::ShardBalance& shard : plan.shards())
      most = std::max(most, std::abs(static_cast<double>((shard.*value)()) / mean - 1));
    return most;
  }
};

TEST_F(BalancerTest, GrowsFromTwoShardsToFourAndBack) {
  ASSERT_NO_FATAL_FAILURE(Begin(2));
  ASSERT_NO_FATAL_FAILURE(Count({.chunks = 8, .counters = 20'000, .ballast = 330'000, .clients = 2}));
  Set("balancer.least_requests_per_s", "50");
  Run({"count", "test.counters"});  // a read waits until the shards have applied all inserts; a plan does not
  const v1::PlacementPlan full = PlanNow();
  const int64_t total = full.shards(0).bytes() + full.shards(1).bytes();
  Set("disk.size_mb", StrCat(std::min(full.shards(0).bytes(), full.shards(1).bytes()) / 700'000));
  EXPECT_THAT(Run({"status"}), HasSubstr("balancer   off"));
  EXPECT_TRUE(Eventually([&] { return Run({"status"}).find("the disk of shard s2 is 7") != std::string::npos; }));
  Run({"balancer", "on"});

  ASSERT_NO_FATAL_FAILURE(KillMetadataLeaderDuring([&] {
    EXPECT_THAT(cluster_->Terrane({"shard", "add"}).err, HasSubstr("with one more shard: "));
    Run({"shard", "add"});
  }));
  v1::PlacementPlan plan;
  EXPECT_TRUE(Eventually([&] {
    plan = PlanNow();
    return IsAtRest(plan) && Deviation(plan, &v1::ShardBalance::requests_per_second) <= 0.1;
  })) << Run({"balancer", "plan"});
  const double grown = static_cast<double>(MovedBytes(0)) / (static_cast<double>(total) / 2);
  EXPECT_LE(Deviation(plan, &v1::ShardBalance::bytes), 0.1);
  EXPECT_LE(grown, 1.1) << Run({"balancer", "history"});
  EXPECT_THAT(Run({"balancer", "history"}), HasSubstr("to s4, because"));
  EXPECT_THAT(Run({"move", "show", StrCat(Moves().front().id())}), HasSubstr("and the mean is"));

  const size_t earlier = Moves().size();
  ASSERT_NO_FATAL_FAILURE(KillMetadataLeaderDuring([&] { Run({"shard", "drain", "s3", "s4"}); }));
  EXPECT_THAT(Refusal({"shard", "remove", "s3"}), HasSubstr("s3"));
  Run({"shard", "drain", "s3", "s4", "--wait", "60s"});
  Run({"shard", "remove", "s3"});
  Run({"shard", "remove", "s4"});
  EXPECT_TRUE(Eventually([&] { return IsAtRest(PlanNow()); }));
  const double shrunk =
      static_cast<double>(MovedBytes(earlier)) / static_cast<double>(plan.shards(2).bytes() + plan.shards(3).bytes());
  EXPECT_LE(shrunk, 1.1) << Run({"balancer", "history"});
  EXPECT_LE(Deviation(PlanNow(), &v1::ShardBalance::bytes), 0.1);
  ExpectNothingLost();
  std::cout << "four shards differ by " << Deviation(plan, &v1::ShardBalance::bytes) << " in bytes and "
            << Deviation(plan, &v1::ShardBalance::requests_per_second) << " in load; moved " << grown
            << " of the least, and back " << shrunk << "; " << workload_->acknowledged() << " writes" << std::endl;
}

// Clients that raise counters with the keys 0 to 99,999. Most go to a hot range.
class HotTraffic {
 public:
  static constexpr int64_t kKeys = 100'000;

  HotTraffic(MiniCluster* cluster, int64_t hot_keys) {
    for (uint64_t i = 0; i < 8; ++i) {
      clients_.push_back(std::async(std::launch::async, [=, this] {
        const auto client = cluster->NewClient({.deadline = std::chrono::seconds(30)});
        const std::string raise = document::Builder().Append("$inc", document::Builder().Append("n", 1)).Finish();
        for (Random random(i); !stop_; ++acknowledged_) {
          const int64_t key = random.OneIn(5) ? random.Between(0, kKeys - 1) : 5000 + random.Between(0, hot_keys - 1);
          const auto began = std::chrono::steady_clock::now();
          const auto raised = client->Update("test.hot", document::Builder().Append("_id", key).Finish(), raise);
          ASSERT_TRUE(raised.ok() && raised->matched == 1) << raised.status();
          us_.Record(static_cast<uint64_t>((std::chrono::steady_clock::now() - began) / std::chrono::microseconds(1)));
        }
      }));
    }
  }
  ~HotTraffic() { Stop(); }

  int64_t Stop() {
    stop_ = true;
    clients_.clear();
    return acknowledged_;
  }
  // Of the next 15,000 writes.
  std::string Measure() {
    const int64_t goal = acknowledged_ + 15'000;
    us_.Reset();
    const auto began = std::chrono::steady_clock::now();
    EXPECT_TRUE(Await([&] { return acknowledged_ >= goal; }, std::chrono::seconds(60)));
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
    return StrCat(static_cast<int64_t>(15'000 / took.count()), " writes/s, p99 ", us_.Percentile(0.99), " us");
  }

 private:
  std::atomic<bool> stop_ = false;
  std::atomic<int64_t> acknowledged_ = 0;
  Histogram us_;
  std::vector<std::future<void>> clients_;
};

class HotSpotTest : public BalancerTest {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(Begin(3));
    Set("balancer.least_requests_per_s", "50");
    Run({"collection", "create", "test.hot", "--shard-key", R"({"_id": 1})", "--split-at", R"({"_id": 33333})",
         "--split-at", R"({"_id": 66666})"});
    for (int64_t key = 0; key < HotTraffic::kKeys;) {
      std::vector<std::string> batch;
      while (batch.size() < 5000) batch.push_back(document::Builder().Append("_id", key++).Append("n", 0).Finish());
      ASSERT_TRUE(cluster_->client().Insert("test.hot", batch, {.deadline = std::chrono::seconds(30)}).ok());
    }
  }
  void ExpectSum(int64_t acknowledged) {
    EXPECT_THAT(Run({"aggregate", "test.hot", R"([{"$group": {"_id": 0, "sum": {"$sum": "$n"}}}])"}),
                HasSubstr(StrCat(acknowledged)));
    ExpectNothingLost();
  }
};

TEST_F(HotSpotTest, SplitsAndSpreadsAHotRange) {
  HotTraffic traffic(cluster_.get(), HotTraffic::kKeys / 100);
  const std::string before = traffic.Measure();
  v1::PlacementPlan plan;
  double uneven = 0;
  // At first, the loads still include the inserts, and a shard may have no figure yet.
  ASSERT_TRUE(Eventually([&] {
    plan = PlanNow();
    uneven = Deviation(plan, &v1::ShardBalance::requests_per_second);
    return plan.splits() > 0 && uneven > 1.2;
  })) << Run({"balancer", "plan"});
  ASSERT_NO_FATAL_FAILURE(KillMetadataLeaderDuring([&] { Run({"balancer", "on"}); }));
  EXPECT_TRUE(Eventually([&] {
    plan = PlanNow();
    return plan.running_moves() == 0 && Deviation(plan, &v1::ShardBalance::requests_per_second) <= 0.15;
  })) << Run({"balancer", "plan"})
      << Run({"balancer", "history"});
  const std::string after = traffic.Measure();
  EXPECT_THAT(Run({"balancer", "history"}), HasSubstr("is split in the middle of its requests"));
  Run({"balancer", "off"});
  ExpectSum(traffic.Stop());
  std::cout << "before: " << before << ", loads differ by " << uneven << "\nafter: " << after << ", loads differ by "
            << Deviation(plan, &v1::ShardBalance::requests_per_second) << "; " << Chunks("test.hot").size()
            << " chunks, " << Moves().size() << " moves" << std::endl;
}

TEST_F(HotSpotTest, NamesOneHotKeyAndDoesNotSplitForIt) {
  HotTraffic traffic(cluster_.get(), 1);
  Run({"balancer", "on"});
  EXPECT_TRUE(
      Eventually([&] { return Run({"status"}).find(R"(has one hot key, {"_id": 5000})") != std::string::npos; }));
  EXPECT_THAT(Run({"balancer", "explain", "test.hot", "--key", R"({"_id": 1})"}), HasSubstr("go to one shard key"));
  EXPECT_THAT(Run({"balancer", "plan"}), Not(HasSubstr("is split")));
  ExpectSum(traffic.Stop());
}

TEST_F(BalancerTest, AMoveByHandReplacesTheBalancersAndPinsTheChunk) {
  ASSERT_NO_FATAL_FAILURE(Begin(3));
  ASSERT_NO_FATAL_FAILURE(Count({.chunks = 3, .clients = 1}));
  Set("test.pause_at", "copying");
  const std::string owner = Chunks().front().shard();
  Run({"shard", "drain", owner});
  ASSERT_TRUE(Eventually([&] { return !Moves().empty(); }));
  const v1::Migration planned = Moves().front();
  const std::string other = Chunks()[1].shard() == planned.target() ? Chunks()[2].shard() : Chunks()[1].shard();
  Run({"chunk", "move", "test.counters", "--key", "-inf", "--to", other});
  EXPECT_THAT(Moves().front().reason(), HasSubstr("by hand replaces it"));
  Run({"settings", "reset", "test.pause_at"});
  Run({"shard", "drain", owner, "--wait", "30s"});
  EXPECT_EQ(Chunks().front().shard(), other);
  EXPECT_THAT(Run({"balancer", "explain", "test.counters", "--key", "-inf"}), HasSubstr("it is pinned"));
  EXPECT_THAT(Refusal({"shard", "drain", other}), HasSubstr("--unpin"));
  EXPECT_THAT(Refusal({"chunk", "move", "test.counters", "--key", "-inf", "--to", owner}), HasSubstr("drains"));
  Run({"shard", "drain", owner, "--cancel"});
  Run({"chunk", "unpin", "test.counters", "--key", "-inf"});
  Run({"shard", "drain", other, "--wait", "30s"});
  ExpectNothingLost();
}

TEST_F(BalancerTest, FollowsZonesAndKeepsADatabaseTogether) {
  ASSERT_NO_FATAL_FAILURE(Begin(3));
  ASSERT_NO_FATAL_FAILURE(Count({.chunks = 3, .clients = 1}));
  Set("balancer.least_mb", "100");
  Set("balancer.least_requests_per_s", "1000000");
  for (const char* name : {"blog.posts", "blog.tags"}) Run({"collection", "create", name, "--unsharded"});
  const std::string away = Chunks("blog.posts").front().shard() == "s1" ? "s2" : "s1";
  Run({"chunk", "move", "blog.posts", "--key", "-inf", "--to", away, "--wait"});
  EXPECT_THAT(Refusal({"zone", "set", "test.counters", "eu"}), HasSubstr("no shard is in zone eu"));
  Run({"shard", "tag", "s3", "--add", "eu"});
  Run({"zone", "set", "test.counters", "eu", "--from", "hash:2", "--to", "hash:7"});
  EXPECT_THAT(Run({"zone", "list"}), HasSubstr("eu: s3\n  test.counters [hash:2"));
  Run({"balancer", "on"});
  EXPECT_TRUE(Eventually([&] { return IsAtRest(PlanNow()) && Chunks().size() == 5; })) << Run({"balancer", "plan"});
  const std::vector<v1::Chunk> chunks = Chunks();
  ASSERT_EQ(chunks.size(), 5U);
  EXPECT_EQ(chunks[1].shard() + chunks[2].shard(), "s3s3");
  EXPECT_EQ(Chunks("blog.tags").front().shard(), away);
  EXPECT_THAT(Refusal({"shard", "drain", "s3"}), HasSubstr("no other shard of zone eu"));
  ExpectNothingLost();
}

TEST_F(BalancerTest, AcceptsAMoveDirectlyAfterAShardIsBack) {
  ASSERT_NO_FATAL_FAILURE(Begin(2));
  Run({"collection", "create", "test.counters", "--chunks", "1"});
  for (int round = 0; round < 3; ++round) {
    const std::string target = Chunks().front().shard() == "s1" ? "s2" : "s1";
    const std::vector<std::string> move = {"chunk", "move", "test.counters", "--key", "-inf", "--to", target, "--wait"};
    ASSERT_TRUE(cluster_->processes().Kill(target + "-a").ok());
    EXPECT_THAT(Refusal(move), HasSubstr("does not answer"));
    ASSERT_TRUE(cluster_->processes().StartProcess(target + "-a").ok());
    Run(move);
  }
}

TEST_F(BalancerTest, RefusesZonesThatCannotBeKept) {
  ASSERT_NO_FATAL_FAILURE(Begin(2));
  Run({"collection", "create", "test.counters"});
  Run({"shard", "tag", "s1", "--add", "eu"});
  EXPECT_THAT(Refusal({"zone", "set", "test.counters", "eu", "--from", R"({"_id": 1})"}), HasSubstr("is hashed"));
  EXPECT_THAT(Run({"zone", "set", "test.counters", "eu", "--from", "hash:0", "--to", "hash:8"}),
              HasSubstr("[-inf, hash:8"));
  EXPECT_THAT(Refusal({"shard", "tag", "s1", "--remove", "eu"}), HasSubstr("last shard of zone eu"));
  EXPECT_THAT(Refusal({"shard", "tag", "s2", "--add", "eu", "--remove", "eu"}), HasSubstr("both added and removed"));
  Run({"shard", "tag", "s2", "--add", "eu"});
  Run({"shard", "tag", "s1", "--remove", "eu"});
  Run({"shard", "tag", "s1", "--add", "us"});
  Run({"shard", "drain", "s1"});
  EXPECT_THAT(Refusal({"zone", "set", "test.counters", "us"}), HasSubstr("no shard is in zone us"));
}

class MergeTest : public BalancedClusterTest {};

TEST_F(MergeTest, RefusesToBreakAPinOrAZone) {
  ASSERT_NO_FATAL_FAILURE(Begin(2));
  Run({"collection", "create", "test.counters", "--chunks", "2"});
  const std::vector<std::string> merge = {"chunk", "merge", "test.counters", "--key", "-inf"};
  for (const char* key : {"-inf", "hash:8"}) Run({"chunk", "pin", "test.counters", "--key", key});
  EXPECT_THAT(Refusal(merge), HasSubstr("are pinned to"));
  Run({"chunk", "unpin", "test.counters", "--key", "-inf"});
  Run({"shard", "tag", "s1", "--add", "eu"});
  for (const char* side : {"--from", "--to"}) {
    Run({"zone", "set", "test.counters", "eu", side, "hash:8"});
    EXPECT_THAT(Refusal(merge), HasSubstr("border of zone eu"));
    Run({"zone", "unset", "test.counters"});
  }
  const std::string pinned_to = Chunks().back().shard();
  EXPECT_THAT(Run({"chunk", "merge", "test.counters", "--key", "-inf", "--json"}), HasSubstr(R"("stage": "DONE")"));
  EXPECT_EQ(Chunks().front().shard(), pinned_to);
}

TEST_F(MergeTest, MergesByHandWithinACopyAndAcrossShardsWithIndexes) {
  ASSERT_NO_FATAL_FAILURE(Begin(2, 3));
  ASSERT_NO_FATAL_FAILURE(Count({.chunks = 4, .clients = 2}));
  Run({"index", "create", "test.counters", R"({"n": 1})"});
  Run({"chunk", "split", "test.counters", "--at", "hash:1"});
  EXPECT_THAT(Run({"chunk", "merge", "test.counters", "--key", "-inf"}), HasSubstr("merged into [-inf, hash:4"));
  EXPECT_TRUE(Moves().empty());
  // An aborted merge leaves both chunks as they were.
  Set("test.pause_at", "verifying");
  Run({"chunk", "merge", "test.counters", "--key", "-inf", "--detach"});
  ASSERT_TRUE(Eventually([&] { return Moves().back().stage() == v1::Migration::VERIFYING; }));
  Run({"move", "abort", StrCat(Moves().front().id()), "--wait"});
  ASSERT_TRUE(Eventually([&] { return Moves().back().stage() == v1::Migration::ABORTED; }));
  ASSERT_NO_FATAL_FAILURE(KillMetadataLeaderDuring([&] {
    Run({"chunk", "merge", "test.counters", "--key", "-inf", "--detach"});
  }));
  ASSERT_TRUE(Eventually([&] { return Chunks().size() == 3; })) << Run({"move", "list"});
  Set("migration.moves_per_shard", "1");
  Run({"chunk", "merge", "test.counters", "--key", "-inf"});
  Run({"chunk", "split", "test.counters", "--key", "-inf"});
  Run({"chunk", "merge", "test.counters", "--key", "-inf"});
  Run({"chunk", "merge", "test.counters", "--key", "-inf"});
  EXPECT_THAT(Refusal({"chunk", "merge", "test.counters"}), HasSubstr("last chunk"));
  Run({"chunk", "move", "test.counters", "--key", "-inf", "--to", Chunks().front().shard() == "s1" ? "s2" : "s1",
       "--wait"});
  ExpectNothingLost();
  Run({"verify", "test.counters"});
}

TEST_F(MergeTest, SplitsLargeChunksAndMergesSmallOnesByItself) {
  ASSERT_NO_FATAL_FAILURE(Begin(1));
  ASSERT_NO_FATAL_FAILURE(Count({.chunks = 1, .ballast = 12'000, .clients = 1}));
  Run({"collection", "create", "test.small", "--chunks", "9"});
  Set("balancer.chunk_mb", "1");
  Set("balancer.merge_after_seconds", "0");
  Set("balancer.rest_seconds", "0");
  Run({"balancer", "on"});
  EXPECT_TRUE(Eventually([&] { return Chunks().size() >= 3 && Chunks("test.small").size() == 4; }))
      << Run({"balancer", "plan"});
  ExpectNothingLost();
}

}  // namespace
}  // namespace terrane::testing
