// A proxy gets more routes than fit into one part of the stream.
#include "document/shard_key.h"
#include "metadata/server/event_parts.h"
#include "metadata/state/snapshot_file.h"
#include "metadata/state/state.h"
#include "net/rpc/channel.h"
#include "real_cluster/balanced_cluster.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::testing {
namespace {

class ManyRoutesTest : public BalancedClusterTest {
 protected:
  // Gives the stopped metadata node a snapshot from before its log. That has `first` already, and a collection whose
  // chunks no shard stores.
  void PlantChunks(const std::vector<v1::Chunk>& first, const v1::ListShardsResponse& shards, int chunks) {
    metadata::State state;
    v1::MetadataCommand command;
    for (const v1::Shard& shard : shards.shards()) {
      command.mutable_register_shard()->set_name(shard.name());
      *command.mutable_register_shard()->mutable_replicas() = shard.replicas();
      ASSERT_EQ(state.Apply(command).result.code(), 0);
    }
    for (const bool is_first : {true, false}) {
      v1::MetadataCommand::CreateCollection& create = *command.mutable_create_collection();
      create.set_name(is_first ? "test.first" : "test.many");
      create.set_shard_key(document::ShardKeyPattern().spec());
      for (const v1::Chunk& chunk : first) create.add_shards(chunk.shard());
      for (std::string& point :
           document::ShardKeyPattern().InitialSplitPoints(is_first ? create.shards_size() : chunks))
        create.add_split_points(std::move(point));
      const uint32_t id = state.Apply(command).result.collection().id();
      command.mutable_collection_ready()->set_collection_id(id);
      ASSERT_EQ(state.Apply(command).result.code(), 0);
    }
    const std::filesystem::path file = cluster_->directory() / "m1/data/state" / metadata::kSnapshotFileName;
    ASSERT_TRUE(metadata::WriteSnapshotFile(file, {Position(0), state.ToProto()}).ok());
  }
};

TEST_F(ManyRoutesTest, ArriveInPartsAndStayCurrent) {
  auto cluster = MiniCluster::Start();
  ASSERT_TRUE(cluster.ok()) << cluster.status();
  cluster_ = *std::move(cluster);
  // Its routes are in the first part.
  Run({"collection", "create", "test.first"});
  const std::vector<v1::Chunk> first = Chunks("test.first");
  const v1::ListShardsResponse shards = *cluster_->client().ListShards();
  for (const char* name : {"p1", "m1"}) ASSERT_TRUE(cluster_->processes().StopProcess(name).ok());
  ASSERT_NO_FATAL_FAILURE(PlantChunks(first, shards, 3 * metadata::kChunksInAPart));
  for (const char* name : {"m1", "p1"}) ASSERT_TRUE(cluster_->processes().StartProcess(name).ok());
  Run({"insert", "test.first", "{}"});
  EXPECT_EQ(Run({"count", "test.first", "{}"}), "1\n");
  // An unknown name makes the proxy ask for the latest routes, which no longer fit into one answer.
  Set("migration.moves_per_shard", "2");
  EXPECT_THAT(Refusal({"count", "test.none", "{}"}), ::testing::HasSubstr("no collection test.none"));
  ASSERT_NO_FATAL_FAILURE(Count({.clients = 1}));
  Run({"chunk", "move", "test.counters", "--key", "-inf", "--to", Chunks().front().shard() == "s1" ? "s2" : "s1",
       "--wait"});
  EXPECT_TRUE(workload_->AwaitProgress(100).ok());
  EXPECT_TRUE(workload_->StopAndVerify().ok());
}

TEST_F(ManyRoutesTest, ARefreshDoesNotRepeatTheNamesOfManyDroppedCollections) {
  cluster_ = MiniCluster::Start({.shards = 1}).value();
  for (int i = 0; i < 200; ++i) {
    v1::CreateUnshardedRequest create;
    create.set_name(StrCat("test.scratch", i));
    ASSERT_TRUE(cluster_->client().CreateUnsharded(create).ok());
    ASSERT_TRUE(cluster_->client().DropCollection(create.name()).ok());
  }
  v1::GetRoutesRequest request;
  request.set_watches(true);
  v1::WatchEvent answer;
  grpc::ClientContext context;
  const auto metadata =
      v1::Metadata::NewStub(rpc::MakeChannel(cluster_->processes().Process("m1")->process.endpoint, {}));
  ASSERT_TRUE(metadata->GetRoutes(&context, request, &answer).ok());
  EXPECT_LT(answer.ByteSizeLong(), 1000U);
  EXPECT_THAT(Refusal({"count", "test.scratch7", "{}"}), ::testing::HasSubstr("no collection test.scratch7"));
}

}  // namespace
}  // namespace terrane::testing
