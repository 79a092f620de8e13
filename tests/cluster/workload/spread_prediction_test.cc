#include "cluster/workload/spread_prediction.h"

#include <gtest/gtest.h>

#include "cluster/workload/query_shape.h"
#include "document/builder.h"

namespace terrane::workload {
namespace {

using namespace std::chrono_literals;

v1::QueryStatistics Calls(const char* operation, const char* filter, int64_t calls, int64_t documents_of_each,
                          const char* sort = "") {
  v1::QueryStatistics query;
  *query.mutable_shape() =
      ShapeOf(Query{.operation = operation, .collection = "app.t", .filter = filter, .sort = sort, .is_json = true});
  query.mutable_figures()->set_calls(calls);
  query.mutable_figures()->set_documents(calls * documents_of_each);
  query.mutable_figures()->set_matches(calls * documents_of_each);
  return query;
}

QueryList ListOf(const std::vector<v1::QueryStatistics>& queries) {
  return {queries.begin(), queries.end()};
}

std::optional<SpreadPrediction> Predicted(const v1::QueryStatistics& query, const SpreadCircumstances& circumstances,
                                          const v1::Collection& collection = {}) {
  RecentQueries recent;
  recent.Update(ListOf({query}), 0s, 1min);
  return PredictSpread(collection, recent.Of("app.t"), circumstances);
}

TEST(SpreadPredictionTest, FindsThatLookupsAndScansPayAndQueuesDoNot) {
  EXPECT_NEAR(Predicted(Calls("find", R"({"_id": 1})", 100, 1), {.shards = 8})->relief, 7, 0.1);
  EXPECT_GT(Predicted(Calls("aggregate", R"([{"$match": {"a": 1}}])", 100, 10'000), {.shards = 8})->relief, 6.5);
  EXPECT_LT(Predicted(Calls("findAndModify", R"({"state": 1})", 100, 1, R"({"at": 1})"), {.shards = 8})->relief, 1.5);
  v1::QueryStatistics contested = Calls("findAndModify", R"({"state": 1})", 100, 1, R"({"at": 1})");
  contested.mutable_figures()->set_documents(20'000);
  EXPECT_LT(Predicted(contested, {.shards = 8})->relief, 1.5);
  contested.mutable_figures()->set_sorts(true);
  EXPECT_GT(Predicted(contested, {.shards = 8})->relief, 1.5) << "without an index, the shards share the sort";
  EXPECT_LT(Predicted(Calls("find", "{}", 100, 20, R"({"at": -1})"), {.shards = 8})->relief, 1);
  EXPECT_LT(Predicted(Calls("find", R"({"user": 1})", 100, 10), {.shards = 8})->relief, 1.5);
}

TEST(SpreadPredictionTest, CountsAscendingIdsAndGlobalIndexes) {
  const v1::QueryStatistics inserts = Calls("insert", "", 100, 0);
  EXPECT_DOUBLE_EQ(Predicted(inserts, {.shards = 4, .ids_ascend = true})->relief, 1);
  EXPECT_NEAR(Predicted(inserts, {.shards = 4, .ids_ascend = false})->relief, 1.5, 0.1);
  v1::Collection users;
  v1::Index& index = *users.add_indexes();
  index.set_key(document::Builder().Append("mail", 1).Finish());
  index.set_unique(true);
  EXPECT_LT(Predicted(inserts, {.shards = 4, .ids_ascend = false}, users)->relief, 1);
  const v1::QueryStatistics by_mail = Calls("find", R"({"mail": 1})", 100, 1);
  EXPECT_GT(Predicted(by_mail, {.shards = 8}, users)->relief, 4 * Predicted(by_mail, {.shards = 8})->relief);
}

TEST(SpreadPredictionTest, IsTheSameBeforeAndAfterTheSpread) {
  const auto before = Predicted(Calls("find", "{}", 100, 20, R"({"at": -1})"), {.shards = 4});
  const auto after = Predicted(Calls("find", "{}", 100, 80, R"({"at": -1})"), {.shards = 4, .present_shards = 4});
  EXPECT_DOUBLE_EQ(before->relief, after->relief);
}

// "?": it waits for a sample.
std::string BestField(const std::vector<v1::QueryStatistics>& queries,
                      std::optional<FieldValues> values = FieldValues()) {
  RecentQueries recent;
  recent.Update(ListOf(queries), 0s, 1min);
  const auto best =
      PredictBestSpread({}, recent.Of("app.t"), {.shards = 8}, [&](const std::string&) { return values; });
  return best ? best->field : "?";
}

TEST(SpreadPredictionTest, ChoosesTheCheapestKeyThatIsClearlyBest) {
  const v1::QueryStatistics by_id = Calls("find", R"({"_id": 1})", 100, 1);
  const v1::QueryStatistics by_user = Calls("find", R"({"user": 1})", 100, 10);
  EXPECT_EQ(BestField({by_id}, std::nullopt), "");
  EXPECT_EQ(BestField({by_id, Calls("insert", "", 100, 0)}), "_id");
  EXPECT_EQ(BestField({by_id, by_user}), "user");
  EXPECT_EQ(BestField({by_id, by_user}, std::nullopt), "?");
  EXPECT_EQ(BestField({by_id, by_user}, FieldValues{.commonest = 0.9}), "") << "one shard would get most requests";
  EXPECT_EQ(BestField({by_user, Calls("insert", "", 2000, 0)}), "_id") << "each insert would need an entry";
}

TEST(SpreadPredictionTest, CountsChangesOfTheField) {
  const v1::QueryStatistics by_user = Calls("find", R"({"user": 1})", 100, 10);
  v1::QueryStatistics updates = Calls("update", R"({"_id": 1})", 100, 1);
  for (int call = 0; call < 100; ++call)
    CountChangedPaths({.is_json = true, .update = R"({"$inc": {"n": 1}})"}, updates.mutable_figures());
  EXPECT_EQ(BestField({by_user, updates}), "user");
  for (int call = 0; call < 100; ++call)
    CountChangedPaths({.is_json = true, .update = R"({"$set": {"user.name": 1}})"}, updates.mutable_figures());
  EXPECT_EQ(BestField({by_user, updates}), "");
}

TEST(SpreadPredictionTest, NeedsRequestsAndShards) {
  EXPECT_FALSE(Predicted(Calls("find", R"({"_id": 1})", 3, 1), {.shards = 8}));
  EXPECT_FALSE(Predicted(Calls("find", R"({"_id": 1})", 100, 1), {.shards = 1}));
}

TEST(RecentQueriesTest, LetsOldCallsFadeAndOutlastsAReset) {
  RecentQueries recent;
  const auto calls_after = [&](int64_t total, MonotonicTime now) {
    recent.Update(ListOf({Calls("find", "{}", total, 1)}), now, 1min);
    return recent.Of("app.t").at(0).amounts.calls;
  };
  EXPECT_DOUBLE_EQ(calls_after(800, 0min), 800);
  EXPECT_DOUBLE_EQ(calls_after(810, 2min), 210);
  EXPECT_DOUBLE_EQ(calls_after(5, 3min), 110);
  recent.Update({}, 4min, 1min);
  EXPECT_TRUE(recent.Of("app.t").empty());
}

}  // namespace
}  // namespace terrane::workload
