// Shards that do not answer: nothing is begun that would need them.
#include <gmock/gmock.h>

#include <chrono>
#include <set>

#include "document/builder.h"
#include "server_fixture.h"

namespace terrane::metadata {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr char kNobody[] = "127.0.0.1:1";

class SilentShardTest : public ServerTest {
 protected:
  static std::set<std::string> ShardsOf(const v1::CreateCollectionResponse& created) {
    std::set<std::string> shards;
    for (const v1::Chunk& chunk : created.chunks()) shards.insert(chunk.shard());
    return shards;
  }
  // One call, with a time limit.
  absl::Status CreateOnce(const std::string& name, std::chrono::milliseconds limit) {
    v1::CreateCollectionRequest request;
    v1::CreateCollectionResponse response;
    request.set_name(name);
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + limit);
    return rpc::FromGrpc(collections_->Create(&context, request, &response));
  }
};

TEST_F(SilentShardTest, GetsNoChunksOfANewCollection) {
  Register("s1", s1_.address());
  Register("s2", kNobody);
  Register("s3", s2_.address());
  const auto created = Create("shop.orders");
  ASSERT_TRUE(created.ok()) << created.status();
  EXPECT_THAT(ShardsOf(*created), ElementsAre("s1", "s3"));
}

TEST_F(SilentShardTest, LeavesTheNameFreeWhenNoOtherAnswers) {
  Register("s1", kNobody);
  const absl::Status refused = CreateOnce("shop.orders", std::chrono::seconds(10));
  EXPECT_EQ(refused.code(), absl::StatusCode::kUnavailable) << refused;
  EXPECT_THAT(refused.ToString(), HasSubstr("no shard answers"));
  Register("s2", s2_.address());
  const auto created = Create("shop.orders");
  ASSERT_TRUE(created.ok()) << created.status();
  EXPECT_THAT(ShardsOf(*created), ElementsAre("s2"));
}

// It answered when it was chosen.
TEST_F(SilentShardTest, FreesTheNameWhenItStopsAnsweringDuringCreation) {
  Register("s1", s1_.address());
  Register("s2", s2_.address());
  s2_.Fail("CreateChunk", absl::UnavailableError("gone"));
  const absl::Status failed = CreateOnce("shop.orders", std::chrono::seconds(5));
  EXPECT_EQ(failed.code(), absl::StatusCode::kDeadlineExceeded) << failed;
  EXPECT_THAT(failed.ToString(), HasSubstr("shard s2 has stopped answering, so shop.orders was not created"));
  s2_.Fail("CreateChunk", absl::OkStatus());
  const auto created = Create("shop.orders");
  EXPECT_TRUE(created.ok()) << created.status();
}

// A caller that had too little time: the next one finds the collection made.
TEST_F(SilentShardTest, LetsTheNextCallFinishTheCollection) {
  Register("s1", s1_.address());
  s1_.Hold("CreateChunk");
  EXPECT_EQ(CreateOnce("shop.orders", std::chrono::milliseconds(500)).code(), absl::StatusCode::kDeadlineExceeded);
  s1_.Release();
  EXPECT_EQ(CreateOnce("shop.orders", std::chrono::seconds(10)).code(), absl::StatusCode::kAlreadyExists);
  grpc::ClientContext context;
  v1::WatchEvent routes;
  ASSERT_TRUE(metadata_->GetRoutes(&context, v1::GetRoutesRequest(), &routes).ok());
  EXPECT_EQ(routes.collections_size(), 1);
}

TEST_F(SilentShardTest, IsRefusedAsTheTargetOfAMove) {
  Register("s1", s1_.address());
  Register("s2", kNobody);
  ASSERT_TRUE(Create("shop.orders").ok());
  const absl::Status refused = Move("shop.orders", "", "s2").status();
  EXPECT_EQ(refused.code(), absl::StatusCode::kFailedPrecondition) << refused;
  EXPECT_THAT(refused.ToString(), HasSubstr("shard s2 does not answer"));
  // The chunk is free.
  Register("s3", s2_.address());
  const auto moved = Move("shop.orders", "", "s3");
  ASSERT_TRUE(moved.ok()) << moved.status();
  EXPECT_EQ(AwaitEnd(moved->id()).stage(), v1::Migration::DONE);
}

// The leader that was known is gone; another replica leads.
TEST_F(SilentShardTest, IsNotAShardThatHasJustElectedALeader) {
  RegisterReplicas("s1", {s1_.address(), "127.0.0.1:2"});
  RegisterReplicas("s2", {kNobody, s2_.address()});
  const auto created = Create("shop.orders");
  ASSERT_TRUE(created.ok()) << created.status();
  EXPECT_THAT(ShardsOf(*created), ElementsAre("s1", "s2"));
}

TEST_F(ServerTest, SpreadsCollectionsWithOneChunkOverTheShards) {
  Register("s1", s1_.address());
  Register("s2", s2_.address());
  const std::string key = document::Builder().Append("customer", 1).Finish();
  std::vector<std::string> first;
  for (const char* name : {"shop.a", "shop.b", "shop.c", "shop.d"}) {
    const auto created = Create(name, key);
    ASSERT_TRUE(created.ok()) << created.status();
    ASSERT_EQ(created->chunks_size(), 1);
    first.push_back(created->chunks(0).shard());
  }
  EXPECT_THAT(first, ElementsAre("s1", "s2", "s1", "s2"));
}

}  // namespace
}  // namespace terrane::metadata
