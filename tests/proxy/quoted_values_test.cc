#include "proxy/server/quoted_values.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {
namespace {

std::string FindingForNonReader(const std::string& text) {
  v1::CheckEvent event;
  event.set_text(text);
  HideQuotedValues([](std::string_view) { return false; }, "bank.cards", &event);
  return event.text();
}

// Real clusters say these only after damage.
TEST(QuotedValuesTest, CutsFindingsBeforeTheirFirstValue) {
  for (
      const char* const text :
      {R"(chunk [{"_id": 1}, +inf) on s1: the index pin_1 lacks an entry of document 4711: {"pin": 4711})",
       R"(in the global index pin_1 of bank.cards, two documents have the same value: {"pin": 4711}. Their _ids are [4711])",
       R"(two documents with {"_id": 4711} have the same new shard key)",
       R"(shard s1: {"_id": 4711}: it is too large)"}) {
    const std::string shown = FindingForNonReader(text);
    EXPECT_THAT(shown, ::testing::Not(::testing::HasSubstr("4711")));
    EXPECT_EQ(shown.substr(0, 10), std::string(text).substr(0, 10));
  }
}

TEST(QuotedValuesTest, KeepsRangesCountsAndNames) {
  const std::string text = R"(chunk [{"_id": 1}, {"_id": 9}) of bank.document on s1: a document is missing)";
  EXPECT_EQ(FindingForNonReader(text), text);
}

TEST(QuotedValuesTest, DecidesForEachCollectionOfAList) {
  v1::ListCollectionsResponse list;
  for (const char* const name : {"bank.cards", "shop.orders"}) {
    v1::Collection& collection = *list.add_collections()->mutable_collection();
    collection.set_name(name);
    collection.add_indexes()->set_problem("document 4711: it has two arrays");
  }
  HideQuotedValues([](std::string_view place) { return place == "shop.orders"; }, "", &list);
  EXPECT_EQ(list.collections(0).collection().indexes(0).problem(), "document ? (the details need the action find)");
  EXPECT_EQ(list.collections(1).collection().indexes(0).problem(), "document 4711: it has two arrays");
}

}  // namespace
}  // namespace terrane::proxy
