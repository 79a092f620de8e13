// $setWindowFields, $fill and $densify.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/random.h"
#include "document/builder.h"
#include "document/pipeline/step.h"
#include "pipelines.h"

namespace terrane::query {
namespace {

// The values of one output field as an array, or the error.
std::string WindowValues(std::string_view documents, std::string_view function) {
  const auto pipeline = ParsePipeline(
      StrCat(R"([{"$setWindowFields": {"partitionBy": "$p", "sortBy": {"t": 1}, "output": {"r": )", function, "}}}]"));
  const auto results = pipeline.ok() ? RunOver(*pipeline, DocumentsOf(documents)) : pipeline.status();
  if (!results.ok()) return ToText(results);
  document::ArrayBuilder values;
  for (const std::string& result : *results) values.Add(*document::FindDirect(result, "r"));
  return document::ToRelaxedJson(document::Value::Array(values.Finish()));
}

TEST(WindowsTest, ComputesEachFunctionWithinItsPartition) {
  const char* const documents =
      R"([{"t": 4, "v": 8}, {"t": 1, "v": 2}, {"p": 1, "t": 1, "v": 5}, {"t": 2, "v": 4}, {"t": 2, "v": 6}])";
  const std::pair<const char*, const char*> cases[] = {
      {R"({"$sum": "$v"})", "[20, 20, 20, 20, 5]"},
      {R"({"$sum": "$v", "window": {"documents": ["unbounded", "current"]}})", "[2, 6, 12, 20, 5]"},
      {R"({"$avg": "$v", "window": {"documents": [1, 2]}})", "[5.0, 7.0, 8.0, null, null]"},
      {R"({"$push": "$v", "window": {"range": [-1, 0]}})", "[[2], [2, 4, 6], [2, 4, 6], [8], [5]]"},
      {R"({"$count": {}, "window": {"range": [0.5, "unbounded"]}})", "[3, 1, 1, 0, 0]"},
      {R"({"$rank": {}})", "[1, 2, 2, 4, 1]"},
      {R"({"$denseRank": {}})", "[1, 2, 2, 3, 1]"},
      {R"({"$documentNumber": {}})", "[1, 2, 3, 4, 1]"},
      {R"({"$shift": {"output": "$v", "by": -1, "default": 0}})", "[0, 2, 4, 6, 0]"},
      {R"({"$derivative": {"input": "$v"}, "window": {"documents": [-1, 0]}})", "[null, 2.0, null, 1.0, null]"},
      {R"({"$integral": {"input": "$v"}, "window": {"documents": [-2, 0]}})", "[0.0, 3.0, 3.0, 14.0, 0.0]"},
      {R"({"$expMovingAvg": {"input": "$v", "N": 3}})", "[2.0, 3.0, 4.5, 6.25, 5.0]"},
      {R"({"$rank": {}, "window": {}})", "stage 1, $setWindowFields: field 'r': $rank takes no window"},
      {R"({"$sum": 1, "window": {"documents": [1, 0]}})",
       "stage 1, $setWindowFields: field 'r': window: the first end must not be after the second"},
      {R"({"$sum": 1, "window": {"range": [0, 1], "unit": "day"}})",
       "stage 1, $setWindowFields: field 'r': the field of sortBy must be a date if there is a unit, but is int"},
  };
  for (const auto& [function, expected] : cases) EXPECT_EQ(WindowValues(documents, function), expected) << function;
}

TEST(WindowsTest, MeasuresDatesInUnits) {
  const char* const documents =
      R"([{"t": {"$date": "2024-01-31T00:00:00Z"}, "v": 0}, {"t": {"$date": "2024-02-29T00:00:00Z"}, "v": 58},
                                    {"t": {"$date": "2024-03-01T00:00:00Z"}, "v": 61}])";
  EXPECT_EQ(WindowValues(documents, R"({"$count": {}, "window": {"range": ["current", 1], "unit": "month"}})"),
            "[2, 2, 1]");
  EXPECT_EQ(
      WindowValues(documents, R"({"$derivative": {"input": "$v", "unit": "day"}, "window": {"documents": [-1, 0]}})"),
      "[null, 2.0, 3.0]");
}

// In one of three partitions, with gaps in `t`.
std::vector<std::string> RandomReadings(Random& random) {
  std::vector<std::string> documents;
  for (int64_t i = 0, t = 0; i < 30; ++i, t += random.Between(1, 3)) {
    document::Builder reading = document::Builder().Append("p", i / 14).Append("i", i).Append("t", t);
    if (!random.OneIn(6)) reading.Append("v", static_cast<int>(random.Below(9)));
    documents.push_back(reading.Finish());
  }
  return documents;
}

TEST(WindowsTest, ASlidingWindowGivesWhatAGroupOfItsDocumentsGives) {
  Random random(3);
  for (const char* accumulator :
       {R"("$sum": "$v")", R"("$avg": "$v")", R"("$min": "$v")", R"("$first": "$v")", R"("$last": "$v")",
        R"("$push": "$v")", R"("$addToSet": "$v")", R"("$setUnion": {"$range": [0, {"$mod": ["$t", 4]}]})",
        R"("$concatArrays": {"$range": [0, {"$mod": ["$t", 3]}]})", R"("$firstN": {"n": 3, "input": "$v"})",
        R"("$lastN": {"n": 3, "input": "$v"})", R"("$minN": {"n": 3, "input": "$v"})",
        R"("$maxN": {"n": 3, "input": "$v"})", R"("$bottom": {"sortBy": {"v": 1}, "output": "$t"})",
        R"("$topN": {"n": 2, "sortBy": {"v": 1}, "output": "$t"})",
        R"("$bottomN": {"n": 4, "sortBy": {"v": -1}, "output": "$t"})",
        R"("$median": {"input": "$v", "method": "approximate"})",
        R"("$percentile": {"input": "$v", "p": [0, 0.3, 1], "method": "approximate"})"}) {
    const Pipeline group = ParsePipeline(StrCat(R"([{"$group": {"_id": 1, "r": {)", accumulator, "}}}]")).value();
    for (int round = 0; round < 16; ++round) {
      const std::vector<std::string> documents = RandomReadings(random);
      constexpr int64_t kFar = 1000;
      int64_t first = random.Between(-12, 5), last = first + random.Between(0, 15);
      if (random.OneIn(4)) first = -kFar;
      if (random.OneIn(4)) last = kFar;
      const auto end = [](int64_t distance) {
        return std::abs(distance) == kFar ? R"("unbounded")" : StrCat(distance);
      };
      const bool is_range = random.OneIn(2);
      const std::string window = StrCat(
          R"([{"$setWindowFields": {"partitionBy": "$p", "sortBy": {"t": 1}, "output": {"r": {)", accumulator,
          R"(, "window": {")", is_range ? "range" : "documents", R"(": [)", end(first), ", ", end(last), "]}}}}}]");
      // So little memory has small blocks of rows, which are dropped soon.
      const std::vector<std::string> results =
          RunOver(ParsePipeline(window).value(), documents, {.max_memory_bytes = 12'000, .check = {}}).value();
      ASSERT_EQ(results.size(), documents.size());
      for (const std::string& result : results) {
        std::vector<std::string> inside;
        for (const std::string& other : documents) {
          const auto distance = [&](const char* field) {
            return document::FindDirect(other, field)->AsInt64() - document::FindDirect(result, field)->AsInt64();
          };
          const int64_t away = distance(is_range ? "t" : "i");
          if (distance("p") == 0 && away >= first && away <= last) inside.push_back(other);
        }
        if (inside.empty()) continue;
        ASSERT_EQ(document::ToCanonicalJson(*document::FindDirect(result, "r")),
                  document::ToCanonicalJson(*document::FindDirect(RunOver(group, inside).value().at(0), "r")))
            << window << document::ToRelaxedJson(result);
      }
    }
  }
}

TEST(WindowsTest, HoldsOnlyItsWindows) {
  const Pipeline sorted = ParsePipeline(R"([{"$setWindowFields": {"sortBy": {"t": 1}, "output": {
      "mean": {"$avg": "$t", "window": {"documents": [-5, 2]}}, "sum": {"$sum": "$t", "window": {"range": ["unbounded", 1]}},
      "slope": {"$derivative": {"input": "$t"}, "window": {"documents": ["unbounded", -1]}},
      "area": {"$integral": {"input": "$t"}, "window": {"documents": ["unbounded", 0]}},
      "rank": {"$rank": {}}, "old": {"$locf": "$once"}, "line": {"$linearFill": "$often"},
      "before": {"$shift": {"output": "$t", "by": -3}}, "few": {"$minN": {"n": 2, "input": "$t"}, "window": {"documents": [-9, 0]}}}}},
      {"$unset": "pad"}])")
                              .value();
  // As if an index gave the order.
  const Pipeline pipeline = sorted.WithSteps({sorted.steps().begin() + 1, sorted.steps().end()});
  std::vector<std::string> results;
  query::Run run(pipeline, {.max_memory_bytes = 20'000, .check = {}},
                 [&](std::string_view result) { results.emplace_back(result); });
  for (int t = 0; t < 2000; ++t) {
    document::Builder reading = document::Builder().Append("t", t).Append("pad", std::string(1000, 'x'));
    if (t == 0) reading.Append("once", 7);
    if (t % 3 == 0) reading.Append("often", t);
    ASSERT_EQ(run.Add(reading.Finish()), absl::OkStatus());
    ASSERT_GE(std::ssize(results), t - 2);
  }
  EXPECT_EQ(document::ToRelaxedJson(results.at(1000)),
            R"({"t": 1000, "mean": 998.5, "sum": 501501, "slope": 1.0, "area": 5e+05, "rank": 1001, "old": 7, )"
            R"("line": 1000.0, "before": 997, "few": [991, 992]})");
}

TEST(WindowsTest, TheWorkDoesNotGrowWithTheWidthOfAWindow) {
  const std::vector<std::string> documents(3000, document::Builder().Append("t", 1).Finish());
  const auto checks = [&](std::string_view accumulator, std::string_view first) {
    int count = 0;
    const std::string stage = StrCat(R"([{"$setWindowFields": {"sortBy": {"t": 1}, "output": {"r": {)", accumulator,
                                     R"(, "window": {"documents": [)", first, ", 0]}}}}}]");
    const auto check = [&count] {
      ++count;
      return absl::OkStatus();
    };
    EXPECT_TRUE(RunOver(ParsePipeline(stage).value(), documents, {.check = check}).ok());
    return count;
  };
  for (const char* accumulator : {R"("$max": "$t")", R"("$addToSet": "$t")", R"("$maxN": {"n": 3, "input": "$t"})",
                                  R"("$median": {"input": "$t", "method": "approximate"})"})
    EXPECT_LT(checks(accumulator, "-1000"), 2 * checks(accumulator, "-3")) << accumulator;
}

TEST(WindowsTest, FillsMissingValues) {
  CheckPipelines({
      {R"([{"t": 0}, {"t": 1, "a": 2, "b": 1}, {"t": 2, "a": null, "c": 1}, {"t": 5, "a": 10}, {"t": 6}, {"p": 1, "t": 7}])",
       R"([{"$fill": {"partitionByFields": ["p"], "sortBy": {"t": 1}, "output": {"a": {"method": "linear"}, "b": {"method": "locf"}, "c": {"value": "$t"}}}},
           {"$replaceWith": {"r": ["$a", "$b", "$c"]}}])",
       R"([{"r": [null, null, 0]}, {"r": [2, 1, 1]}, {"r": [4.0, 1, 1]}, {"r": [10, 1, 5]}, {"r": [null, 1, 6]}, {"r": [null, null, 7]}])"},
      {"[]", R"([{"$fill": {"output": {"a": {"method": "linear"}}}}])",
       "stage 1, $fill: field 'a': $linearFill needs sortBy with one field"},
  });
}

TEST(DensifyTest, AddsTheMissingSteps) {
  const char* const documents =
      R"([{"p": "a", "t": 5}, {"p": "b", "t": 2}, {"x": 1}, {"p": "a", "t": 1}, {"p": "a", "t": 1}])";
  CheckPipelines({
      {documents, R"([{"$densify": {"field": "t", "range": {"step": 2, "bounds": "full"}}}, {"$unset": "p"}])",
       R"([{"x": 1}, {"t": 1}, {"t": 1}, {"t": 2}, {"t": 3}, {"t": 5}])"},
      {documents,
       R"([{"$densify": {"field": "t", "partitionByFields": ["p"], "range": {"step": 2, "bounds": "full"}}}, {"$skip": 5}])",
       R"([{"p": "b", "t": 1}, {"p": "b", "t": 2}, {"p": "b", "t": 3}, {"p": "b", "t": 5}])"},
      {documents,
       R"([{"$densify": {"field": "t", "partitionByFields": ["p"], "range": {"step": 2, "bounds": "partition"}}}, {"$skip": 3}])",
       R"([{"p": "a", "t": 3}, {"p": "a", "t": 5}, {"p": "b", "t": 2}])"},
      {documents,
       R"([{"$densify": {"field": "t", "range": {"step": 1, "bounds": [2, 4]}}}, {"$unset": "p"}, {"$skip": 3}])",
       R"([{"t": 2}, {"t": 3}, {"t": 5}])"},
      {"[]", R"([{"$densify": {"field": "a.t", "range": {"step": 1, "unit": "month",
           "bounds": [{"$date": "2024-01-01T00:00:00Z"}, {"$date": "2024-03-01T00:00:00Z"}]}}}])",
       R"([{"a": {"t": {"$date": "2024-01-01T00:00:00Z"}}}, {"a": {"t": {"$date": "2024-02-01T00:00:00Z"}}}])"},
      {"[]", R"([{"$densify": {"field": "t", "range": {"step": 1, "bounds": "full"}}}])", "[]"},
      {R"([{"t": "x"}])", R"([{"$densify": {"field": "t", "range": {"step": 1, "bounds": "full"}}}])",
       "stage 1, $densify: t must be a number if there is no unit, but is string"},
      {"[]", R"([{"$densify": {"field": "t", "range": {"step": 1, "bounds": [1e30, 1e31]}}}, {"$count": "n"}])",
       "stage 1, $densify: would add more than 500000 documents; choose a larger step or narrower bounds"},
  });
}

}  // namespace
}  // namespace terrane::query
