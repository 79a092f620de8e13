#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/workload/filter_shape.h"
#include "cluster/workload/index_advice.h"
#include "cluster/workload/query_shape.h"
#include "document/builder.h"
#include "document/extended_json.h"

namespace terrane::workload {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(FilterShapeTest, ShowsNamesButNoValues) {
  const std::string json = R"({"card": {"$in": [4111, 4222]}, "$or": [{"a": "x"}, {"b": null}]})";
  const std::string shape = R"({"card": {"$in": [?, ...]}, "$or": [{"a": ?}, {"b": ?}]})";
  EXPECT_EQ(ShapeOf(json, true), shape);
  EXPECT_EQ(ShapeOf(document::DocumentFromJson(json, document::JsonMode::kQuery).value(), false), shape);
  EXPECT_EQ(ShapeOf(R"([{"$match": {"a": 1}}])", true), R"([{"$match": {"a": ?}}])");
  EXPECT_EQ(ShapeOf("\x7f\1\1\1 secret", false), "(not readable)");
  EXPECT_EQ(ShapeOf("{secret", true), "(not readable)");
  EXPECT_EQ(Excerpt("a\u00e4b", 2), "a...");
  EXPECT_EQ(Excerpt("a\xff"), "a\\xff");
}

TEST(QueryShapeTest, CanBeParsedIfANameIsNotUtf8) {
  const std::string fields = document::Builder().Append("a", 1).Append("\xff", 1).Finish();
  v1::QueryShape parsed;
  ASSERT_TRUE(parsed.ParseFromString(
      ShapeOf(Query{.operation = "find", .collection = "shop.orders", .filter = fields, .sort = fields})
          .SerializeAsString()));
  EXPECT_THAT(parsed.conditions().equal(), ElementsAre("a"));
}

Query FindOf(std::string_view filter, std::string_view sort = "") {
  return {.operation = "find", .collection = "shop.orders", .filter = filter, .sort = sort, .is_json = true};
}

// For a query that has read everything and found little.
std::vector<std::string> KeysProposedFor(const Query& query, std::string_view existing = R"({"other": 1})",
                                         int64_t matches = 1) {
  v1::Collection orders;
  orders.set_name("shop.orders");
  orders.add_indexes()->set_key(document::DocumentFromJson(existing).value());
  v1::QueryStatistics statistics;
  *statistics.mutable_shape() = ShapeOf(query);
  statistics.mutable_figures()->set_calls(1);
  statistics.mutable_figures()->set_documents(10'000);
  statistics.mutable_figures()->set_matches(matches);
  std::vector<std::string> keys;
  for (const v1::IndexProposal& proposal : ProposeIndexes(statistics, [&](std::string_view) { return &orders; }))
    keys.push_back(proposal.key());
  return keys;
}

TEST(QueryShapeTest, HasOneKeyForAllValues) {
  std::string first, second, sorted;
  AppendKey(FindOf(R"({"a": 1, "b": {"$in": [1, 2]}})"), &first);
  AppendKey(FindOf(R"({"a": "x", "b": {"$in": [7, 8, 9]}})"), &second);
  AppendKey(FindOf(R"({"a": 1, "b": {"$in": [1, 2]}})", R"({"c": 1})"), &sorted);
  EXPECT_EQ(first, second);
  EXPECT_NE(first, sorted);
  EXPECT_EQ(sorted, KeyOf(ShapeOf(FindOf(R"({"a": 2, "b": {"$in": [3, 4]}})", R"({"c": 1})"))));
}

TEST(IndexAdviceTest, PutsEqualFieldsBeforeTheSortAndRangesLast) {
  EXPECT_THAT(KeysProposedFor(FindOf(R"({"total": {"$gt": 5}, "status": "paid"})", R"({"created": -1})")),
              ElementsAre(R"({"status": 1, "created": -1, "total": 1})"));
  EXPECT_THAT(KeysProposedFor(FindOf(R"({"$or": [{"a": 1}, {"b": 2}]})")), ElementsAre(R"({"a": 1})", R"({"b": 1})"));
}

TEST(IndexAdviceTest, ProposesWhatCanBeBuiltAndWillBeUsed) {
  v1::Collection orders;
  const auto proposal_for = [&orders](std::string_view filter) {
    v1::QueryStatistics statistics;
    *statistics.mutable_shape() = ShapeOf(FindOf(filter));
    statistics.mutable_figures()->set_documents(10'000);
    return ProposeIndexes(statistics, [&orders](std::string_view) { return &orders; }).at(0);
  };
  EXPECT_TRUE(proposal_for(R"({"a": {"$exists": true}})").sparse());
  EXPECT_FALSE(proposal_for(R"({"a": {"$exists": 0}})").sparse());
  v1::Index& index = *orders.add_indexes();
  index.set_name("both");
  index.set_key(document::DocumentFromJson(R"({"a": 1, "b": 1})").value());
  index.set_hidden(true);
  EXPECT_EQ(proposal_for(R"({"a": 1, "b": 2})").hidden_index(), "both");
  index.set_state(v1::Index::FAILED);
  EXPECT_EQ(proposal_for(R"({"a": 1, "b": 2})").key(), R"({"a": 1})");
}

TEST(IndexAdviceTest, ProposesAnIndexForARegularExpressionOnlyIfItsBeginningIsFixed) {
  const auto literal = [](const std::string& pattern, const std::string& options) {
    return R"({"a": {"$regularExpression": {"pattern": ")" + pattern + R"(", "options": ")" + options + R"("}}})";
  };
  for (const std::string& filter : {literal("^ab", ""), std::string(R"({"a": {"$regex": "^ab"}})")}) {
    EXPECT_THAT(KeysProposedFor(FindOf(filter)), ElementsAre(R"({"a": 1})")) << filter;
    EXPECT_THAT(ShapeOf(filter, true), ::testing::HasSubstr("/^?/"));
  }
  for (const std::string& filter : std::vector<std::string>{
           literal("ab", ""), literal("^ab", "i"), R"({"a": {"$regex": "ab"}})", R"({"a": {"$regex": "^.*b"}})",
           R"({"a": {"$options": "i", "$regex": "^ab", "$size": 1}})", R"({"a": {"$regex": 5}})",
           R"({"a": {"$in": [1, {"$regularExpression": {"pattern": "ab", "options": ""}}]}})",
           R"({"$or": [{"b": 1}, {"a": {"$regex": "ab"}}]})"}) {
    EXPECT_THAT(KeysProposedFor(FindOf(filter)), IsEmpty()) << filter;
    EXPECT_THAT(ShapeOf(filter, true), ::testing::Not(::testing::HasSubstr("^")));
  }
  EXPECT_THAT(KeysProposedFor(FindOf(R"({"a": {"$regex": "ab"}, "b": 1})")), ElementsAre(R"({"b": 1})"));
}

TEST(IndexAdviceTest, ProposesNothingThatWouldNotHelp) {
  EXPECT_THAT(KeysProposedFor(FindOf(R"({"a": 1, "b": 2})"), R"({"b": -1, "a": 1, "c": 1})"), IsEmpty());
  EXPECT_THAT(KeysProposedFor(FindOf(R"({"a": {"$size": 1}})")), IsEmpty());
  EXPECT_THAT(KeysProposedFor(FindOf(R"({"a": 1})"), R"({"other": 1})", /*matches=*/5000), IsEmpty());
}

}  // namespace
}  // namespace terrane::workload
