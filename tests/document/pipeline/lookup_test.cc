// $lookup: what it finds, and how often it asks the shards.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/random.h"
#include "document/builder.h"
#include "flows.h"

namespace terrane::query {
namespace {

using document::Builder;
using testing::ElementsAre;
using testing::HasSubstr;

TEST(LookupTest, JoinsByEqualFields) {
  const char* const other = R"([{"_id": 1, "k": 5}, {"_id": 2, "k": [5.0, 6]}, {"_id": 3}, {"_id": 4, "k": null},
    {"_id": 5, "k": "ab"}, {"_id": 6, "k": {"$regularExpression": {"pattern": "a", "options": ""}}}])";
  const char* const ids = R"([{"$lookup": {"from": "b", "localField": "x.y", "foreignField": "k", "as": "r"}},
                              {"$project": {"r": "$r._id"}}])";
  CheckFlows(
      other,
      {
          {R"([{"x": {"y": 5}}, {"x": {"y": 7}}, {"x": {"y": [6, 5, "ab"]}}, {"x": [{"y": 6}, {"y": "ab"}]}])", ids,
           R"([{"r": [1, 2]}, {"r": []}, {"r": [1, 2, 5]}, {"r": [2, 5]}])"},
          {R"([{}, {"x": {"y": null}}, {"x": {"y": [[5, 6]]}}])", ids, R"([{"r": [3, 4]}, {"r": [3, 4]}, {"r": [2]}])"},
          {R"([{"x": {"y": {"$regularExpression": {"pattern": "a", "options": ""}}}}, {"x": {"y": 6}}])", ids,
           R"([{"r": [6]}, {"r": [2]}])"},
          {R"([{"a": [1, 3], "z": 1}])",
           R"([{"$lookup": {"from": "b", "localField": "a.1", "foreignField": "_id", "as": "a.b"}}])",
           R"([{"a": {"b": [{"_id": 3}]}, "z": 1}])"},
          {R"([{"a": 1}])", R"([{"$lookup": {"from": "none", "localField": "a", "foreignField": "_id", "as": "r"}}])",
           R"([{"a": 1, "r": []}])"},
      });
}

TEST(LookupTest, RunsAPipelineWithVariables) {
  CheckFlows(
      R"([{"_id": 1, "k": 1}, {"_id": 2, "k": 1}, {"_id": 3, "k": 2}, {"_id": 4}])",
      {
          {R"([{"a": 1}, {"a": 2}, {}])",
           R"([{"$lookup": {"from": "b", "let": {"v": "$a"}, "as": "r",
            "pipeline": [{"$match": {"$expr": {"$eq": ["$k", "$$v"]}}}, {"$project": {"v": "$$v"}}]}}])",
           R"([{"a": 1, "r": [{"_id": 1, "v": 1}, {"_id": 2, "v": 1}]}, {"a": 2, "r": [{"_id": 3, "v": 2}]}, {"r": [{"_id": 4}]}])"},
          {R"([{"a": 1, "o": {"n": 1}}, {"a": 1, "o": {"n": 0}}])",
           R"([{"$lookup": {"from": "b", "localField": "a", "foreignField": "k", "let": {"o": "$o"}, "as": "r",
            "pipeline": [{"$match": {"$expr": {"$gt": ["$_id", "$$o.n"]}}}, {"$count": "n"}]}}, {"$project": {"r": 1}}])",
           R"([{"r": [{"n": 1}]}, {"r": [{"n": 2}]}])"},
          // An inner variable hides an outer one, and a text in a filter is no variable.
          {R"([{"a": 3}])",
           R"([{"$lookup": {"let": {"v": "$a", "w": 7}, "as": "r", "pipeline": [{"$documents": [{"t": {"$literal": "$$v"}}]},
            {"$match": {"t": "$$v"}},
            {"$lookup": {"from": "b", "let": {"v": {"$add": ["$$v", 1]}}, "as": "t",
              "pipeline": [{"$match": {"$expr": {"$eq": ["$$v", "$_id"]}}}, {"$set": {"w": "$$w"}}]}}]}}])",
           R"([{"a": 3, "r": [{"t": [{"_id": 4, "w": 7}]}]}])"},
          {R"([{"a": 1}, {"a": 1}])",
           R"([{"$lookup": {"from": "b", "localField": "a", "foreignField": "k", "as": "r"}}, {"$match": {"r._id": 2}}, {"$count": "n"}])",
           R"([{"n": 2}])"},
      });
}

MemoryCollections Numbered(int own, int other, size_t pad = 0) {
  MemoryCollections collections;
  for (int i = 0; i < own; ++i) collections[""].push_back(Builder().Append("a", i).Finish());
  for (int i = 0; i < other; ++i)
    collections["b"].push_back(Builder().Append("k", i).Append("pad", std::string(pad, 'x')).Finish());
  return collections;
}

TEST(LookupTest, AsksOnceForManyDocuments) {
  const std::pair<const char*, const char*> cases[] = {
      {R"("localField": "a", "foreignField": "k")", R"(b {"k": {"$in": [0, 1, 2, 3]}})"},
      {R"("let": {"v": "$a"}, "pipeline": [{"$match": {"$expr": {"$and": [true, {"$eq": ["$$v", "$k"]}]}}}])",
       R"(b {"k": {"$in": [0, 1, 2, 3]}})"},
      {R"("let": {"v": ["$a", 9]}, "pipeline": [{"$match": {"pad": "", "$expr": {"$in": ["$k", "$$v"]}}}])",
       R"(b {"k": {"$in": [0, 9, 1, 2, 3]}, "pad": ""})"},
      {R"("let": {"v": "$a", "o": {"p": ""}}, "pipeline": [{"$set": {"x": 1}},
           {"$match": {"$expr": {"$and": [{"$eq": ["$pad", "$$o.p"]}, {"$eq": ["$k", "$$v"]}]}}}])",
       R"(b {"pad": {"$in": [""]}, "k": {"$in": [0, 1, 2, 3]}})"},
      {R"("let": {"v": "$a", "none": "$b"}, "pipeline": [
           {"$match": {"$expr": {"$and": [{"$eq": ["$x", "$$none"]}, {"$eq": ["$k", "$$v"]}]}}}])",
       R"(b {"k": {"$in": [0, 1, 2, 3]}})"},
      {R"("let": {"v": "$a"}, "pipeline": [{"$match": {"$expr": {"$lt": ["$k", "$$v"]}}}])", "b {}"},
      {R"("pipeline": [{"$count": "n"}])", "b {}"},
  };
  for (const auto& [options, filter] : cases) {
    RangesHost host(Numbered(4, 10));
    const auto results = PullAll(StrCat(R"([{"$lookup": {"from": "b", "as": "r", )", options, "}}]"), &host);
    EXPECT_TRUE(results.ok()) << results.status();
    EXPECT_THAT(host.filters, ElementsAre(" {}", filter)) << options;
  }
}

TEST(LookupTest, SearchesOnlyForTheDocumentsThatALimitNeeds) {
  RangesHost host(Numbered(100, 10));
  EXPECT_TRUE(
      PullAll(R"([{"$lookup": {"from": "b", "localField": "a", "foreignField": "k", "as": "r"}}, {"$limit": 2}])",
              &host)
          .ok());
  EXPECT_THAT(host.filters, ElementsAre(" {}", R"(b {"k": {"$in": [0, 1]}})"));
}

TEST(LookupTest, AsksForEachDocumentWhenTheCandidatesDoNotFit) {
  const char* const pipeline = R"([{"$lookup": {"from": "b", "localField": "a", "foreignField": "k", "as": "r"}},
                                   {"$group": {"_id": {"$eq": ["$r.k", ["$a"]]}, "n": {"$count": {}}}}])";
  RangesHost host(Numbered(50, 50, 30'000));
  EXPECT_EQ(ToText(PullAll(pipeline, &host, {.max_memory_bytes = 1'000'000, .check = {}})),
            ToText(DocumentsOf(R"([{"_id": true, "n": 50}])")));
  EXPECT_EQ(host.filters.size(), 52U);
}

TEST(LookupTest, EndsWhenTheMatchesOfOneDocumentDoNotFit) {
  RangesHost host(Numbered(1, 50, 30'000));
  const auto results = PullAll(R"([{"$lookup": {"from": "b", "pipeline": [], "as": "r"}}])", &host,
                               {.max_memory_bytes = 1'000'000, .check = {}});
  EXPECT_TRUE(absl::IsResourceExhausted(results.status()));
  EXPECT_THAT(ToText(results), HasSubstr("stage 1, $lookup: the matches of one document"));
}

TEST(LookupTest, HasNoLimitForMatchesThatAreUnwound) {
  RangesHost host(Numbered(2, 200, 30'000));
  const auto results = PullAll(R"([{"$lookup": {"from": "b", "pipeline": [], "as": "r"}},
      {"$unwind": {"path": "$r", "preserveNullAndEmptyArrays": true}}, {"$count": "n"}])",
                               &host, {.max_memory_bytes = 3'000'000, .check = {}});
  EXPECT_EQ(ToText(results), ToText(DocumentsOf(R"([{"n": 400}])")));
}

TEST(LookupTest, PrefersSearchesToManyCandidatesUnlessTheyExamineMuch) {
  const char* const pipeline = R"([{"$lookup": {"from": "b", "let": {"v": "$a"}, "as": "r", "pipeline": [
      {"$match": {"$expr": {"$gt": ["$k", "$$v"]}}}, {"$limit": 1}]}}])";
  const MemoryCollections collections = Numbered(10, 3000);
  RangesHost quick(collections), slow(collections);
  slow.examined_by_read = 50'000;
  for (RangesHost* host : {&quick, &slow})
    EXPECT_EQ(ToText(PullAll(pipeline, host).value()), ToText(PullAll(pipeline, &collections)));
  EXPECT_LT(quick.ranges_read, 200U);
  EXPECT_EQ(slow.filters.size(), 5U) << "the input, some candidates, two searches, and all candidates";
}

TEST(LookupTest, TestsOnlyTheCandidatesThatHaveAllKeys) {
  MemoryCollections collections;
  for (int i = 0; i < 900; ++i) collections["b"].push_back(Builder().Append("x", i / 30).Append("y", i % 30).Finish());
  collections[""] = collections["b"];
  int turns = 0;
  const auto count = [&turns] {
    turns += 256;
    return absl::OkStatus();
  };
  const auto results = PullAll(R"([{"$lookup": {"from": "b", "let": {"x": "$x", "y": "$y"}, "as": "r", "pipeline": [
      {"$match": {"$expr": {"$and": [{"$eq": ["$x", "$$x"]}, {"$eq": ["$y", "$$y"]}]}}}]}},
      {"$group": {"_id": {"$size": "$r"}}}])",
                               &collections, {.check = count});
  EXPECT_EQ(ToText(results), ToText(DocumentsOf(R"([{"_id": 1}])")));
  EXPECT_LT(turns, 900 * 15) << "either key alone leaves 30 candidates";
}

TEST(LookupTest, RunsTheStagesWithoutVariablesOnce) {
  const char* const pipeline = R"([{"$lookup": {"from": "b", "let": {"v": "$a"}, "as": "r", "pipeline": [
      {"$group": {"_id": {"$mod": ["$k", 20]}, "pad": {"$first": "$pad"}}}, {"$match": {"$expr": {"$eq": ["$_id", "$$v"]}}}]}},
      {"$group": {"_id": {"$eq": ["$r._id", ["$a"]]}, "n": {"$sum": 1}}}])";
  for (const int64_t memory : {10'000'000, 40'000}) {
    RangesHost host(Numbered(20, 40, 1000));
    EXPECT_EQ(ToText(PullAll(pipeline, &host, {.max_memory_bytes = memory, .check = {}})),
              ToText(DocumentsOf(R"([{"_id": true, "n": 20}])")));
    EXPECT_EQ(host.filters.size(), memory == 40'000 ? 22U : 2U) << "results that do not fit are computed again";
  }
}

TEST(LookupTest, FollowsReferences) {
  constexpr const char* kBooks = R"([{"by": {"$ref": "b", "$id": 1}}, {"by": [{"$ref": "b", "$id": 2}]}])";
  CheckFlows(R"([{"_id": 1, "boss": {"$ref": "b", "$id": 2}}, {"_id": 2}])",
             {{kBooks, R"([{"$lookup": {"from": "b", "localField": "by.$id", "foreignField": "_id", "as": "r"}},
                           {"$project": {"r": "$r._id"}}])",
               R"([{"r": [1]}, {"r": [2]}])"},
              {kBooks, R"([{"$lookup": {"from": "b", "localField": "by.$id", "foreignField": "boss.$id", "as": "r"}},
                           {"$project": {"r": "$r._id"}}])",
               R"([{"r": []}, {"r": [1]}])"},
              {kBooks, R"([{"$unwind": "$by.$id"}, {"$graphLookup": {"from": "b", "startWith": "$by.$id", "as": "r",
                           "connectFromField": "boss.$id", "connectToField": "_id"}}, {"$project": {"r": "$r._id"}}])",
               R"([{"r": [1, 2]}])"},
              {kBooks, R"([{"$unwind": "$by.$other"}])",
               "stage 1, $unwind: path 'by.$other' has a component that begins with $"}});
}

TEST(LookupTest, DrawsANewSampleForEachDocument) {
  RangesHost host(Numbered(20, 100));
  const auto results = PullAll(R"([{"$lookup": {"from": "b", "pipeline": [{"$sample": {"size": 1}}], "as": "r"}},
                                   {"$group": {"_id": "$r"}}])",
                               &host);
  EXPECT_GT(results.value().size(), 10U);
}

// The same join is written so that the stage finds no keys and no common stages. Then it runs the plain pipeline over all documents.
TEST(LookupTest, KeysChangeNoResult) {
  const char* const values[] = {"1",
                                "1.0",
                                "2",
                                "null",
                                "\"a\"",
                                "[]",
                                "[1]",
                                "[1, 2]",
                                "[[1, 2]]",
                                "[null]",
                                "{}",
                                R"({"c": 1})",
                                R"([{"c": 1}, {"c": [2]}, {}])",
                                R"({"c": null})",
                                R"({"0": 1})",
                                R"({"$undefined": true})"};
  Random random(7);
  for (int round = 0; round < 100; ++round) {
    MemoryCollections collections;
    for (int i = 0; i < 24; ++i) {
      std::string field = random.OneIn(8) ? "" : StrCat(R"(, "a": )", values[random.Below(std::size(values))]);
      if (!random.OneIn(4)) StrAppend(&field, R"(, "b": )", values[random.Below(6)]);
      collections[i % 2 == 0 ? "" : "b"].emplace_back(
          FromJson(StrCat(R"({"_id": )", i, field, "}")).view().AsDocument());
    }
    const char* const paths[] = {"a", "a.c", "a.0"};
    const char* const path = paths[random.Below(std::size(paths))];
    for (const char* comparison : {R"("$eq": ["$PATH", "$$v"])", R"("$in": ["$PATH", "$$list"])",
                                   R"("$and": [{"$eq": ["$b", "$$w"]}, {"$eq": ["$PATH", "$$v"]}])"}) {
      std::string condition = StrCat("{", comparison, "}");
      condition.replace(condition.find("PATH"), 4, path);
      const char* const firsts[] = {"", R"({"$set": {"x": 1}}, )", R"({"$set": {"a": "$b"}}, )", R"({"$skip": 1}, )"};
      const char* const first = firsts[random.Below(std::size(firsts))];
      const auto join = [first](const char* before, const std::string& expression) {
        return StrCat(R"([{"$lookup": {"from": "b", "let": {"v": "$a", "w": "$b", "list": ["$a", 2]}, "as": "r", )",
                      R"("pipeline": [)", before, first, R"({"$match": {"$expr": )", expression, "}}]}}]");
      };
      const char* const uses_variable = R"({"$redact": {"$cond": ["$$v", "$$KEEP", "$$KEEP"]}}, )";
      RangesHost host(collections);
      ASSERT_EQ(ToText(PullAll(join("", condition), &host).value()),
                ToText(PullAll(join(uses_variable, condition), &collections)));
    }
    // A batch of one document has no candidates.
    const std::string by_fields =
        StrCat(R"([{"$lookup": {"from": "b", "localField": "a", "foreignField": ")", path, R"(", "as": "r"}}])");
    std::vector<std::string> alone;
    for (const std::string& document : collections[""]) {
      const MemoryCollections one = {{"", {document}}, {"b", collections["b"]}};
      alone.push_back(PullAll(by_fields, &one).value().at(0));
    }
    ASSERT_EQ(ToText(PullAll(by_fields, &collections)), ToText(alone));
  }
}

}  // namespace
}  // namespace terrane::query
