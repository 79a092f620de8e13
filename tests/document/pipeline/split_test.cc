// A pipeline gives the same results however it is executed: stage by stage, as a whole, and split over ranges of the
// documents.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <random>

#include "common/base/random.h"
#include "document/builder.h"
#include "document/pipeline/stage.h"
#include "flows.h"
#include "pipelines.h"

namespace terrane::query {
namespace {

using document::ArrayBuilder;
using document::Builder;
using document::Value;

uint64_t Seed() {
  const char* given = std::getenv("TERRANE_SEED");
  const uint64_t seed = given != nullptr ? std::strtoull(given, nullptr, 10) : 1;
  std::printf("seed %llu (again: TERRANE_SEED=%llu)\n", static_cast<unsigned long long>(seed),
              static_cast<unsigned long long>(seed));
  return seed;
}

template <size_t N>
const char* OneOf(const char* const (&choices)[N], Random& random) {
  return choices[random.Below(N)];
}

// Few different values, so that documents meet in groups and sort orders have ties.
Value RandomValue(Random& random, int depth = 0) {
  static constexpr const char* kSimple[] = {"0",
                                            "1",
                                            "2",
                                            "-3",
                                            "1.0",
                                            "0.1",
                                            "2.75",
                                            "null",
                                            "true",
                                            R"("x")",
                                            R"("yy")",
                                            "2147483647",
                                            R"({"$numberLong": "9223372036854775807"})",
                                            R"({"$numberLong": "4"})",
                                            R"({"$numberDecimal": "1.50"})",
                                            R"({"$numberDecimal": "0.1"})",
                                            R"({"$numberDouble": "NaN"})",
                                            R"({"$date": 1700000000000})"};
  if (depth < 2 && random.OneIn(8)) {
    ArrayBuilder array;
    for (uint64_t i = random.Below(4); i > 0; --i) array.Add(RandomValue(random, depth + 1));
    return {document::Type::kArray, array.Finish()};
  }
  if (depth < 2 && random.OneIn(8)) {
    Builder object;
    if (!random.OneIn(4)) object.Append("b", RandomValue(random, depth + 1));
    return {document::Type::kDocument, object.Finish()};
  }
  return FromJson(OneOf(kSimple, random));
}

std::vector<std::string> RandomDocuments(Random& random) {
  std::vector<std::string> documents;
  const int64_t count = random.Between(0, 30);
  for (int64_t i = 0; i < count; ++i) {
    Builder document;
    document.Append("_id", i);
    for (const char* name : {"a", "b", "c"}) {
      if (!random.OneIn(5)) document.Append(name, RandomValue(random));
      // Only large documents are shared between stages.
      if (random.OneIn(3)) document.Append(StrCat("pad", name), std::string(random.Below(400), name[0]));
    }
    documents.push_back(document.Finish());
  }
  return documents;
}

std::string RandomAccumulators(Random& random) {
  static constexpr const char* kAccumulators[] = {
      R"({"$sum": "$a"})",
      R"({"$avg": "$b"})",
      R"({"$count": {}})",
      R"({"$min": "$a"})",
      R"({"$max": "$b"})",
      R"({"$first": "$c"})",
      R"({"$last": "$c"})",
      R"({"$push": "$_id"})",
      R"({"$addToSet": "$a"})",
      R"({"$mergeObjects": {"$cond": [{"$eq": [{"$type": "$a"}, "object"]}, "$a", null]}})",
      R"({"$firstN": {"n": 3, "input": "$a"}})",
      R"({"$lastN": {"n": 3, "input": "$_id"}})",
      R"({"$minN": {"n": 2, "input": "$a"}})",
      R"({"$maxN": {"n": 2, "input": "$b"}})",
      R"({"$top": {"sortBy": {"a": 1}, "output": "$_id"}})",
      R"({"$bottom": {"sortBy": {"a": 1}, "output": "$_id"}})",
      R"({"$topN": {"n": 3, "sortBy": {"a": -1, "b": 1}, "output": "$_id"}})",
      R"({"$bottomN": {"n": 3, "sortBy": {"b": -1}, "output": "$_id"}})",
  };
  std::string text;
  for (uint64_t i = random.Below(4); i > 0; --i) {
    text += StrCat(", \"", OneOf({"a", "b", "c"}, random), i, "\": ", OneOf(kAccumulators, random));
  }
  return text;
}

std::string RandomStage(Random& random) {
  static constexpr const char* kStages[] = {
      R"({"$match": {"a": {"$gt": 0}}})",
      R"({"$match": {"a": {"$ne": 1}, "c": {"$exists": true}}})",
      R"({"$match": {"$or": [{"a": 1}, {"b": "x"}]}})",
      R"({"$match": {"$and": [{"b.b": null}, {"_id": {"$lt": 20}}]}})",
      R"({"$match": {"c.b": {"$type": "number"}}})",
      R"({"$match": {"$expr": {"$gt": ["$a", "$b"]}, "a": {"$ne": null}}})",
      R"({"$match": {"_id": {"$in": [1, "x", [2]]}}})",
      R"({"$match": {"$nor": [{"_id.k": {"$gte": 1}}, {"_id.l": 0}]}})",
      R"({"$match": {"_id": {"$type": ["int", "null"]}}})",
      R"({"$project": {"a": 1, "b": 1}})",
      R"({"$project": {"a": 0, "c.b": 0}})",
      R"({"$project": {"_id": 0, "a": 1, "c": "$b"}})",
      R"({"$project": {"b.b": 1, "a": true}})",
      R"({"$addFields": {"c": "$a"}})",
      R"({"$set": {"b.b": 5}})",
      R"({"$unset": ["b"]})",
      R"({"$unset": "a.b"})",
      R"({"$replaceWith": {"a": "$b", "b": "$_id"}})",
      R"({"$unwind": "$a"})",
      R"({"$unwind": {"path": "$b", "preserveNullAndEmptyArrays": true, "includeArrayIndex": "c"}})",
      R"({"$sort": {"a": 1}})",
      R"({"$sort": {"b": -1, "a": 1}})",
      R"({"$limit": 7})",
      R"({"$limit": 2})",
      R"({"$skip": 3})",
      R"({"$skip": 1})",
      R"({"$count": "a"})",
      R"({"$sortByCount": "$a"})",
      R"({"$match": {"$expr": {"$and": [{"$isNumber": "$c"}, {"$ne": ["$a", 1]}, {"$abs": "$c"}]}}})",
      R"({"$match": {"$expr": {"$add": ["$_id", 1]}}})",
      R"({"$match": {"padb": {"$exists": false}}})",
      R"({"$set": {"d": {"$type": "$pada"}, "a": ["$c", "$b", "$padc"]}})",
      R"({"$project": {"d": 1, "padc": 1, "b": 1}})",
      R"({"$setWindowFields": {"partitionBy": {"$type": "$c"}, "sortBy": {"b": 1},
          "output": {"d": {"$first": "$padb"}, "a": {"$rank": {}}}}})",
  };
  if (!random.OneIn(4)) return OneOf(kStages, random);
  return StrCat(R"({"$group": {"_id": )", OneOf({R"("$a")", "null", R"({"k": "$a", "l": "$b"})"}, random),
                RandomAccumulators(random), "}}");
}

struct CollectingStage final : Stage {
  CollectingStage() : Stage(nullptr) {}
  absl::Status Add(std::string_view document) override {
    documents.emplace_back(document);
    return absl::OkStatus();
  }
  std::vector<std::string> documents;
};

// Without rewrites, and with whole documents.
absl::StatusOr<std::vector<std::string>> RunStageByStage(const std::vector<std::string>& stages,
                                                         std::vector<std::string> documents) {
  std::vector<Step> steps;
  for (const std::string& stage : stages) TERRANE_RETURN_IF_ERROR(ParseStage(1, FromJson(stage), kNow, &steps));
  for (const Step& step : steps) {
    RunState state(Pipeline(), {.check = {}});
    CollectingStage results;
    const std::unique_ptr<Stage> stage = MakeStage(step, &state, &results);
    for (const std::string& document : documents) TERRANE_RETURN_IF_ERROR(stage->Add(document));
    for (bool more = true; more;) {
      TERRANE_ASSIGN_OR_RETURN(more, stage->Next());
    }
    documents = std::move(results.documents);
  }
  return documents;
}

absl::StatusOr<std::vector<std::string>> RunOverRanges(const Pipeline& pipeline,
                                                       const std::vector<std::string>& documents, Random& random) {
  const Pipeline::Split split = pipeline.SplitForShards();
  std::vector<std::string> partial;
  for (size_t begin = 0; begin < documents.size();) {
    const size_t end = begin + 1 + random.Below(documents.size() - begin);
    TERRANE_ASSIGN_OR_RETURN(const Pipeline shard, Pipeline::FromBson(split.shard.ToBson()));
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> results,
                             RunOver(shard, {documents.begin() + begin, documents.begin() + end}));
    partial.insert(partial.end(), results.begin(), results.end());
    begin = end;
  }
  return RunOver(split.merge, partial);
}

TEST(SplitTest, AllWaysToExecuteGiveTheSameResults) {
  Random random(Seed());
  size_t with_results = 0;
  for (int round = 0; round < 2500; ++round) {
    std::vector<std::string> stages;
    for (uint64_t i = random.Below(6); i > 0; --i) stages.push_back(RandomStage(random));
    std::string text = "[";
    for (const std::string& stage : stages) text += StrCat(text.size() == 1 ? "" : ", ", stage);
    text += "]";
    const std::vector<std::string> documents = RandomDocuments(random);

    const absl::StatusOr<Pipeline> pipeline = ParsePipeline(text);
    ASSERT_TRUE(pipeline.ok()) << text << ": " << pipeline.status();
    // A rewrite may spare a pipeline an error, but must not cause one.
    const auto expected = RunStageByStage(stages, documents);
    if (!expected.ok()) continue;
    RangesHost host({{"", documents}});
    for (const auto& results :
         {RunOver(*pipeline, documents), RunOverRanges(*pipeline, documents, random), PullAll(text, &host)}) {
      ASSERT_TRUE(results == expected) << text << " over\n"
                                       << ToText(documents) << "gives\n"
                                       << ToText(results) << "not\n"
                                       << ToText(expected);
    }
    with_results += expected->empty() ? 0 : 1;
  }
  EXPECT_GT(with_results, 1000U);
}

TEST(SplitTest, RewritesAroundOtherCollectionsChangeNoResult) {
  static constexpr const char* kJoins[] = {
      R"({"$lookup": {"from": "b", "localField": "a", "foreignField": "a", "as": "b"}})",
      R"({"$lookup": {"from": "b", "let": {"v": "$a"}, "pipeline": [{"$set": {"b": "$$v"}}], "as": "b"}})",
      R"({"$lookup": {"from": "b", "pipeline": [{"$limit": 3}], "as": "b"}})", R"({"$unionWith": "b"})",
      R"({"$unionWith": {"coll": "b", "pipeline": [{"$skip": 2}]}})"};
  static constexpr const char* kAfterJoin[] = {R"({"$unwind": "$b"})", R"({"$match": {"b.b": {"$gt": 0}}})",
                                               R"({"$unwind": {"path": "$b", "preserveNullAndEmptyArrays": true}})",
                                               R"({"$match": {"b.c": null}})"};
  Random random(Seed());
  for (int round = 0; round < 1000; ++round) {
    MemoryCollections collections = {{"", RandomDocuments(random)}, {"b", RandomDocuments(random)}};
    RangesHost host(collections);
    std::string text;
    for (int i = 0; i < 4; ++i) {
      const std::string stage = i == 0            ? OneOf(kJoins, random)
                                : random.OneIn(3) ? RandomStage(random)
                                                  : OneOf(kAfterJoin, random);
      auto next = PullAll(StrCat("[", stage, "]"), &collections);
      if (!next.ok()) break;
      collections[""] = *std::move(next);
      StrAppend(&text, i == 0 ? "[" : ", ", stage);
    }
    const auto results = PullAll(text + "]", &host);
    ASSERT_TRUE(results.ok() && *results == collections[""]) << text << " gives\n" << ToText(results);
  }
}

TEST(SplitTest, DeviationsAreMerged) {
  Random random(Seed());
  const Pipeline pipeline =
      ParsePipeline(R"([{"$group": {"_id": null, "p": {"$stdDevPop": "$v"}, "s": {"$stdDevSamp": "$v"}}}])").value();
  std::vector<std::string> documents;
  documents.reserve(1000);
  for (int i = 0; i < 1000; ++i) documents.push_back(Builder().Append("v", 1e6 + random.Fraction()).Finish());
  const std::string whole = RunOver(pipeline, documents).value().at(0);
  const std::string merged = RunOverRanges(pipeline, documents, random).value().at(0);
  for (const char* name : {"p", "s"}) {
    const double expected = document::FindDirect(whole, name)->AsDouble();
    EXPECT_NEAR(expected, 0.2887, 0.02);
    EXPECT_NEAR(document::FindDirect(merged, name)->AsDouble(), expected, 1e-9);
  }
}

TEST(SplitTest, ShardsGiveNoMoreThanTheRestNeeds) {
  struct Case {
    const char* pipeline;
    const char* shard;  // what each range runs
  };
  for (const Case& c : std::initializer_list<Case>{
           {R"([{"$skip": 2}, {"$limit": 3}])", R"([{"$limit": 5}])"},
           {R"([{"$skip": 2}])", "[]"},
           {R"([{"$match": {"a": 1}}, {"$sort": {"a": 1}}])", R"([{"$match": {"a": 1}}])"},
           {R"([{"$sort": {"b": 1}}, {"$skip": 2}, {"$limit": 3}])", R"([{"$sort": {"b": 1}}, {"$limit": 5}])"},
           {R"([{"$project": {"a": 1}}, {"$limit": 3}, {"$sortByCount": "$a"}])",
            R"([{"$project": {"a": 1}}, {"$limit": 3}])"},
       }) {
    const Pipeline shard = ParsePipeline(c.pipeline).value().SplitForShards().shard;
    std::vector<std::string> documents;
    documents.reserve(20);
    for (int i = 0; i < 20; ++i) documents.push_back(Builder().Append("a", i % 2).Append("b", -i).Finish());
    EXPECT_EQ(ToText(RunOver(shard, documents)), ToText(RunOver(ParsePipeline(c.shard).value(), documents)))
        << c.pipeline;
  }
}

// Servers of other versions read these messages, so a change here needs a new version number.
TEST(SplitTest, TheFormatBetweenServersStaysAsItIs) {
  constexpr const char* kGroup = R"({"_id": "$a", "s": {"$sum": "$b"}, "d": {"$stdDevPop": "$b"}, "m": {"$max": "$b"},
      "p": {"$push": "$b"}, "t": {"$top": {"sortBy": {"b": -1}, "output": "$b"}}})";
  const Pipeline pipeline = ParsePipeline(StrCat(R"([{"$match": {"a": 1}}, {"$group": )", kGroup, "}]")).value();
  const Value message = FromJson(StrCat(R"({"version": 1, "now": {"$date": 1700000000123},
      "step": {"label": "stage 1, $match", "$match": {"a": 1}},
      "step": {"label": "stage 2, $group", "$group": )",
                                        kGroup, R"(, "partial": true}})"));
  EXPECT_EQ(document::ToCanonicalJson(pipeline.SplitForShards().shard.ToBson()), document::ToCanonicalJson(message));

  const Pipeline shard = Pipeline::FromBson(message.view().AsDocument()).value();
  EXPECT_EQ(ToText(RunOver(shard, DocumentsOf(R"([{"a": 1, "b": 2}, {"a": 1, "b": 4.0}])"))),
            ToText(DocumentsOf(R"([{"g": 1, "a": [
                {"n": {"$numberLong": "2"}, "t": 1, "h": {"$numberLong": "0"}, "l": {"$numberLong": "2"},
                 "s": 4.0, "r": 0.0, "p": 4.0},
                {"c": {"$numberLong": "2"}, "m": 3.0, "s": 2.0}, {"v": 4.0}, [2, 4.0],
                [{"k": {"$binary": {"base64": "7L/v/////////w==", "subType": "00"}}, "v": 4.0}]]}])")));
}

TEST(SplitTest, AShardRefusesWhatItDoesNotKnow) {
  const std::string known = ParsePipeline(R"([{"$limit": 3}])").value().ToBson();
  EXPECT_TRUE(Pipeline::FromBson(known).ok());
  const auto error = [](const std::string& bson) { return Pipeline::FromBson(bson).status(); };
  EXPECT_EQ(MessageOf(error(Builder().Append("version", 2).Finish())),
            "part of a pipeline has version 2, this server knows only 1; upgrade it");
  EXPECT_EQ(error(Builder().Append("version", 2).Finish()).code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(MessageOf(error(Builder().Finish())), "part of a pipeline: it has no version");
  const Builder head = Builder().Append("version", 1).Append("now", Value::Date(kNow));
  EXPECT_EQ(MessageOf(error(Builder().Append("version", 1).Finish())), "part of a pipeline: it has no time");
  EXPECT_EQ(MessageOf(error(Builder(head).Append("x", 1).Finish())), "part of a pipeline: unknown field 'x'");
  EXPECT_EQ(MessageOf(error(Builder(head).Append("step", Builder().Append("x", 1)).Finish())),
            "part of a pipeline: unknown field 'x'");
}

// Wrong bytes from a shard must not end the process that merges them.
TEST(SplitTest, DamagedPartialResultsAreRefused) {
  const Pipeline merge =
      ParsePipeline(
          R"([{"$group": {"_id": 1, "a": {"$sum": 1}, "b": {"$push": 1}, "c": {"$topN": {"n": 1, "sortBy": {"a": 1},
                    "output": 1}}, "d": {"$stdDevPop": 1}, "e": {"$first": 1}, "f": {"$mergeObjects": "$a"}}}])")
          .value()
          .SplitForShards()
          .merge;
  for (const char* partial :
       {"{}", R"({"g": 1, "a": 5})", R"({"g": 1, "a": []})", R"({"g": 1, "a": [1]})", R"({"g": 1, "a": [{"x": "y"}]})",
        R"({"g": 1, "a": [{}, {}]})", R"({"g": 1, "a": [{}, [], [1]]})", R"({"g": 1, "a": [{}, [], [{"k": 1}]]})",
        R"({"g": 1, "a": [{}, [], [], {"c": 1}]})",
        R"({"g": 1, "a": [{}, [], [], {"c": {"$numberLong": "0"}, "m": 0.0, "s": 0.0}, {}, {}, {}]})"}) {
    const std::string document(FromJson(partial).view().AsDocument());
    EXPECT_EQ(RunOver(merge, {document}).status().code(), absl::StatusCode::kDataLoss) << partial;
  }
}

}  // namespace
}  // namespace terrane::query
