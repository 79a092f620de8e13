#include "cluster/workload/blocks.h"

#include <gtest/gtest.h>

#include "cluster/workload/listing.h"
#include "cluster/workload/query_shape.h"

namespace terrane::workload {
namespace {

// Returns the id of its shape.
std::string CountForBlock(const Query& query, Tally* tally) {
  std::string key;
  AppendKey(query, &key);
  tally->Add(
      key, [&query] { return ShapeOf(query); }, EndedRequest());
  return IdOfShapeKey(key);
}

TEST(ShapeBlocksTest, ListsAnIdThatNeverChanges) {
  ClusterTally sum{WallTime(0)};
  for (const char* filter : {R"({"status": "paid"})", R"({"status": 7})"})
    CountForBlock({.operation = "find", .collection = "shop.orders", .filter = filter, .is_json = true}, &sum.tally());
  const v1::ListQueriesResponse list = ListQueries(sum, v1::ListQueriesRequest()).value();
  ASSERT_EQ(list.queries_size(), 1);
  EXPECT_EQ(list.queries(0).id(), "6832e751c618") << "clusters store blocks under these ids";
}

TEST(ShapeBlocksTest, BlocksOnlyCountedQueries) {
  Tally tally;
  const Query sorted{.operation = "find",
                     .database = "shop",
                     .collection = "orders",
                     .filter = R"({"a": 1})",
                     .sort = R"({"b": -1})",
                     .collation = R"({"locale": "en"})",
                     .is_json = true};
  const std::string id = CountForBlock(sorted, &tally);
  const std::string more = CountForBlock({.operation = "getMore", .collection = "shop.orders"}, &tally);
  const absl::StatusOr<v1::QueryBlock> block = BlockOfShape(tally, id);
  ASSERT_TRUE(block.ok()) << block.status();
  EXPECT_EQ(block->id(), id);
  EXPECT_EQ(KeyOf(ShapeOfBlock(*block)), KeyOf(ShapeOf(sorted)));
  EXPECT_TRUE(absl::IsInvalidArgument(BlockOfShape(tally, more).status()));
  EXPECT_TRUE(absl::IsNotFound(BlockOfShape(tally, "000000000000").status()));
}

TEST(ShapeBlocksTest, RefusesWrongIdsAndReasons) {
  EXPECT_TRUE(CheckShapeId("6832e751c618").ok());
  for (const char* id : {"", "1", "6832e751c61", "6832e751c6180", "6832e751c61g"})
    EXPECT_TRUE(absl::IsInvalidArgument(CheckShapeId(id))) << id;
  EXPECT_TRUE(CheckBlockReason("").ok());
  EXPECT_TRUE(CheckBlockReason(std::string(kLongestBlockReason, 'x')).ok());
  EXPECT_FALSE(CheckBlockReason(std::string(kLongestBlockReason + 1, 'x')).ok());
  EXPECT_FALSE(CheckBlockReason("two\nlines").ok());
}

}  // namespace
}  // namespace terrane::workload
