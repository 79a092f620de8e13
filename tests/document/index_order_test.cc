#include "document/index/index_order.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "documents.h"

namespace terrane::document {
namespace {

std::string OrderFor(const char* filter, const char* shard_key = R"({"_id": 1})") {
  std::vector<std::shared_ptr<const IndexKey>> indexes;
  for (const char* key : {R"({"seq": 1})", R"({"state": 1, "at": -1})", R"({"state": 1, "owner": 1, "at": 1})",
                          R"({"url": "hashed"})", R"({"_id": 1})"})
    indexes.push_back(std::make_shared<IndexKey>(IndexKey::Parse(Doc(key)).value()));
  const SortOrder order =
      OrderOfBestIndex(Filter::Parse(Doc(filter)).value(), ShardKeyPattern::Parse(Doc(shard_key)).value(), indexes);
  return order.parts().empty() ? "keys" : order.ToString();
}

TEST(IndexOrderTest, IsThatOfTheFieldsWhichTheFilterLeavesOpen) {
  EXPECT_EQ(OrderFor(R"({"seq": {"$gt": 5}})"), R"({"seq": 1})");
  EXPECT_EQ(OrderFor(R"({"seq": {"$in": [5, 2]}, "other": 1})"), R"({"seq": 1})");
  EXPECT_EQ(OrderFor(R"({"state": "new"})"), R"({"at": -1})");
  EXPECT_EQ(OrderFor(R"({"state": "new", "owner": 3, "seq": {"$gt": 5}})"), R"({"at": 1})");
  EXPECT_EQ(OrderFor(R"({"_id": {"$gt": 5}})", R"({"_id": "hashed"})"), R"({"_id": 1})");
}

TEST(IndexOrderTest, IsThatOfTheKeysIfNoIndexSuitsBetter) {
  for (const char* filter : {"{}", R"({"other": {"$gt": 1}})", R"({"seq": 5})", R"({"url": {"$in": [1, 2]}})",
                             R"({"_id": {"$gt": 5}, "seq": {"$gt": 5}})", R"({"_id": 1, "state": "new", "owner": 3})"})
    EXPECT_EQ(OrderFor(filter), "keys") << filter;
  EXPECT_EQ(OrderFor(R"({"_id": {"$in": [5, 6]}})", R"({"_id": "hashed"})"), "keys");
}

}  // namespace
}  // namespace terrane::document
