// Shards leave a cluster of real processes, and never return.
#include "common/runtime/process.h"
#include "real_cluster/balanced_cluster.h"

namespace terrane::testing {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class ShardRemovalTest : public BalancedClusterTest {
 protected:
  // As for a cluster on other machines: the command does not stop the processes.
  void RemoveFromAfar(const std::string& shard, std::optional<int> lost = {}) {
    v1::RemoveShardRequest request;
    v1::RemoveShardResponse response;
    request.set_shard(shard);
    request.set_dead(lost.has_value());
    request.set_lose_chunks(lost.value_or(0));
    const absl::Status status =
        cluster_->client().Administer(request, &response, {.deadline = std::chrono::seconds(30)});
    ASSERT_TRUE(status.ok()) << status;
  }
  void ExpectEndsAsRemoved(const std::string& process) {
    EXPECT_TRUE(
        Await([&] { return cluster_->processes().Process(process)->state == local_cluster::ProcessState::kStopped; },
              std::chrono::seconds(30)))
        << process;
    EXPECT_THAT(ReadWholeFile(cluster_->directory() / process / "log").value_or(""),
                HasSubstr("was removed from the cluster"));
  }
};

TEST_F(ShardRemovalTest, PacksEightIdleShardsIntoTwo) {
  ASSERT_NO_FATAL_FAILURE(Begin(8));
  ASSERT_NO_FATAL_FAILURE(Count({.chunks = 16, .ballast = 40'000, .clients = 1}));
  Set("disk.size_mb", "9");  // 10 MB of documents need two shards
  EXPECT_THAT(Refusal({"shard", "consolidate", "--keep", "1", "--most-requests", "100000"}),
              HasSubstr("2 shards must stay"));
  EXPECT_THAT(Run({"shard", "consolidate", "--dry-run", "--most-requests", "100000"}), HasSubstr("12 moves"));
  EXPECT_TRUE(Moves().empty());
  ASSERT_NO_FATAL_FAILURE(KillMetadataLeaderDuring([&] {
    Run({"shard", "consolidate", "--most-requests", "100000"});
  }));
  std::vector<std::string> drained;
  const v1::PlacementPlan plan = PlanNow();
  for (const v1::ShardBalance& shard : plan.shards()) {
    if (shard.draining()) drained.push_back(shard.name());
  }
  ASSERT_EQ(drained.size(), 6U);
  for (const std::string& shard : drained) {
    Run({"shard", "drain", shard, "--wait", "60s"});
    ASSERT_NO_FATAL_FAILURE(RemoveFromAfar(shard));
  }
  ASSERT_NO_FATAL_FAILURE(KillMetadataLeader());
  for (const std::string& shard : drained) ExpectEndsAsRemoved(shard + "-a");
  cluster_->processes().StartProcess(drained[0] + "-a").IgnoreError();  // it may end before it is healthy
  ExpectEndsAsRemoved(drained[0] + "-a");
  ASSERT_TRUE(Eventually([&] { return cluster_->Terrane({"status"}).exit == 0; }));  // the killed leader is back
  EXPECT_THAT(Run({"status"}), HasSubstr("2 shards, 16 chunks"));
  EXPECT_EQ(Moves().size(), 12U);
  ExpectNothingLost();
}

TEST_F(ShardRemovalTest, AllReplicasEndAndALocalClusterKeepsTheNameTaken) {
  ASSERT_NO_FATAL_FAILURE(Begin(2, 3));
  ASSERT_NO_FATAL_FAILURE(RemoveFromAfar("s2"));
  for (const char* process : {"s2-a", "s2-b", "s2-c"}) ExpectEndsAsRemoved(process);
  Run({"shard", "remove", "s2"});
  EXPECT_THAT(Refusal({"shard", "remove", "s1"}), HasSubstr("the only shard"));
  EXPECT_THAT(Run({"shard", "add", "--replicas", "1"}), HasSubstr("shard s3 is there"));
  EXPECT_THAT(Run({"status"}), Not(HasSubstr("s2")));
}

TEST_F(ShardRemovalTest, ADeadShardLosesOnlyItsOwnChunksAndIsRefusedWhenItReturns) {
  ASSERT_NO_FATAL_FAILURE(Begin(3));
  Run({"collection", "create", "test.people", "--shard-key", R"({"k": 1})", "--split-at", R"({"k": 10})", "--split-at",
       R"({"k": 20})"});
  Run({"index", "create", "test.people", R"({"k": 1})", "--unique"});
  for (const int k : {1, 11, 21}) Run({"insert", "test.people", StrCat(R"({"k": )", k, "}")});
  const std::vector<v1::Chunk> chunks = Chunks("test.people");
  const std::string dead = chunks[1].shard();
  // One move is about to leave the shard, and one is about to reach it.
  Set("test.pause_at", "fencing.commit");
  Run({"chunk", "move", "test.people", "--key", R"({"k": 11})", "--to", chunks[2].shard()});
  Run({"chunk", "move", "test.people", "--key", R"({"k": 1})", "--to", dead});
  ASSERT_TRUE(
      Eventually([&] { return std::ranges::count(Moves(), v1::Migration::FENCING, &v1::Migration::stage) == 2; }));
  EXPECT_THAT(Refusal({"shard", "remove", dead, "--dead", "--lose-chunks", "1"}), HasSubstr("is not dead"));
  ASSERT_TRUE(cluster_->processes().Kill(dead + "-a").ok());
  EXPECT_THAT(Refusal({"shard", "remove", dead, "--dead"}), HasSubstr("--dead --lose-chunks 1"));
  ASSERT_NO_FATAL_FAILURE(RemoveFromAfar(dead, 1));
  ASSERT_NO_FATAL_FAILURE(KillMetadataLeader());
  ASSERT_TRUE(Eventually([&] { return cluster_->Terrane({"status"}).exit == 0; })) << cluster_->Terrane({"status"}).out;
  EXPECT_EQ(Run({"count", "test.people", "{}"}), "2\n");
  Run({"insert", "test.people", R"({"k": 12})"});
  EXPECT_THAT(Refusal({"insert", "test.people", R"({"k": 12})"}), HasSubstr("unique index"));
  cluster_->processes().StartProcess(dead + "-a").IgnoreError();
  ExpectEndsAsRemoved(dead + "-a");
  EXPECT_EQ(Run({"count", "test.people", R"({"k": 11})"}), "0\n");
  EXPECT_THAT(Run({"balancer", "history"}), HasSubstr("was lost with " + dead));
  ExpectNothingLost();
}

}  // namespace
}  // namespace terrane::testing
