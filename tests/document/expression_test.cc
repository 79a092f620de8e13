// Paths, variables, comparison and conditions, and the limits of expressions.
#include "document/expression/expression.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/error_kind.h"
#include "document/builder.h"
#include "document/filter.h"
#include "expressions.h"

namespace terrane::document {
namespace {

TEST(ExpressionTest, PathsLeadThroughDocumentsAndArrays) {
  Check({
      {R"({"a": 1})", R"("$a")", "1"},
      {R"({"a": 1})", R"("$b")", "missing"},
      {R"({"a": null})", R"("$a")", "null"},
      {R"({"a": {"b": {"c": 5}}})", R"("$a.b.c")", "5"},
      {R"({"a": 1})", R"("$a.b")", "missing"},
      {R"({"a": [{"b": 1}, {"b": 2}, {"c": 3}, 4]})", R"("$a.b")", "[1, 2]"},
      {R"({"a": [{"b": [{"c": 1}]}, {"b": {"c": 2}}]})", R"("$a.b.c")", "[[1], 2]"},
      {R"({"a": [[{"b": 1}], {"b": 2}]})", R"("$a.b")", "[2]"},
      {R"({"a": []})", R"("$a.b")", "[]"},
      {R"({"a": [7, 8]})", R"("$a.0")", "[]"},
      {R"({"a": {"0": 7}})", R"("$a.0")", "7"},
  });
}

TEST(ExpressionTest, VariablesNameTheDocumentAndTheTime) {
  Check({
      {R"({"a": 1})", R"("$$ROOT")", R"({"a": 1})"},
      {R"({"a": 1})", R"("$$CURRENT.a")", "1"},
      {R"({"a": 1})", R"("$$ROOT.b")", "missing"},
      {"{}", R"("$$NOW")", R"({"$date": {"$numberLong": "1700000000123"}})"},
      {"{}", R"("$$REMOVE")", "missing"},
      {R"({"a": 1})", R"({"$let": {"vars": {"x": "$a", "y": 2}, "in": {"$add": ["$$x", "$$y"]}}})", "3"},
      {R"({"a": 1})", R"({"$let": {"vars": {"x": {"b": 5}}, "in": "$$x.b"}})", "5"},
      {R"({"a": {"b": 5}})", R"({"$let": {"vars": {"CURRENT": "$a"}, "in": ["$b", "$$ROOT.a.b"]}})", "[5, 5]"},
      // The value of a variable may use variables of its own.
      {R"({"a": [1, 2]})",
       R"({"$let": {"vars": {"x": 7, "y": {"$map": {"input": "$a", "as": "e", "in": "$$e"}}}, "in": ["$$x", "$$y"]}})",
       "[7, [1, 2]]"},
      {"{}", R"("$$x")", "expression variable $$x is not defined"},
      {"{}", R"({"$let": {"vars": {"x": 1, "y": "$$x"}, "in": 1}})", "expression variable $$x is not defined"},
      {"{}", R"("$$PRUNE")", "expression variable $$PRUNE is not supported"},
      {"{}", R"({"$let": {"vars": {"X": 1}, "in": 1}})",
       "expression operator $let: 'X' is no name for a variable; it needs letters, digits and _, and a small letter "
       "first"},
  });
}

TEST(ExpressionTest, ObjectsAndArraysAreComputed) {
  Check({
      {R"({"a": 1})", R"({"x": "$a", "y": {"z": ["$a", "$b"]}, "gone": "$b"})", R"({"x": 1, "y": {"z": [1, null]}})"},
      {R"({"a": 1})", R"({"$literal": {"$add": ["$a"]}})", R"({"$add": ["$a"]})"},
      {R"({"a": 1})", "{}", "{}"},
      {R"({"a": 1})", R"("a")", R"("a")"},
      {"{}", R"({"a.b": 1})", "expression: the field name 'a.b' contains a dot: nest objects instead"},
      {"{}", R"({"a": 1, "a": 2})", "expression: the field name 'a' is there twice"},
      {"{}", R"({"a": 1, "$add": 2})",
       "expression: the field name '$add' begins with $: an operator must be the only field of its object"},
      {"{}", R"({"$add": 1, "a": 2})",
       "expression operator $add must be the only field of its object, but 'a' follows"},
      {"{}", R"({"$foo": 1})", "expression operator $foo is not supported"},
      {"{}", R"("$a..b")",
       "expression: the path '$a..b' has an empty component; write {$literal: ..} for a text that begins with $"},
      {"{}", R"("$a.$b")",
       "expression: the path '$a.$b' has a component that begins with $; $getField reads such fields"},
  });
}

TEST(ExpressionTest, ComparisonFollowsTheOrderOfTypes) {
  Check({
      {R"({"a": 5})", R"({"$eq": ["$a", 5.0]})", "true"},
      {R"({"a": 5})", R"({"$gt": ["$a", {"$numberDecimal": "4.9"}]})", "true"},
      {R"({"a": "x"})", R"({"$gt": ["$a", 5]})", "true"},
      {R"({"a": null})", R"({"$eq": ["$a", null]})", "true"},
      // Missing is less than null.
      {"{}", R"({"$eq": ["$a", null]})", "false"},
      {"{}", R"({"$lt": ["$a", null]})", "true"},
      {"{}", R"({"$eq": ["$a", "$b"]})", "true"},
      {R"({"a": [5]})", R"({"$eq": ["$a", 5]})", "false"},
      {R"({"a": [5]})", R"({"$eq": ["$a", [5]]})", "true"},
      {R"({"a": {"$numberDouble": "NaN"}})", R"({"$eq": ["$a", "$a"]})", "true"},
      {R"({"a": {"$numberDouble": "NaN"}})", R"({"$lt": ["$a", {"$numberDouble": "-Infinity"}]})", "true"},
      {R"({"a": 1, "b": 2})", R"({"$cmp": ["$a", "$b"]})", "-1"},
      {R"({"a": 3, "b": 2.5})", R"({"$cmp": ["$a", "$b"]})", "1"},
      {R"({"a": 2})", R"({"$ne": ["$a", 2]})", "false"},
      {R"({"a": 2})", R"({"$gte": ["$a", 2]})", "true"},
      {R"({"a": 2})", R"({"$lte": ["$a", 1]})", "false"},
      {"{}", R"({"$eq": [1]})", "expression operator $eq needs 2 operands, not 1"},
  });
}

TEST(ExpressionTest, ConditionsEvaluateOnlyWhatTheyNeed) {
  Check({
      {R"({"a": 0})", R"({"$and": []})", "true"},
      {R"({"a": 0})", R"({"$or": []})", "false"},
      {R"({"a": 0})", R"({"$and": ["$a", {"$divide": [1, 0]}]})", "false"},
      {R"({"a": 1})", R"({"$or": ["$a", {"$divide": [1, 0]}]})", "true"},
      {R"({"a": ""})", R"({"$and": ["$a", [], {}]})", "true"},
      {R"({"a": null})", R"({"$not": ["$a"]})", "true"},
      {R"({"a": {"$numberDecimal": "0.0"}})", R"({"$not": "$a"})", "true"},
      {R"({"a": 5})", R"({"$cond": [{"$gt": ["$a", 3]}, "big", {"$divide": [1, 0]}]})", R"("big")"},
      {R"({"a": 5})", R"({"$cond": {"if": false, "then": 1, "else": "$a"}})", "5"},
      {R"({"a": null})", R"({"$ifNull": ["$a", "$b", 3]})", "3"},
      {R"({"a": 0})", R"({"$ifNull": ["$a", 3]})", "0"},
      {R"({"a": 2})", R"({"$switch": {"branches": [{"case": {"$eq": ["$a", 1]}, "then": "one"},
        {"case": {"$eq": ["$a", 2]}, "then": "two"}], "default": "many"}})",
       R"("two")"},
      {R"({"a": 3})", R"({"$switch": {"branches": [{"case": {"$eq": ["$a", 1]}, "then": "one"}]}})",
       "expression operator $switch has no branch for this document and no default"},
      {"{}", R"({"$cond": {"if": 1, "then": 1}})", "expression operator $cond needs the operand 'else'"},
      {"{}", R"({"$cond": {"if": 1, "then": 1, "otherwise": 1}})",
       "expression operator $cond has no operand 'otherwise'"},
  });
}

TEST(ExpressionTest, ReadsOnlyTheFieldsThatItNames) {
  const auto fields = [](std::string_view spec) { return Expression::Parse(Val(spec))->fields(); };
  using Names = std::vector<std::string>;
  EXPECT_EQ(fields(R"({"$add": ["$b.c", "$a", "$b.d"]})"), (Names{"a", "b"}));
  EXPECT_EQ(fields(R"({"$map": {"input": "$a", "in": "$$this.x"}})"), Names{"a"});
  EXPECT_EQ(fields(R"("$$ROOT.a")"), Names{"a"});
  EXPECT_EQ(fields("5"), Names{});
  EXPECT_EQ(fields(R"({"x": "$$ROOT"})"), std::nullopt);
  EXPECT_EQ(fields(R"({"$getField": "a"})"), std::nullopt);
}

TEST(ExpressionTest, ConstantsAreComputedOnce) {
  const auto parsed = [](std::string_view spec) { return *Expression::Parse(Val(spec)); };
  EXPECT_TRUE(Equal(*parsed(R"({"$add": [1, {"$multiply": [2, 3]}]})").constant(), Value::Int32(7)));
  EXPECT_FALSE(parsed(R"({"$add": [1, "$a"]})").is_constant());
  EXPECT_FALSE(parsed(R"({"$rand": {}})").is_constant());
  EXPECT_FALSE(parsed(R"("$$NOW")").is_constant());
  EXPECT_TRUE(parsed(R"("$$REMOVE")").is_constant());
  EXPECT_TRUE(parsed(R"({"$rand": {}})").depends_on_statement());
  EXPECT_TRUE(parsed(R"({"$year": "$$NOW"})").depends_on_statement());
}

TEST(ExpressionTest, PathsAreViewsOfTheDocument) {
  const std::string doc = Doc(R"({"a": {"b": "text"}})");
  Evaluation evaluation(kNow);
  evaluation.Begin(doc);
  const auto value = Expression::Parse(Val(R"("$a.b")"))->Evaluate(&evaluation);
  const char* at = (*value)->bytes().data();
  EXPECT_TRUE(at >= doc.data() && at < doc.data() + doc.size());
}

TEST(ExpressionTest, ResultsHaveALimit) {
  Check({
      // 2^30 bytes
      {"{}",
       R"({"$reduce": {"input": {"$range": [0, 30]}, "initialValue": "a", "in": {"$concat": ["$$value", "$$value"]}}})",
       "expression operator $concat would make the results for one document larger than 256 MiB"},
      {"{}", R"({"$range": [0, 2000000000]})",
       "expression operator $range would make the results for one document larger than 256 MiB"},
      {"{}", R"({"$reduce": {"input": {"$range": [0, 200]}, "initialValue": 1, "in": ["$$value"]}})",
       "expression would make a value with more than 180 levels"},
      {"{}", R"({"$map": {"input": {"$range": [0, 300]}, "in": {"$range": [0, 90000]}}})",
       "expression operator $map would make the results for one document larger than 256 MiB"},
  });
}

TEST(ExpressionTest, TheLevelsOfALongValueAreCountedExactly) {
  const auto wrapped = [](int times) {
    return Outcome(StrCat(R"({"n": )", times, "}"), R"({"$type": {"$reduce": {"input": {"$range": [0, "$n"]},
      "initialValue": {"$range": [0, 500]}, "in": {"a": "$$value"}}}})");
  };
  EXPECT_EQ(wrapped(kMaxNesting - 1), R"("object")");
  EXPECT_EQ(wrapped(kMaxNesting), StrCat("expression would make a value with more than ", kMaxNesting, " levels"));
}

TEST(ExpressionTest, ComputedArraysAreNumberedWhateverNamesTheirOperandsHave) {
  Builder odd;
  for (int i = 0; i < 100; ++i) odd.Append(i == 50 ? "050" : StrCat(i), i);
  const std::string pair = Builder().Append("x", "name").Append("x", 1).Finish();
  const std::string doc = Builder().AppendArray("a", odd.Finish()).AppendArray("pair", pair).Finish();
  const auto bytes_of = [&doc](std::string_view spec) {
    const Expression expression = *Expression::Parse(Val(spec));
    Evaluation evaluation(kNow);
    evaluation.Begin(doc);
    return std::string(expression.Evaluate(&evaluation).value().value().bytes());
  };
  EXPECT_EQ(bytes_of(R"({"$map": {"input": [1, 2, 3], "in": {"$concatArrays": ["$a", [100]]}}})"),
            bytes_of(R"({"$map": {"input": [1, 2, 3], "in": {"$range": [0, 101]}}})"));
  EXPECT_EQ(bytes_of(R"({"$arrayToObject": [["$pair"]]})"), Doc(R"({"name": 1})"));
}

TEST(ExpressionTest, LongLoopsLeaveTheThreadOfALoopAndEndAtLast) {
  const Expression pairs = *Expression::Parse(Val(R"({"$let": {"vars": {"r": {"$range": [0, "$n"]}},
    "in": {"$size": {"$filter": {"input": "$$r", "cond": {"$filter": {"input": "$$r", "cond": false}}}}}}})"));
  const auto outcome = [&pairs](std::string_view json, int64_t earlier_steps) {
    const std::string doc = Doc(json);
    Evaluation evaluation(kNow);
    evaluation.Begin(doc);
    evaluation.Step(earlier_steps);
    return pairs.Evaluate(&evaluation).status();
  };
  EXPECT_EQ(ErrorOf(outcome(R"({"n": 400})", kMaxSteps / 2)), "OK");
  EXPECT_EQ(ErrorOf(outcome(R"({"n": 400})", kMaxSteps - 100)),
            "expression operator $filter is part of an expression that visits more than 100000000 elements for one "
            "document");
  const WorkScope on_loop(WorkKind::kOnLoop);
  EXPECT_EQ(ErrorOf(outcome(R"({"n": 100})", 0)), "OK");
  EXPECT_EQ(ErrorKindOf(outcome(R"({"n": 400})", 0)), ErrorKind::kNeedsWorker);
}

TEST(ExpressionTest, ValuesMayBeLargerThanADocumentAndEarlierOnesAreFreed) {
  // 24 MB, which twelve operators copy one after the other.
  std::string names =
      R"({"$map": {"input": {"$range": [0, 400]}, "in": {"$concat": ["$text", {"$toString": "$$this"}]}}})";
  for (int i = 0; i < 12; ++i) names = StrCat(R"({"$concatArrays": [)", names, R"(, ["x"]]})");
  const std::string doc = StrCat(R"({"text": ")", std::string(60'000, 't'), R"("})");
  EXPECT_EQ(Outcome(doc, StrCat(R"({"$size": {"$setUnion": )", names, "}}")), ToCanonicalJson(Value::Int32(401)));
}

TEST(ExpressionTest, PathsLeadIntoReferences) {
  const char* doc = R"({"a": {"$ref": "c", "$id": 5, "$db": "d"}, "l": [{"$ref": "c", "$id": 6}]})";
  Check({
      {doc, R"(["$a.$ref", "$a.$id", "$a.$db", "$l.$id", "$$ROOT.a.$id"])", R"(["c", 5, "d", [6], 5])"},
      {doc, R"({"$map": {"input": "$l", "in": "$$this.$id"}})", "[6]"},
      {doc, R"({"$let": {"vars": {"v": "$a"}, "in": "$$v.$ref"}})", R"("c")"},
      {doc, R"({"x": 1, "$id": "$a.$id"})", R"({"x": 1, "$id": 5})"},
      {doc, R"("$$ROOT.$id")", "missing"},
      {doc, R"("$$ROOT.$x")",
       "expression: the path '$$ROOT.$x' has a component that begins with $; $getField reads such fields"},
  });
  for (const char* filter : {R"({"a.$id": 5, "l.$ref": "c"})", R"({"l": {"$elemMatch": {"$id": 6}}})",
                             R"({"$expr": {"$eq": ["$a.$db", "d"]}})"}) {
    EXPECT_TRUE(Filter::Parse(Doc(filter))->Matches(Doc(doc))) << filter;
  }
}

TEST(ExpressionTest, LoopsFreeWhatARoundHasComputed) {
  Check({
      // Each round makes an array that is one longer: 310 MB in all.
      {"{}",
       R"({"$size": {"$reduce": {"input": {"$range": [0, 8000]}, "initialValue": [],
          "in": {"$concatArrays": ["$$value", [{"$size": "$$value"}]]}}}})",
       "8000"},
      {"{}", R"({"$sum": {"$map": {"input": {"$range": [0, 600]},
          "in": {"$size": {"$concatArrays": [{"$range": [0, 50000]}, ["$$this"]]}}}}})",
       "30000600"},
  });
}

}  // namespace
}  // namespace terrane::document
