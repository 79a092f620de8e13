// How a run takes documents and gives results.
#include "document/pipeline/run.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "document/builder.h"
#include "document/limits.h"
#include "pipelines.h"

namespace terrane::query {
namespace {

using document::Builder;
using testing::HasSubstr;

TEST(RunTest, WantsNoMoreDocumentsAfterALimit) {
  size_t results = 0;
  const Pipeline pipeline = ParsePipeline(R"([{"$match": {"a": 1}}, {"$limit": 2}, {"$set": {"b": 1}}])").value();
  query::Run run(pipeline, {.check = {}}, [&](std::string_view) { ++results; });
  for (const char* document : {R"({"a": 1})", R"({"a": 2})"}) {
    EXPECT_TRUE(run.wants_more());
    EXPECT_TRUE(run.Add(FromJson(document).view().AsDocument()).ok());
  }
  EXPECT_EQ(results, 1u);
  EXPECT_TRUE(run.wants_more());
  EXPECT_TRUE(run.Add(FromJson(R"({"a": 1})").view().AsDocument()).ok());
  EXPECT_FALSE(run.wants_more());
  EXPECT_EQ(results, 2u);
}

TEST(RunTest, ResultsComeInSmallSteps) {
  size_t results = 0;
  const Pipeline pipeline = ParsePipeline(R"([{"$group": {"_id": "$a"}}, {"$sort": {"_id": 1}}])").value();
  query::Run run(pipeline, {.check = {}}, [&](std::string_view) { ++results; });
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(run.Add(Builder().Append("a", i).Finish()).ok());
  EXPECT_EQ(results, 0u);
  for (size_t i = 1; i <= 5; ++i) {
    EXPECT_TRUE(run.Next().value());
    EXPECT_EQ(results, i);
  }
  EXPECT_FALSE(run.Next().value());
  EXPECT_FALSE(run.Next().value());
  EXPECT_EQ(results, 5u);
}

TEST(RunTest, MemoryIsLimitedOverAllStages) {
  constexpr int64_t kLimit = 400'000;
  struct Case {
    const char* pipeline;
    const char* error;  // how it begins; empty: there is none
  };
  for (const Case& c : std::initializer_list<Case>{
           {R"([{"$sort": {"a": 1}}])", "stage 1, $sort: "},
           {R"([{"$match": {}}, {"$group": {"_id": "$a"}}])", "stage 2, $group: "},
           {R"([{"$group": {"_id": 1, "r": {"$push": "$$ROOT"}}}])", "stage 1, $group: "},
           {R"([{"$group": {"_id": 1, "r": {"$addToSet": "$a"}}}])", "stage 1, $group: "},
           {R"([{"$group": {"_id": 1, "r": {"$minN": {"n": 100000, "input": "$a"}}}}])", "stage 1, $group: "},
           {R"([{"$group": {"_id": 1, "r": {"$mergeObjects": {"$arrayToObject": [[["$name", 1]]]}}}}])",
            "stage 1, $group: "},
           {R"([{"$sort": {"a": 1}}, {"$limit": 100}])", ""},
           {R"([{"$group": {"_id": 1, "r": {"$lastN": {"n": 100, "input": "$$ROOT"}}}}])", ""},
           {R"([{"$group": {"_id": 1, "r": {"$topN": {"n": 100, "sortBy": {"a": -1}, "output": "$$ROOT"}}}}])", ""},
           {R"([{"$group": {"_id": {"$mod": ["$a", 100]}, "r": {"$max": "$name"}}}, {"$sort": {"_id": 1}}])", ""},
       }) {
    const Pipeline pipeline = ParsePipeline(c.pipeline).value();
    absl::Status status;
    query::Run run(pipeline, {.max_memory_bytes = kLimit, .check = {}}, [](std::string_view) {});
    for (int i = 0; i < 20'000 && status.ok(); ++i) {
      status = run.Add(Builder().Append("a", i).Append("name", StrCat("a rather long name ", i)).Finish());
    }
    if (status.ok()) status = run.Finish();
    if (*c.error == '\0') {
      EXPECT_TRUE(status.ok()) << c.pipeline << ": " << status;
      continue;
    }
    EXPECT_EQ(status.code(), absl::StatusCode::kResourceExhausted) << c.pipeline;
    EXPECT_THAT(MessageOf(status), testing::StartsWith(c.error));
    EXPECT_THAT(MessageOf(status), HasSubstr("limit of 400000 bytes"));
  }
}

// Each stage frees what it held as it gives its results.
TEST(RunTest, AStageHasRoomForWhatTheOneBeforeHeld) {
  const Pipeline pipeline =
      ParsePipeline(R"([{"$sort": {"a": 1}}, {"$sort": {"a": -1}}, {"$sort": {"a": 1}}])").value();
  std::vector<std::string> documents;
  documents.reserve(1000);
  for (int i = 0; i < 1000; ++i)
    documents.push_back(Builder().Append("a", i).Append("s", std::string(900, 's')).Finish());
  const auto results = RunOver(pipeline, documents, {.max_memory_bytes = 1'100'000, .check = {}});
  ASSERT_TRUE(results.ok()) << results.status();
  EXPECT_EQ(*results, documents);
}

TEST(RunTest, AResultIsNoLargerThanADocument) {
  const Pipeline pipeline = ParsePipeline(R"([{"$group": {"_id": 1, "all": {"$push": "$s"}}}])").value();
  const std::vector<std::string> documents(3, Builder().Append("s", std::string(6'000'000, 's')).Finish());
  EXPECT_EQ(ToText(RunOver(pipeline, documents)),
            "stage 1, $group: a result has 18000048 bytes, the limit is 16777216");
  EXPECT_TRUE(RunOver(pipeline, {documents[0], documents[1]}).ok());

  std::string deeper = "[";
  for (int i = 0; i < 110; ++i) deeper += R"({"$group": {"_id": null, "a": {"$push": "$$ROOT"}}}, )";
  EXPECT_THAT(ToText(RunOver(ParsePipeline(deeper + R"({"$limit": 1}])").value(), {Builder().Finish()})),
              HasSubstr("nested deeper than"));
}

TEST(RunTest, DocumentsBetweenStagesMayBeLargerThanResults) {
  const std::vector<std::string> documents(3, Builder().Append("s", std::string(6'000'000, 's')).Finish());
  for (const char* stages :
       {R"({"$group": {"_id": 1, "all": {"$push": "$s"}}})", R"({"$set": {"all": ["$s", "$s", "$s"]}}, {"$limit": 1})",
        R"({"$replaceWith": {"all": ["$s", "$s", "$s"]}}, {"$limit": 1})"}) {
    const Pipeline::Split split =
        ParsePipeline(StrCat("[", stages, R"(, {"$replaceWith": {"n": {"$size": "$all"}}}])")).value().SplitForShards();
    const auto partial = RunOver(Pipeline::FromBson(split.shard.ToBson()).value(), documents);
    ASSERT_TRUE(partial.ok()) << partial.status();
    EXPECT_EQ(ToText(RunOver(split.merge, *partial)), ToText(DocumentsOf(R"([{"n": 3}])"))) << stages;
  }
}

TEST(RunTest, EachRunHasItsOwnRandomNumbers) {
  const Pipeline pipeline = ParsePipeline(R"([{"$project": {"r": {"$rand": {}}}}])").value();
  const std::vector<std::string> documents(2, Builder().Finish());
  const auto first = RunOver(pipeline, documents, {.seed = 1, .check = {}}).value();
  EXPECT_NE(first[0], first[1]);
  EXPECT_EQ(first, RunOver(pipeline, documents, {.seed = 1, .check = {}}).value());
  EXPECT_NE(first, RunOver(pipeline, documents, {.seed = 2, .check = {}}).value());
}

TEST(RunTest, GroupsAreFoundAgainWhateverComesBetween) {
  constexpr int kGroups = 1000;
  std::vector<std::string> documents;
  documents.reserve(size_t{3} * kGroups);
  for (int group = 0; group < kGroups; ++group) documents.push_back(Builder().Append("a", group).Finish());
  for (int group = 0; group < kGroups; ++group)
    documents.push_back(Builder().Append("a", static_cast<double>(group)).Finish());
  for (int64_t group = kGroups; group > 0;) documents.push_back(Builder().Append("a", --group).Finish());
  const Pipeline pipeline = ParsePipeline(R"([{"$group": {"_id": "$a", "n": {"$sum": 1}}}])").value();
  const auto groups = RunOver(pipeline, documents).value();
  ASSERT_EQ(groups.size(), kGroups);
  for (int group = 0; group < kGroups; ++group) {
    EXPECT_EQ(document::ToRelaxedJson(groups[static_cast<size_t>(group)]),
              StrCat(R"({"_id": )", group, R"(, "n": 3})"));
  }
}

TEST(RunTest, AccumulatorsWithTheSameInputAgree) {
  const Pipeline pipeline = ParsePipeline(R"([{"$group": {"_id": 1, "sum": {"$sum": "$a"}, "least": {"$min": "$a"},
                                               "n": {"$count": {}}, "all": {"$push": "$a"}, "r": {"$sum": {"$rand": {}}},
                                               "s": {"$sum": {"$rand": {}}}}}])")
                                .value();
  const std::string result = RunOver(pipeline, DocumentsOf(R"([{"a": 3}, {}, {"a": 2}])")).value()[0];
  EXPECT_THAT(document::ToRelaxedJson(result),
              testing::StartsWith(R"({"_id": 1, "sum": 5, "least": 2, "n": 3, "all": [3, 2], "r": )"));
  EXPECT_NE(document::FindDirect(result, "r")->AsDouble(), document::FindDirect(result, "s")->AsDouble());
}

TEST(RunTest, TheCallerCanEndLongWork) {
  document::ArrayBuilder array;
  for (int i = 0; i < 10'000; ++i) array.Add(i);
  const std::string document = Builder().Append("a", array).Finish();
  size_t results = 0;
  const auto cancelled = [&] { return results > 1000 ? absl::CancelledError("enough") : absl::OkStatus(); };
  query::Run run(ParsePipeline(R"([{"$unwind": "$a"}])").value(), {.check = cancelled},
                 [&](std::string_view) { ++results; });
  EXPECT_EQ(run.Add(document).code(), absl::StatusCode::kCancelled);
  EXPECT_LT(results, 2000u);
}

TEST(RunTest, GroupsAMissingValueWithNullWhenTheIdHasOneField) {
  CheckPipelines({
      {R"([{"a": null}, {}])", R"([{"$group": {"_id": {"p": "$a"}, "n": {"$sum": 1}}}])",
       R"([{"_id": {"p": null}, "n": 2}])"},
      {"[{}]", R"([{"$group": {"_id": {"p": "$a", "q": "$b"}}}])", R"([{"_id": {}}])"},
  });
}

TEST(RunTest, ReadsTheFieldsOfReferences) {
  constexpr const char* kDocuments = R"([{"r": {"$ref": "c", "$id": 2}}, {"r": {"$ref": "c", "$id": 1}}])";
  CheckPipelines(
      {{kDocuments, R"([{"$sort": {"r.$id": 1}}, {"$project": {"r.$id": 1}}, {"$project": {"i": "$r.$id"}}])",
        R"([{"i": 1}, {"i": 2}])"}});
}

}  // namespace
}  // namespace terrane::query
