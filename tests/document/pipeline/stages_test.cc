// What each stage does, and how a wrong one is refused.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pipelines.h"

namespace terrane::query {
namespace {

constexpr const char* kOrders = R"([{"_id": 1, "who": "a", "total": 5}, {"_id": 2, "who": "b", "total": 7},
                                    {"_id": 3, "who": "a", "total": 1}, {"_id": 4, "total": 2}])";

TEST(StagesTest, MatchLimitAndSkip) {
  CheckPipelines({
      {kOrders, "[]", kOrders},
      {kOrders, R"([{"$match": {"who": "a"}}])",
       R"([{"_id": 1, "who": "a", "total": 5}, {"_id": 3, "who": "a", "total": 1}])"},
      {kOrders, R"([{"$match": {}}, {"$skip": 3}])", R"([{"_id": 4, "total": 2}])"},
      {kOrders, R"([{"$limit": 1}])", R"([{"_id": 1, "who": "a", "total": 5}])"},
      {kOrders, R"([{"$limit": 3}, {"$skip": 2}])", R"([{"_id": 3, "who": "a", "total": 1}])"},
      {kOrders, R"([{"$skip": 2}, {"$limit": 1}])", R"([{"_id": 3, "who": "a", "total": 1}])"},
      {kOrders, R"([{"$skip": 9}])", "[]"},
      {kOrders, R"([{"$skip": {"$numberLong": "9223372036854775807"}}, {"$skip": 1}, {"$limit": 1}])", "[]"},
      {kOrders, R"([{"$limit": 2}, {"$match": {"who": "b"}}, {"$project": {"_id": 0}}])",
       R"([{"who": "b", "total": 7}])"},
  });
}

TEST(StagesTest, SortIsStableAndTakesOnlyWhatIsNeeded) {
  CheckPipelines({
      {kOrders, R"([{"$sort": {"total": -1}}, {"$project": {"total": 1}}])",
       R"([{"_id": 2, "total": 7}, {"_id": 1, "total": 5}, {"_id": 4, "total": 2}, {"_id": 3, "total": 1}])"},
      {kOrders, R"([{"$sort": {"who": 1}}, {"$project": {"total": 1}}])",
       R"([{"_id": 4, "total": 2}, {"_id": 1, "total": 5}, {"_id": 3, "total": 1}, {"_id": 2, "total": 7}])"},
      {kOrders, R"([{"$sort": {"who": 1}}, {"$limit": 2}, {"$project": {"total": 1}}])",
       R"([{"_id": 4, "total": 2}, {"_id": 1, "total": 5}])"},
      {kOrders, R"([{"$sort": {"total": 1}}, {"$project": {"total": 1}}, {"$skip": 1}, {"$limit": 2}])",
       R"([{"_id": 4, "total": 2}, {"_id": 1, "total": 5}])"},
      {R"([{"a": "x"}, {"a": 2.5}, {"a": null}, {"a": [9, 1]}, {}, {"a": {"$numberDecimal": "2"}}, {"a": true}])",
       R"([{"$sort": {"a": 1}}])",
       R"([{"a": null}, {}, {"a": [9, 1]}, {"a": {"$numberDecimal": "2"}}, {"a": 2.5}, {"a": "x"}, {"a": true}])"},
  });
}

TEST(StagesTest, UnwindGivesADocumentForEachElement) {
  constexpr const char* kDocuments =
      R"([{"_id": 1, "a": [5, [6], null], "z": 1}, {"_id": 2, "a": []}, {"_id": 3, "a": null},
                                         {"_id": 4}, {"_id": 5, "a": "x"}])";
  CheckPipelines({
      {kDocuments, R"([{"$unwind": "$a"}])",
       R"([{"_id": 1, "a": 5, "z": 1}, {"_id": 1, "a": [6], "z": 1},
           {"_id": 1, "a": null, "z": 1}, {"_id": 5, "a": "x"}])"},
      {kDocuments, R"([{"$skip": 1}, {"$unwind": {"path": "$a", "preserveNullAndEmptyArrays": true}}])",
       R"([{"_id": 2}, {"_id": 3, "a": null}, {"_id": 4}, {"_id": 5, "a": "x"}])"},
      {kDocuments, R"([{"$unwind": {"path": "$a", "includeArrayIndex": "i"}}, {"$project": {"i": 1}}])",
       R"([{"_id": 1, "i": {"$numberLong": "0"}}, {"_id": 1, "i": {"$numberLong": "1"}},
           {"_id": 1, "i": {"$numberLong": "2"}}, {"_id": 5, "i": null}])"},
      {R"([{"a": {"b": [1, 2], "c": 3}, "d": 4}])", R"([{"$unwind": {"path": "$a.b", "includeArrayIndex": "d.i"}}])",
       R"([{"a": {"b": 1, "c": 3}, "d": {"i": {"$numberLong": "0"}}},
           {"a": {"b": 2, "c": 3}, "d": {"i": {"$numberLong": "1"}}}])"},
      // A path does not lead through arrays.
      {R"([{"a": [{"b": [1, 2]}]}])", R"([{"$unwind": "$a.b"}])", "[]"},
      {R"([{"a": [{"b": [1, 2]}, {"b": 3}]}])", R"([{"$unwind": "$a"}, {"$unwind": "$a.b"}])",
       R"([{"a": {"b": 1}}, {"a": {"b": 2}}, {"a": {"b": 3}}])"},
  });
}

TEST(StagesTest, GroupsFollowTheEqualityOfValues) {
  CheckPipelines({
      {R"([{"a": 1}, {"a": 1.0}, {"a": {"$numberDecimal": "1.00"}}, {"a": "1"}])",
       R"([{"$group": {"_id": "$a", "n": {"$sum": 1}}}])", R"([{"_id": 1, "n": 3}, {"_id": "1", "n": 1}])"},
      // A missing field counts as null, but not inside an object.
      {R"([{}, {"a": null}])", R"([{"$group": {"_id": "$a", "n": {"$count": {}}}}])", R"([{"_id": null, "n": 2}])"},
      {R"([{}, {"a": null}])", R"([{"$group": {"_id": {"k": "$a"}, "n": {"$count": {}}}}])",
       R"([{"_id": {"k": null}, "n": 2}])"},
      {R"([{"a": {"$numberDouble": "NaN"}}, {"a": {"$numberDecimal": "NaN"}}, {"a": {"$numberDouble": "-0.0"}},
           {"a": 0}])",
       R"([{"$group": {"_id": "$a"}}])", R"([{"_id": {"$numberDouble": "NaN"}}, {"_id": {"$numberDouble": "-0.0"}}])"},
      {R"([{"a": [1, 2]}, {"a": [2, 1]}, {"a": [1, 2.0]}])", R"([{"$group": {"_id": "$a", "n": {"$sum": 1}}}])",
       R"([{"_id": [1, 2], "n": 2}, {"_id": [2, 1], "n": 1}])"},
      {"[]", R"([{"$group": {"_id": null, "n": {"$sum": 1}}}])", "[]"},
  });
}

TEST(StagesTest, CountAndSortByCount) {
  CheckPipelines({
      {kOrders, R"([{"$count": "orders"}])", R"([{"orders": 4}])"},
      {kOrders, R"([{"$match": {"who": "x"}}, {"$count": "orders"}])", "[]"},
      {kOrders, R"([{"$sortByCount": "$who"}])",
       R"([{"_id": "a", "count": 2}, {"_id": "b", "count": 1}, {"_id": null, "count": 1}])"},
      {kOrders, R"([{"$sortByCount": {"$gt": ["$total", 4]}}])",
       R"([{"_id": true, "count": 2}, {"_id": false, "count": 2}])"},
  });
}

TEST(StagesTest, StagesThatChangeADocument) {
  CheckPipelines({
      {R"([{"_id": 1, "a": 2, "b": {"c": 3}}])",
       R"([{"$set": {"d": {"$add": ["$a", 1]}}}, {"$unset": "a"}, {"$addFields": {"e": "$$NOW"}}])",
       R"([{"_id": 1, "b": {"c": 3}, "d": 3, "e": {"$date": {"$numberLong": "1700000000123"}}}])"},
      {R"([{"_id": 1, "b": {"c": 3}}])", R"([{"$replaceRoot": {"newRoot": "$b"}}])", R"([{"c": 3}])"},
      {R"([{"_id": 1, "b": {"c": 3}}])", R"([{"$replaceWith": "$b"}, {"$project": {"x": "$c"}}])", R"([{"x": 3}])"},
  });
}

TEST(StagesTest, ErrorsNameStageAndField) {
  CheckPipelines({
      {"[]", R"([{"$match": {}}, {"$search": "$a"}])",
       "stage 2, $search: is not supported; to search for words, use a text index and $text"},
      {"[]", "[5]", R"(stage 1 must be an object with the name of a stage, such as {"$match": {}})"},
      {"[]", "[{}]", R"(stage 1 must be an object with the name of a stage, such as {"$match": {}})"},
      {"[]", R"([{"$limit": 1, "$skip": 1}])", "stage 1 must have one field, but has '$limit' and '$skip'"},
      {"[]", R"([{"$match": 1}])", "stage 1, $match: needs an object, not a value of type int"},
      {"[]", R"([{"$match": {"a": {"$foo": 1}}}])",
       "stage 1, $match: filter operator $foo is not supported (field 'a')"},
      {"[]", R"([{"$limit": 0}])", "stage 1, $limit: needs a whole number of at least 1"},
      {"[]", R"([{"$limit": 1.5}])", "stage 1, $limit: needs a whole number of at least 1"},
      {"[]", R"([{"$skip": -1}])", "stage 1, $skip: needs a whole number of at least 0"},
      {"[]", R"([{"$sort": {"a": 2}}])", "stage 1, $sort: sort field 'a' must be 1 or -1"},
      {"[]", R"([{"$unwind": "a"}])", "stage 1, $unwind: needs a path that begins with $, such as \"$items\""},
      {"[]", R"([{"$unwind": "$"}])", "stage 1, $unwind: path '' has an empty component"},
      {"[]", R"([{"$unwind": {"path": "$a", "x": 1}}])", "stage 1, $unwind: has no option 'x'"},
      {"[]", R"([{"$count": "a.b"}])", "stage 1, $count: needs the name of a field, without $ and dots, and not '_id'"},
      {"[]", R"([{"$sortByCount": 5}])",
       "stage 1, $sortByCount: needs a path such as \"$customer\", or an object with an operator"},
      {"[]", R"([{"$group": {"n": {"$sum": 1}}}])",
       "stage 1, $group: lacks the field '_id', which names the groups; null makes one group of all documents"},
      {"[]", R"([{"$group": {"_id": 1, "n": {"$accumulator": 1}}}])",
       "stage 1, $group: field 'n': accumulator $accumulator is not supported; use $push and $reduce, not JavaScript"},
      {"[]", R"([{"$group": {"_id": 1, "n": 1}}])",
       "stage 1, $group: field 'n': needs an accumulator such as {\"$sum\": 1}, not a value of type int"},
      {"[]", R"([{"$group": {"_id": 1, "n": {"$sum": 1, "$avg": 1}}}])",
       "stage 1, $group: field 'n': needs one accumulator, but has $sum and $avg"},
      {"[]", R"([{"$group": {"_id": 1, "a.b": {"$sum": 1}}}])",
       "stage 1, $group: field 'a.b': a name must not be empty, begin with $ or contain a dot"},
      {"[]", R"([{"$group": {"_id": 1, "a": {"$sum": 1}, "a": {"$sum": 1}}}])",
       "stage 1, $group: field 'a' is there twice"},
  });
}

TEST(StagesTest, ErrorsOfADocumentNameStageAndField) {
  constexpr const char* kDocuments = R"([{"a": 1}, {"a": "x"}])";
  EXPECT_THAT(Outcome(kDocuments, R"([{"$limit": 2}, {"$group": {"_id": {"$add": ["$a", 1]}}}])"),
              testing::StartsWith("stage 2, $group: field '_id': "));
  EXPECT_THAT(Outcome(kDocuments, R"([{"$limit": 2}, {"$group": {"_id": 1, "n": {"$sum": {"$add": ["$a", 1]}}}}])"),
              testing::StartsWith("stage 2, $group: field 'n': "));
  EXPECT_THAT(Outcome(kDocuments, R"([{"$limit": 2}, {"$set": {"b": {"$add": ["$a", 1]}}}])"),
              testing::StartsWith("stage 2, $set: "));
  EXPECT_THAT(Outcome(kDocuments, R"([{"$limit": 2}, {"$match": {"$expr": {"$add": ["$a", 1]}}}])"),
              testing::StartsWith("stage 2, $match: "));
}

TEST(StagesTest, LimitsOfAPipeline) {
  std::string stages = "[";
  for (size_t i = 0; i < kMaxStages; ++i) stages += R"({"$skip": 0},)";
  EXPECT_TRUE(ParsePipeline(stages.substr(0, stages.size() - 1) + "]").ok());
  EXPECT_EQ(Outcome("[]", stages + R"({"$skip": 0}])"), "pipeline has more than 1000 stages");
  const std::string large = R"([{"$match": {"a": ")" + std::string(kMaxPipelineBytes, 'x') + R"("}}])";
  EXPECT_THAT(Outcome("[]", large), testing::EndsWith("the limit is 15728640"));
}

}  // namespace
}  // namespace terrane::query
