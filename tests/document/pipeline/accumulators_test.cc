// What each accumulator makes of the values of a group. A case is a line: the accumulator, the values of `v`, the
// result.
#include <gtest/gtest.h>

#include "document/builder.h"
#include "pipelines.h"

namespace terrane::query {
namespace {

using document::Builder;
using document::Field;
using document::Fields;
using document::ToCanonicalJson;
using document::Value;

struct AccumulatorCase {
  const char* accumulator;
  const char* values;    // an array; {"missing": 1} stands for a document without `v`
  const char* expected;  // a value, or the message of the error
};

void Check(std::initializer_list<AccumulatorCase> cases) {
  for (const AccumulatorCase& c : cases) {
    std::vector<std::string> documents;
    const Value values = FromJson(c.values);
    const Value missing = FromJson(R"({"missing": 1})");
    for (const Field& value : Fields(values.view().AsDocument())) {
      Builder document;
      if (!Equal(value.value, missing)) document.Append("v", value.value);
      documents.push_back(document.Append("place", static_cast<int>(documents.size())).Finish());
    }
    const absl::StatusOr<Pipeline> pipeline =
        ParsePipeline(StrCat(R"([{"$group": {"_id": null, "r": )", c.accumulator, "}}]"));
    const absl::StatusOr<std::vector<std::string>> results =
        pipeline.ok() ? RunOver(*pipeline, documents) : pipeline.status();
    const bool is_error = std::string_view(c.expected).starts_with("stage");
    const std::string expected = is_error ? c.expected : ToCanonicalJson(FromJson(c.expected));
    const std::string result = results.ok() ? ToCanonicalJson(document::FindDirect(results->at(0), "r").value())
                                            : std::string(MessageOf(results.status()));
    EXPECT_EQ(result, expected) << c.accumulator << " over " << c.values;
  }
}

TEST(AccumulatorsTest, SumsWidenTheTypeWhenTheyMust) {
  Check({
      {R"({"$sum": "$v"})", "[1, 2, 3]", "6"},
      {R"({"$sum": "$v"})", R"([1, "x", null, [5], {"missing": 1}, true, {"$date": 5}])", "1"},
      {R"({"$sum": "$v"})", R"(["x"])", "0"},
      {R"({"$sum": "$v"})", "[2147483647, 1]", R"({"$numberLong": "2147483648"})"},
      {R"({"$sum": "$v"})", "[2147483647, 1, -1]", "2147483647"},
      {R"({"$sum": "$v"})", R"([1, {"$numberLong": "1"}])", R"({"$numberLong": "2"})"},
      {R"({"$sum": "$v"})", R"([{"$numberLong": "9223372036854775807"}, 1])",
       R"({"$numberDouble": "9.2233720368547758E+18"})"},
      {R"({"$sum": "$v"})", R"([{"$numberLong": "9223372036854775807"}, 1, -1])",
       R"({"$numberLong": "9223372036854775807"})"},
      {R"({"$sum": "$v"})", "[1, 0.5]", "1.5"},
      {R"({"$sum": "$v"})", "[0.1, 0.2, 0.3]", "0.6"},
      {R"({"$sum": "$v"})", "[1e100, 1.0, -1e100]", "1.0"},
      {R"({"$sum": "$v"})", R"([{"$numberDouble": "NaN"}, 1])", R"({"$numberDouble": "NaN"})"},
      {R"({"$sum": "$v"})", R"([{"$numberDouble": "Infinity"}, 1.5])", R"({"$numberDouble": "Infinity"})"},
      {R"({"$sum": "$v"})", R"([{"$numberDouble": "Infinity"}, {"$numberDouble": "-Infinity"}])",
       R"({"$numberDouble": "NaN"})"},
      {R"({"$sum": "$v"})", R"([{"$numberDecimal": "0.10"}, 1, {"$numberDecimal": "0.2"}])",
       R"({"$numberDecimal": "1.30"})"},
      {R"({"$sum": "$v"})", R"([{"$numberDecimal": "1234567890123456789012345678901.5"}, 1, 0.25])",
       R"({"$numberDecimal": "1234567890123456789012345678902.75"})"},
      {R"({"$sum": 2})", "[1, 1, 1]", "6"},
      {R"({"$count": {}})", "[1, null]", "2"},
  });
}

TEST(AccumulatorsTest, AveragesAndDeviations) {
  Check({
      {R"({"$avg": "$v"})", "[1, 2, 4, 5]", "3.0"},
      {R"({"$avg": "$v"})", R"([1, "x", null, 2])", "1.5"},
      {R"({"$avg": "$v"})", R"(["x"])", "null"},
      {R"({"$avg": "$v"})", R"([{"$numberDecimal": "1"}, 2])", R"({"$numberDecimal": "1.5"})"},
      {R"({"$avg": "$v"})", R"([{"$numberLong": "9223372036854775807"}, {"$numberLong": "9223372036854775807"}])",
       R"({"$numberDouble": "9.2233720368547758E+18"})"},
      {R"({"$stdDevPop": "$v"})", "[2, 4, 4, 4, 5, 5, 7, 9]", "2.0"},
      {R"({"$stdDevPop": "$v"})", R"([{"$numberDecimal": "1"}, 3.0, "x"])", "1.0"},
      {R"({"$stdDevPop": "$v"})", "[7]", "0.0"},
      {R"({"$stdDevPop": "$v"})", "[null]", "null"},
      {R"({"$stdDevSamp": "$v"})", "[1, 3, 5]", "2.0"},
      {R"({"$stdDevSamp": "$v"})", "[7]", "null"},
  });
}

TEST(AccumulatorsTest, LeastAndGreatestOfAllTypes) {
  Check({
      {R"({"$min": "$v"})", R"([3, null, "x", {"missing": 1}, 1.5])", "1.5"},
      {R"({"$max": "$v"})", R"([3, null, "x", 1.5])", R"("x")"},
      {R"({"$min": "$v"})", R"([null, {"missing": 1}])", "null"},
      {R"({"$min": "$v"})", R"([1, {"$numberDouble": "NaN"}])", R"({"$numberDouble": "NaN"})"},
      {R"({"$max": "$v"})", R"([[1], {"$date": 5}, {"a": 1}])", R"({"$date": {"$numberLong": "5"}})"},
      {R"({"$min": "$v"})", "[1, 1.0]", "1"},
      {R"({"$minN": {"n": 2, "input": "$v"}})", R"([3, null, 1, {"missing": 1}, 2])", "[1, 2]"},
      {R"({"$maxN": {"n": 2, "input": "$v"}})", "[3, null, 1, 2]", "[3, 2]"},
      {R"({"$maxN": {"n": 9, "input": "$v"}})", "[1, 2]", "[2, 1]"},
      {R"({"$minN": {"n": 1, "input": "$v"}})", "[null]", "[]"},
  });
}

TEST(AccumulatorsTest, ListsInTheOrderOfDocuments) {
  Check({
      {R"({"$first": "$v"})", "[3, 1, 2]", "3"},
      {R"({"$first": "$v"})", R"([{"missing": 1}, 1])", "null"},
      {R"({"$last": "$v"})", "[3, 1, 2]", "2"},
      {R"({"$last": "$v"})", R"([3, {"missing": 1}])", "null"},
      {R"({"$push": "$v"})", R"([3, null, {"missing": 1}, [1], 3])", "[3, null, [1], 3]"},
      {R"({"$push": "$v"})", R"([{"missing": 1}])", "[]"},
      {R"({"$firstN": {"n": 2, "input": "$v"}})", R"([{"missing": 1}, 4, 5])", "[null, 4]"},
      {R"({"$lastN": {"n": 2, "input": "$v"}})", "[1, 2, 3, 4, 5]", "[4, 5]"},
      {R"({"$lastN": {"n": 3, "input": "$v"}})", "[1, 2]", "[1, 2]"},
      {R"({"$addToSet": "$v"})", R"([1, "a", 1.0, null, {"missing": 1}, "a", [1], [1]])", R"([1, "a", null, [1]])"},
      {R"({"$mergeObjects": "$v"})", R"([{"a": 1, "b": 2}, null, {"c": 3, "a": null}])",
       R"({"a": null, "b": 2, "c": 3})"},
      {R"({"$mergeObjects": "$v"})", "[null]", "{}"},
      {R"({"$mergeObjects": "$v"})", "[5]",
       "stage 1, $group: field 'r': $mergeObjects needs objects, but got a value of type int"},
  });
}

TEST(AccumulatorsTest, TopAndBottomInAnOrder) {
  Check({
      {R"({"$top": {"sortBy": {"v": 1}, "output": "$place"}})", "[3, 1, 1]", "1"},
      {R"({"$bottom": {"sortBy": {"v": 1}, "output": "$place"}})", "[1, 3, 3]", "1"},
      {R"({"$top": {"sortBy": {"v": 1}, "output": "$x"}})", "[3]", "null"},
      {R"({"$topN": {"n": 2, "sortBy": {"v": -1}, "output": ["$v", "$place"]}})", "[3, 1, 4, 3]", "[[4, 2], [3, 0]]"},
      {R"({"$bottomN": {"n": 3, "sortBy": {"v": -1}, "output": "$v"}})", R"([1, 2, 3, {"missing": 1}, null])",
       "[1, null, null]"},
      {R"({"$bottomN": {"n": 2, "sortBy": {"v": 1}, "output": "$place"}})", "[1, 1, 2]", "[0, 2]"},
  });
}

TEST(AccumulatorsTest, ArgumentsAreChecked) {
  Check({
      {R"({"$sum": ["$v"]})", "[]", "stage 1, $group: field 'r': $sum takes one expression, not an array"},
      {R"({"$count": 1})", "[]", R"(stage 1, $group: field 'r': $count takes no argument; write {"$count": {}})"},
      {R"({"$firstN": "$v"})", "[]", "stage 1, $group: field 'r': $firstN needs an object with n and input"},
      {R"({"$firstN": {"input": 1}})", "[]", "stage 1, $group: field 'r': $firstN lacks the argument 'n'"},
      {R"({"$firstN": {"n": 0, "input": 1}})", "[]",
       "stage 1, $group: field 'r': $firstN: n must be a whole number greater than 0"},
      {R"({"$firstN": {"n": "$v", "input": 1}})", "[5]",
       "stage 1, $group: field 'r' (its n sees only the fields of the group's _id): $firstN: n must be a whole number "
       "greater than 0"},
      {R"({"$top": {"output": 1}})", "[]", "stage 1, $group: field 'r': $top lacks the argument 'sortBy'"},
      {R"({"$top": {"n": 1, "output": 1}})", "[]", "stage 1, $group: field 'r': $top has no argument 'n'"},
      {R"({"$topN": 1})", "[]", "stage 1, $group: field 'r': $topN needs an object with n, sortBy and output"},
      {R"({"$top": {"sortBy": {"v": 5}, "output": 1}})", "[]",
       "stage 1, $group: field 'r': $top: sort field 'v' must be 1 or -1"},
  });
}

TEST(AccumulatorsTest, TheCountMayDependOnTheGroup) {
  CheckPipelines({{
      R"([{"g": 1, "v": 1}, {"g": 1, "v": 2}, {"g": 2, "v": 3}, {"g": 2, "v": 4}])",
      R"([{"$group": {"_id": {"g": "$g"}, "r": {"$firstN": {"n": "$g", "input": "$v"}}}}])",
      R"([{"_id": {"g": 1}, "r": [1]}, {"_id": {"g": 2}, "r": [3, 4]}])",
  }});
}

}  // namespace
}  // namespace terrane::query
