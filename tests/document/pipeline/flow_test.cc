// The stages that contain pipelines or make documents, and those that make buckets or samples.
#include "document/pipeline/flow.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "document/builder.h"
#include "flows.h"

namespace terrane::query {
namespace {

constexpr const char* kSeven = R"([{"a": 5}, {"a": 1}, {"a": 2}, {"a": 2}, {"a": 2.0}, {"a": 9}, {"a": 7}])";

TEST(FlowTest, AppendsAnotherCollection) {
  CheckFlows(
      R"([{"a": 2}, {"a": 3}])",
      {
          {R"([{"a": 1}])", R"([{"$unionWith": "b"}, {"$unionWith": "none"}])", R"([{"a": 1}, {"a": 2}, {"a": 3}])"},
          {R"([{"a": 1}])", R"([{"$unionWith": {"coll": "b", "pipeline": [{"$count": "a"}]}}, {"$match": {"a": 2}}])",
           R"([{"a": 2}])"},
          {"[]", R"([{"$documents": [{"a": {"$add": [1, 1]}}]}, {"$unionWith": {"pipeline": [{"$documents": [{}]}]}}])",
           R"([{"a": 2}, {}])"},
          {R"([{"a": 1}])", R"([{"$unionWith": "b"}, {"$match": {"$nor": [{}]}}])", "[]"},
          {"[]", R"([{"$documents": [1]}])", "stage 1, $documents: needs an array of objects"},
      });
}

TEST(FlowTest, GivesEachDocumentToAllFacets) {
  CheckFlows(
      R"([{"_id": 9}])",
      {
          {kSeven, R"([{"$facet": {"first": [{"$limit": 1}], "n": [{"$count": "n"}], "none": [{"$match": {"a": 0}}],
         "last": [{"$sort": {"a": -1}}, {"$limit": 2}, {"$lookup": {"from": "b", "localField": "a", "foreignField": "_id", "as": "r"}}],
         "more": [{"$skip": 6}, {"$unionWith": "b"}]}}])",
           R"([{"first": [{"a": 5}], "n": [{"n": 7}], "none": [], "last": [{"a": 9, "r": [{"_id": 9}]}, {"a": 7, "r": []}],
            "more": [{"a": 7}, {"_id": 9}]}])"},
          {"[]", R"([{"$facet": {"n": [{"$count": "n"}]}}])", R"([{"n": []}])"},
          {kSeven, R"([{"$facet": {"x": [{"$replaceWith": "$a"}]}}])",
           "stage 1, $facet: field 'x': stage 1, $replaceWith: stage $replaceWith needs an object as the new document, "
           "but the expression gives int"},
      });
}

TEST(FlowTest, ReadsNoMoreThanItNeeds) {
  for (const char* pipeline :
       {R"([{"$facet": {"x": [{"$limit": 1}], "y": [{"$limit": 2}]}}])", R"([{"$unionWith": "b"}, {"$limit": 2}])"}) {
    RangesHost host({{"", DocumentsOf(kSeven)}, {"b", DocumentsOf(kSeven)}});
    EXPECT_TRUE(PullAll(pipeline, &host).ok());
    EXPECT_EQ(host.ranges_read, 1U) << pipeline;
  }
}

TEST(FlowTest, PausesDuringLongWorkWithoutResults) {
  RangesHost host({});
  Flow flow(ParsePipeline(R"([{"$documents": {"$map": {"input": {"$range": [0, 1000]}, "in": {}}}}, {"$count": "n"}])")
                .value(),
            {.check = {}}, &host);
  std::string result;
  EXPECT_EQ(flow.Pull(&result).value(), Pulled::kWaiting);
}

TEST(FlowTest, CountsTheResultsOfFacetsAsMemory) {
  RangesHost host(
      {{"", std::vector<std::string>(100, document::Builder().Append("s", std::string(1000, 's')).Finish())}});
  const RunSettings settings{.max_memory_bytes = 150'000, .check = {}};
  EXPECT_TRUE(PullAll(R"([{"$facet": {"a": []}}])", &host, settings).ok());
  EXPECT_TRUE(absl::IsResourceExhausted(PullAll(R"([{"$facet": {"a": [], "b": []}}])", &host, settings).status()));
}

TEST(FlowTest, SortsIntoBuckets) {
  CheckFlows(
      "[]",
      {
          {kSeven, R"([{"$bucket": {"groupBy": "$a", "boundaries": [1, 2, 3, 4, 9], "default": "other"}}])",
           R"([{"_id": 1, "count": 1}, {"_id": 2, "count": 3}, {"_id": 4, "count": 2}, {"_id": "other", "count": 1}])"},
          {R"([{"a": "x"}, {}, {"a": 1}])",
           R"([{"$bucket": {"groupBy": "$a", "boundaries": [0, 5], "default": -1, "output": {"all": {"$push": "$a"}}}}])",
           R"([{"_id": -1, "all": ["x"]}, {"_id": 0, "all": [1]}])"},
          {"[]", R"([{"$bucket": {"groupBy": "$a", "boundaries": ["a", "B"]}}])",
           "stage 1, $bucket: boundaries must have one type, and ascend; element 1 does not"},
          {"[]", R"([{"$bucket": {"groupBy": "$a", "boundaries": ["a", "c"], "default": "b"}}])",
           "stage 1, $bucket: default must be less than the first boundary, or not less than the last"},
          {kSeven, R"([{"$bucketAuto": {"groupBy": "$a", "buckets": 3}}])",
           R"([{"_id": {"min": 1, "max": 5}, "count": 4}, {"_id": {"min": 5, "max": 9}, "count": 2}, {"_id": {"min": 9, "max": 9}, "count": 1}])"},
          {R"([{"a": 2}, {}])",
           R"([{"$bucketAuto": {"groupBy": "$a", "buckets": 9, "output": {"s": {"$sum": "$a"}}}}])",
           R"([{"_id": {"min": null, "max": 2}, "s": 0}, {"_id": {"min": 2, "max": 2}, "s": 2}])"},
          {"[]", R"([{"$bucketAuto": {"groupBy": "$a", "buckets": 2}}])", "[]"},
      });
  EXPECT_THAT(Outcome(kSeven, R"([{"$bucket": {"groupBy": "$a", "boundaries": [1, 2]}}])"),
              testing::StartsWith("stage 1, $bucket: "));
}

TEST(FlowTest, SamplesAllRangesAlike) {
  RangesHost host({{"", DocumentsOf(R"([{"a": 1}, {"a": 2}, {"a": 3}, {"a": 4}])")}});
  std::map<std::string, int> drawn;
  for (int i = 0; i < 1000; ++i) {
    const std::vector<std::string> sample = PullAll(R"([{"$sample": {"size": 2}}])", &host).value();
    ASSERT_EQ(sample.size(), 2U);
    ASSERT_NE(sample[0], sample[1]);
    for (const std::string& document : sample) ++drawn[document];
  }
  for (const auto& [document, count] : drawn) EXPECT_NEAR(count, 500, 80);
}

// A shard of an older version must be able to run its part.
TEST(FlowTest, SendsShardsOnlyTheFirstKindsOfStages) {
  for (const char* stage :
       {R"({"$sample": {"size": 1}})", R"({"$bucket": {"groupBy": "$a", "boundaries": [0, 1]}})",
        R"({"$bucketAuto": {"groupBy": "$a", "buckets": 1}})", R"({"$unionWith": "b"})", R"({"$facet": {"a": []}})",
        R"({"$lookup": {"from": "b", "pipeline": [], "as": "r"}})", R"({"$setWindowFields": {"output": {}}})"}) {
    const std::string part =
        ParsePipeline(StrCat("[", stage, R"(, {"$limit": 1}])")).value().SplitForShards().shard.ToBson();
    for (const document::Field& step : document::Fields(part)) {
      if (step.name != "step") continue;
      EXPECT_THAT(std::string((++document::Fields(step.value.AsDocument()).begin())->name),
                  testing::AnyOf("$replaceWith", "$sort", "$group", "$limit"));
    }
  }
}

TEST(FlowTest, NamesTheMistakesOfStages) {
  CheckPipelines({
      {"[]", R"([{"$lookup": {"from": "b", "pipeline": []}}])", "stage 1, $lookup: lacks the option 'as'"},
      {"[]", R"([{"$lookup": {"from": {"db": "x", "coll": "b"}, "pipeline": [], "as": "r"}}])",
       "stage 1, $lookup: from must be of type string, not object"},
      {"[]", R"([{"$lookup": {"from": "b", "localField": "a", "as": "r"}}])",
       "stage 1, $lookup: needs both localField and foreignField, or a pipeline, or all three"},
      {"[]", R"([{"$lookup": {"from": "b", "let": {"V": 1}, "pipeline": [], "as": "r"}}])",
       "stage 1, $lookup: let: the name 'V' must begin with a lower-case letter"},
      {"[]", R"([{"$lookup": {"from": "b", "pipeline": [{"$out": "c"}], "as": "r"}}])",
       "stage 1, $lookup: pipeline must not contain $out"},
      {"[]", R"([{"$unionWith": {"pipeline": []}}])",
       "stage 1, $unionWith: needs the name of a collection in 'coll', or a pipeline that begins with $documents"},
      {"[]", R"([{"$facet": {"a": [{"$merge": "c"}]}}])", "stage 1, $facet: field 'a' must not contain $merge"},
      {"[]", R"([{"$facet": {"a": [{"$facet": {"b": []}}]}}])", "stage 1, $facet: field 'a' must not contain $facet"},
      {"[]", R"([{"$out": "c"}, {"$limit": 1}])", "stage 1, $out: must be the last stage"},
      {"[]", R"([{"$out": {"db": "a.b", "coll": "c"}}])", "stage 1, $out: db must not contain a dot"},
      {"[]", R"([{"$merge": {"into": "c", "into": "d"}}])", "stage 1, $merge: has the option 'into' twice"},
      {"[]", R"([{"$merge": {"into": "c", "whenMatched": "fail", "whenNotMatched": "discard"}}])",
       "stage 1, $merge: whenNotMatched must be insert if whenMatched is keepExisting or fail"},
      {"[]", R"([{"$limit": 1}, {"$documents": []}])", "stage 2, $documents: must be the first stage"},
      {"[]", R"([{"$bucket": {"groupBy": "$a", "boundaries": [1, 1]}}])",
       "stage 1, $bucket: boundaries must have one type, and ascend; element 1 does not"},
      {"[]", R"([{"$bucket": {"groupBy": "$a", "boundaries": [1, 3], "default": 2}}])",
       "stage 1, $bucket: default must be less than the first boundary, or not less than the last"},
      // A run has no collections.
      {"[]", R"([{"$unionWith": "b"}])", "stage 1, $unionWith: is not supported in this pipeline"},
  });
}

TEST(FlowTest, CountsTheStagesOfInnerPipelines) {
  std::string inner = R"({"$limit": 1})";
  for (int i = 1; i < 600; ++i) inner += R"(, {"$limit": 1})";
  const std::string stage = StrCat(R"({"$unionWith": {"coll": "b", "pipeline": [)", inner, "]}}");
  EXPECT_TRUE(ParsePipeline(StrCat("[", stage, "]")).ok());
  EXPECT_EQ(Outcome("[]", StrCat("[", stage, ",", stage, "]")), "pipeline has more than 1000 stages");
}

TEST(FlowTest, RefusesALargeValueInManyLevelsOfPipelines) {
  const auto nested = [](int levels) {
    std::string stages = StrCat(R"([{"$match": {"a": ")", std::string(4 << 20, 'a'), R"("}}])");
    for (int i = 0; i < levels; ++i) stages = StrCat(R"([{"$unionWith": {"coll": "b", "pipeline": )", stages, "}}]");
    return ParsePipeline(stages).status();
  };
  EXPECT_TRUE(nested(2).ok());
  EXPECT_THAT(MessageOf(nested(8)), testing::HasSubstr("bytes together"));
}

}  // namespace
}  // namespace terrane::query
