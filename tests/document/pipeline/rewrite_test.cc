// Which stages change places. That this changes no result is what split_test.cc checks.
#include <gtest/gtest.h>

#include "document/builder.h"
#include "document/pipeline/step.h"
#include "pipelines.h"

namespace terrane::query {
namespace {

// The steps as a pipeline in relaxed JSON; "needed" of a $sort follows it.
std::string Steps(const char* json) {
  const absl::StatusOr<Pipeline> pipeline = ParsePipeline(json);
  EXPECT_TRUE(pipeline.ok()) << json << ": " << pipeline.status();
  std::string text;
  for (const Step& step : pipeline->steps()) {
    StrAppend(&text, text.empty() ? "" : " ", step.name, " ", document::ToRelaxedJson(step.operand));
    if (step.needed) StrAppend(&text, " top ", *step.needed);
  }
  return text;
}

TEST(RewriteTest, ConditionsMoveForwardWhereNothingChangesTheirFields) {
  struct Case {
    const char* pipeline;
    const char* expected;
  };
  for (const Case& c : std::initializer_list<Case>{
           {R"([{"$match": {"a": 1}}, {"$match": {"b": 2}}])", R"($match {"a": 1, "b": 2})"},
           {R"([{"$match": {"a": 1}}, {"$match": {"a": 2}}])", R"($match {"$and": [{"a": 1}, {"a": 2}]})"},
           {R"([{"$match": {}}, {"$limit": 1}])", R"($limit 1)"},
           {R"([{"$sort": {"a": 1}}, {"$match": {"a": 1}}])", R"($match {"a": 1} $sort {"a": 1})"},
           {R"([{"$limit": 1}, {"$match": {"a": 1}}])", R"($limit 1 $match {"a": 1})"},
           {R"([{"$set": {"a.x": 1}}, {"$match": {"a.y": 1, "b": 2}}])",
            R"($match {"b": 2} $set {"a.x": 1} $match {"a.y": 1})"},
           {R"([{"$unset": ["a"]}, {"$match": {"$or": [{"a": 1}, {"b": 2}]}}])",
            R"($unset ["a"] $match {"$or": [{"a": 1}, {"b": 2}]})"},
           {R"([{"$project": {"a": 1, "b.c": 1, "d": "$e"}},
                {"$match": {"a": 1, "b.c": 1, "d": 1, "x": null, "_id": 1}}])",
            R"($match {"a": 1, "e": 1, "_id": 1} $project {"a": 1, "b.c": 1, "d": "$e"} $match {"b.c": 1, "x": null})"},
           {R"([{"$project": {"a": 0, "_id": 0}}, {"$match": {"a": null, "b": 1, "_id": null}}])",
            R"($match {"b": 1} $project {"a": 0, "_id": 0} $match {"a": null, "_id": null})"},
           {R"([{"$project": {"a": {"z": 0}, "_id": 1}}, {"$match": {"a": null, "b": 1, "_id": 1}}])",
            R"($match {"b": 1, "_id": 1} $project {"a": {"z": 0}, "_id": 1} $match {"a": null})"},
           {R"([{"$project": {"_id": 1}}, {"$match": {"b": null, "_id": 1}}])",
            R"($match {"_id": 1} $project {"_id": 1} $match {"b": null})"},
           {R"([{"$project": {"a": {"$literal": 0}}}, {"$match": {"b": null}}])",
            R"($project {"a": {"$literal": 0}} $match {"b": null})"},
           {R"([{"$unwind": "$a.b"}, {"$match": {"a.c": 1, "d": 1}}])",
            R"($match {"d": 1} $unwind "$a.b" $match {"a.c": 1})"},
           // An expression can fail, so no more documents than before may reach it.
           {R"([{"$match": {"b": 1, "$expr": {"$gt": ["$a", 1]}}}, {"$match": {"c": 1}}])",
            R"($match {"b": 1, "c": 1} $match {"$expr": {"$gt": ["$a", 1]}})"},
           {R"([{"$sort": {"a": 1}}, {"$match": {"$nor": [{"$expr": "$a"}]}}])",
            R"($match {"$nor": [{"$expr": "$a"}]} $sort {"a": 1})"},
           {R"([{"$unwind": "$l"}, {"$match": {"$expr": {"$and": [{"$in": ["$a", [1]]}, {"$abs": "$a"}]}}}])",
            R"($match {"$expr": {"$in": ["$a", [1]]}} $unwind "$l" $match {"$expr": {"$abs": "$a"}})"},
           {R"([{"$set": {"b": 1}}, {"$match": {"$expr": {"$abs": "$a"}}}])",
            R"($match {"$expr": {"$abs": "$a"}} $set {"b": 1})"},
           {R"([{"$set": {"b": 1}}, {"$match": {"$expr": {"$abs": "$a"}}}, {"$match": {"b": 1}}])",
            R"($set {"b": 1} $match {"b": 1} $match {"$expr": {"$abs": "$a"}})"},
           {R"([{"$set": {"b": 1}}, {"$match": {"$expr": {"$and": ["$b", {"$abs": "$a"}]}}}])",
            R"($set {"b": 1} $match {"$expr": {"$and": ["$b", {"$abs": "$a"}]}})"},
           {R"([{"$sort": {"b": 1}}, {"$match": {"$expr": {"$abs": "$a"}}}, {"$limit": 1}])",
            R"($sort {"b": 1} $match {"$expr": {"$abs": "$a"}} $limit 1)"},
           {R"([{"$project": {"a": 1}}, {"$group": {"_id": 1}}])", R"($group {"_id": 1})"},
           {R"([{"$sort": {"a": 1}}, {"$project": {"a": 1}}, {"$group": {"_id": 1}}])", R"($group {"_id": 1})"},
           {R"([{"$sort": {"a": 1}}, {"$group": {"_id": "$b"}}])", R"($sort {"a": 1} $group {"_id": "$b"})"},
           {R"([{"$setWindowFields": {"partitionBy": "$p", "sortBy": {"t": -1}, "output": {}}}])",
            R"($sort {"p": 1, "t": -1} $setWindowFields {"partitionBy": "$p", "sortBy": {"t": -1}, "output": {}})"},
           {R"([{"$replaceWith": "$a"}, {"$match": {"b": 1}}])", R"($replaceWith "$a" $match {"b": 1})"},
           {R"([{"$group": {"_id": "$a"}}, {"$match": {"_id": 1}}])", R"($match {"a": 1} $group {"_id": "$a"})"},
           {R"([{"$group": {"_id": "$a"}}, {"$match": {"_id": {"$type": "int"}}}])",
            R"($group {"_id": "$a"} $match {"_id": {"$type": "int"}})"},
           {R"([{"$unionWith": "b"}, {"$match": {"a": 1}}])",
            R"($match {"a": 1} $unionWith {"coll": "b", "pipeline": [{"$match": {"a": 1}}]})"},
           {R"([{"$lookup": {"from": "b", "as": "r", "pipeline": []}}, {"$sort": {"a": 1}}, {"$unwind": "$r"}])",
            R"($sort {"a": 1} $lookup {"from": "b", "as": "r", "pipeline": []} $unwind "$r")"},
           {R"([{"$lookup": {"from": "b", "as": "r", "pipeline": []}}, {"$unwind": "$r"}, {"$match": {"r.a": 1}}])",
            R"($lookup {"from": "b", "as": "r", "pipeline": [{"$match": {"a": 1}}]} $unwind "$r" $match {"r.a": 1})"},
       }) {
    EXPECT_EQ(Steps(c.pipeline), c.expected) << c.pipeline;
  }
}

TEST(RewriteTest, ASortLearnsHowManyDocumentsAreNeeded) {
  EXPECT_EQ(Steps(R"([{"$sort": {"a": 1}}, {"$limit": 5}])"), R"($sort {"a": 1} top 5 $limit 5)");
  EXPECT_EQ(Steps(R"([{"$sort": {"a": 1}}, {"$set": {"b": 1}}, {"$skip": 2}, {"$limit": 5}])"),
            R"($sort {"a": 1} top 7 $set {"b": 1} $skip 2 $limit 5)");
  EXPECT_EQ(Steps(R"([{"$sort": {"a": 1}}, {"$unwind": "$b"}, {"$limit": 5}])"),
            R"($sort {"a": 1} $unwind "$b" $limit 5)");
}

TEST(RewriteTest, TheFilterIsWhatDocumentsMustMeetFirst) {
  const Pipeline pipeline = ParsePipeline(R"([{"$sort": {"b": 1}}, {"$match": {"a": 1}}, {"$count": "n"}])").value();
  EXPECT_EQ(document::ToRelaxedJson(pipeline.filter()), R"({"a": 1})");
  EXPECT_EQ(document::ToRelaxedJson(pipeline.SplitForShards().shard.filter()), R"({"a": 1})");
  EXPECT_EQ(document::ToRelaxedJson(ParsePipeline(R"([{"$limit": 1}, {"$match": {"a": 1}}])").value().filter()), "{}");
  // Who has applied the filter can say so. Then it is not checked again.
  const std::vector<std::string> other = DocumentsOf(R"([{"a": 2}])");
  EXPECT_EQ(ToText(RunOver(pipeline, other)), "");
  EXPECT_EQ(ToText(RunOver(pipeline, other, {.is_filtered = true, .check = {}})), ToText(DocumentsOf(R"([{"n": 1}])")));
}

TEST(RewriteTest, ManyConditionsTakeLittleTime) {
  std::string pipeline = "[";
  for (int i = 0; i < 499; ++i) {
    pipeline += R"({"$match": {)";
    for (int j = 0; j < 50; ++j) StrAppend(&pipeline, j == 0 ? "" : ", ", "\"f", j, "\": 1");
    StrAppend(&pipeline, R"(}}, {"$set": {"x": 1}}, )");
  }
  const absl::StatusOr<Pipeline> parsed = ParsePipeline(pipeline + R"({"$limit": 1}])");
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_TRUE(parsed->steps().front().As<document::Filter>() != nullptr);

  // A filter with very many conditions stays as it is.
  document::ArrayBuilder all;
  for (int i = 0; i < 100'000; ++i) all.Add(document::Builder().Append("a", i));
  const std::string match = document::Builder().Append("$match", document::Builder().Append("$and", all)).Finish();
  const std::string many = document::ArrayBuilder().Add(document::Value::Document(match)).Finish();
  EXPECT_EQ(Pipeline::Parse(many, kNow).value().steps().size(), 1u);
}

TEST(RewriteTest, OnlySomeStagesKeepTheDocuments) {
  const auto keeps = [](const char* pipeline) { return ParsePipeline(pipeline)->keeps_documents(); };
  EXPECT_TRUE(keeps("[]"));
  EXPECT_TRUE(keeps(R"([{"$match": {"a": 1, "$expr": "$b"}}, {"$sort": {"a": 1}}, {"$skip": 1}, {"$limit": 2}])"));
  EXPECT_FALSE(keeps(R"([{"$match": {"a": 1}}, {"$unwind": "$a"}])"));
  EXPECT_FALSE(keeps(R"([{"$group": {"_id": "$a"}}])"));
  EXPECT_FALSE(keeps(R"([{"$set": {"a": 1}}])"));
}

}  // namespace
}  // namespace terrane::query
