#include "cluster/access/query_blocks.h"

#include <gtest/gtest.h>

#include <thread>

#include "cluster/access/guard.h"
#include "common/base/status.h"
#include "net/rpc/status.h"
#include "terrane/v1/transactions.pb.h"
#include "users_fixture.h"

namespace terrane::access {
namespace {

// Blocks Find with {"status": ?} in shop.orders.
v1::WatchEvent EventWithBlock(uint64_t revision) {
  v1::WatchEvent event;
  event.set_revision(revision);
  v1::QueryBlock& block = *event.mutable_query_blocks()->add_blocks();
  block.set_id("0123456789ab");
  block.set_operation("Find");
  block.set_collection("shop.orders");
  block.set_filter(R"({"status": ?})");
  block.set_reason("too slow");
  return event;
}

constexpr workload::Query kBlockedFind{
    .operation = "Find", .database = "shop", .collection = "orders", .filter = R"({"status": 1})", .is_json = true};

TEST(QueryBlocksTest, RefusesOnlyTheBlockedShape) {
  QueryBlocks blocks;
  blocks.Apply(EventWithBlock(1));
  const absl::Status refusal = blocks.Check(kBlockedFind);
  EXPECT_TRUE(absl::IsFailedPrecondition(refusal));
  EXPECT_EQ(rpc::ReasonOf(refusal), v1::ErrorDetail::QUERY_BLOCKED);
  EXPECT_EQ(MessageOf(refusal), "an operator has blocked queries of the shape 0123456789ab: too slow");
  const auto passes_with = [&blocks](std::string_view workload::Query::*part, std::string_view text) {
    workload::Query other = kBlockedFind;
    other.*part = text;
    return blocks.Check(other).ok();
  };
  EXPECT_FALSE(passes_with(&workload::Query::filter, R"({"status": "paid"})"));
  EXPECT_TRUE(passes_with(&workload::Query::filter, R"({"status": {"$gt": 1}})"));
  EXPECT_TRUE(passes_with(&workload::Query::filter, "{damaged"));
  EXPECT_TRUE(passes_with(&workload::Query::sort, R"({"a": 1})"));
  EXPECT_TRUE(passes_with(&workload::Query::operation, "Explain"));
  EXPECT_TRUE(passes_with(&workload::Query::database, "bank"));
  EXPECT_EQ(blocks.refused(), 2);
}

TEST(QueryBlocksTest, FollowsTheLatestEvent) {
  QueryBlocks blocks;
  EXPECT_FALSE(blocks.any());
  blocks.Apply(EventWithBlock(5));
  v1::WatchEvent about_routes;
  about_routes.set_revision(6);
  blocks.Apply(about_routes);
  blocks.Apply(SnapshotWith(4, {}));
  EXPECT_TRUE(blocks.any());
  EXPECT_FALSE(blocks.Check(kBlockedFind).ok());
  EXPECT_TRUE(QueryBlocks().Check(kBlockedFind).ok()) << "another proxy in this process";
  blocks.Apply(SnapshotWith(7, {}));
  blocks.Apply(EventWithBlock(5));
  EXPECT_FALSE(blocks.any());
  EXPECT_TRUE(blocks.Check(kBlockedFind).ok());
}

TEST(QueryBlocksTest, ReachesAThreadThatKnowsOlderBlocks) {
  QueryBlocks blocks;
  blocks.Apply(EventWithBlock(1));
  EXPECT_FALSE(blocks.Check(kBlockedFind).ok());
  v1::WatchEvent other = EventWithBlock(2);
  other.mutable_query_blocks()->mutable_blocks(0)->set_filter(R"({"total": ?})");
  std::thread([&] { blocks.Apply(other); }).join();
  EXPECT_TRUE(blocks.Check(kBlockedFind).ok());
}

TEST(QueryBlocksTest, GuardRefusesNewStatementsButNotResumedOnes) {
  Guard guard{Guard::Options()};
  guard.users().Apply(SnapshotWith(1, {}));
  guard.blocks().Apply(EventWithBlock(2));
  const auto enter = [&guard](const google::protobuf::Message& request) {
    frames::Origin origin;
    frames::Call call(std::nullopt);
    return call.End(guard.Enter({.origin = &origin, .request = &request}, &call));
  };
  v1::StatementRequest statement;
  v1::FindRequest& find = *statement.mutable_find();
  find.set_collection("shop.orders");
  find.set_format(v1::EXTENDED_JSON);
  find.set_filter(R"({"status": "paid"})");
  EXPECT_EQ(rpc::ReasonOf(enter(find)), v1::ErrorDetail::QUERY_BLOCKED);
  EXPECT_EQ(rpc::ReasonOf(enter(statement)), v1::ErrorDetail::QUERY_BLOCKED);
  EXPECT_EQ(guard.operations().TakeWorkload().queries_size(), 0) << "refusals do not change the figures";
  find.set_resume_token("token");
  EXPECT_TRUE(enter(find).ok());
}

}  // namespace
}  // namespace terrane::access
