// The work of an expression grows with what it reads and writes, not with the product of two lengths. Tables, prepared
// constants and gathered pieces change no result.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/strings/str_replace.h"
#include "common/base/random.h"
#include "document/builder.h"
#include "document/expression/expression_dates.h"
#include "document/expression/expression_text.h"
#include "document/expression/field_finder.h"
#include "document/validate.h"
#include "expressions.h"

namespace terrane::document::expression_cost_test {
namespace {

Value NumbersBelow(int count) {
  ArrayBuilder numbers;
  for (int i = 0; i < count; ++i) numbers.Add(i);
  return Value::Array(numbers.Finish());
}

std::string WithLength(int length) {
  Builder object;
  for (int i = 0; i < length; ++i) object.Append(StrCat("f", i), i);
  const Value numbers = NumbersBelow(length);
  return Builder()
      .Append("a", numbers)
      .Append("rows", ArrayBuilder().Add(numbers).Add(numbers))
      .Append("o", object)
      .Finish();
}

void ExpectLinear(const std::string& spec) {
  const Expression expression = *Expression::Parse(Val(spec));
  const auto work_for = [&](int length) {
    const std::string doc = WithLength(length);
    Evaluation evaluation(kNow);
    evaluation.Begin(doc);
    EXPECT_EQ(ErrorOf(expression.Evaluate(&evaluation)), "OK") << spec;
    return evaluation.work();
  };
  const int64_t work = work_for(400);
  EXPECT_GE(work, 400) << spec;
  EXPECT_LT(work_for(1600), 6 * work) << spec;
}

TEST(ExpressionCostTest, ALoopDoesNotWalkALongValueInEachRound) {
  for (const char* round : {
           R"({"$arrayElemAt": ["$a", "$$this"]})",
           R"({"$arrayElemAt": [{"$arrayElemAt": ["$rows", {"$mod": ["$$this", 2]}]}, -3]})",
           R"({"$size": {"$ifNull": ["$a", []]}})",
           R"({"$last": "$$computed"})",
           R"({"$slice": ["$a", "$$this", 3]})",
           R"({"$slice": ["$$computed", -2]})",
           R"({"$firstN": {"n": 2, "input": "$a"}})",
           R"({"$lastN": {"n": 2, "input": "$a"}})",
           R"({"$in": ["$$this", "$a"]})",
           R"({"$indexOfArray": ["$a", "$$this", "$$this"]})",
           R"({"$setIsSubset": [["$$this"], "$a"]})",
           R"({"$setIntersection": ["$a", ["$$this"]]})",
           R"("$o.absent")",
           R"({"$getField": {"field": {"$concat": ["f", {"$toString": "$$this"}]}, "input": "$o"}})",
       }) {
    ExpectLinear(StrCat(R"({"$let": {"vars": {"computed": {"$reverseArray": "$a"}},
      "in": {"$map": {"input": "$a", "in": )",
                        round, "}}}}"));
  }
}

TEST(ExpressionCostTest, ReduceDoesNotWalkWhatItHasGathered) {
  for (
      const char* rest : {
          R"([], "in": {"$concatArrays": ["$$value", ["$$this"]]})",
          R"([], "in": {"$concatArrays": [["$$this"], "$$value"]})",
          R"([], "in": {"$cond": [{"$mod": ["$$this", 2]}, "$$value", {"$setUnion": ["$$value", ["$$this"]]}]})",
          R"({}, "in": {"$let": {"vars": {"k": {"$toString": "$$this"}},
              "in": {"$mergeObjects": ["$$value", {"$arrayToObject": [[["$$k", 1]]]}]}}})",
          R"({}, "in": {"$mergeObjects": ["$$value", {"$arrayToObject": [[[{"$toString": "$$this"}, 1]]]}, "$absent"]})",
          R"([0], "in": {"$concatArrays": ["$$value", [{"$add": [{"$last": "$$value"}, "$$this"]}]]})",
          R"([], "in": {"$cond": [{"$in": ["$$this", "$$value"]}, "$$value", {"$concatArrays": ["$$value", ["$$this"]]}]})",
          R"({"l": []}, "in": {"l": {"$concatArrays": ["$$value.l", ["$$this"]]}, "n": {"$size": "$$value.l"}})",
      }) {
    ExpectLinear(StrCat(R"({"$reduce": {"input": "$a", "initialValue": )", rest, "}}"));
  }
}

Collation IgnoringCase() {
  return *Collation::Parse(Val(R"({"locale": "en", "strength": 2})"));
}

// As $expr does it: with an evaluation for each document.
std::string OutcomeOf(const Expression& expression, const std::string& doc, Collation collation, int64_t* work) {
  Evaluation evaluation(kNow, 0, collation);
  evaluation.Begin(doc);
  const auto value = expression.Evaluate(&evaluation);
  *work = evaluation.work();
  if (!value.ok()) return ErrorOf(value);
  return *value ? ToRelaxedJson(**value) : "missing";
}

TEST(ExpressionCostTest, ConstantsArePreparedOnceForEachCollation) {
  ArrayBuilder names;
  for (int i = 0; i < 500; ++i) names.Add(StrCat("n", i));
  const std::string list = ToRelaxedJson(Value::Array(names.Finish())), doc = Doc(R"({"x": "N499", "i": 499})");
  struct Row {
    const char* spec;
    const char* by_bytes;
    const char* ignoring_case;
  };
  for (const Row& row : std::initializer_list<Row>{
           {R"({"$in": ["$x", LIST]})", "false", "true"},
           {R"({"$indexOfArray": [LIST, "$x"]})", "-1", "499"},
           {R"({"$setIsSubset": [["$x"], LIST]})", "false", "true"},
           {R"({"$setEquals": [LIST, ["$x"]]})", "false", "false"},
           {R"({"$setIntersection": [LIST, ["$x"]]})", "[]", R"(["n499"])"},
           {R"({"$setDifference": [["$x"], LIST]})", R"(["N499"])", "[]"},
           {R"({"$arrayElemAt": [{"$arrayElemAt": [[LIST], {"$mod": ["$i", 1]}]}, "$i"]})", R"("n499")", R"("n499")"},
           {R"({"$let": {"vars": {"l": LIST}, "in": {"$in": ["$x", "$$l"]}}})", "false", "true"},
           {R"({"$in": ["$x", {"$map": {"input": LIST, "in": {"$toUpper": "$$this"}}}]})", "true", "true"},
           {R"({"$add": ["$i", {"$size": {"$setUnion": [LIST, ["N1"]]}}]})", "1000", "999"},
       }) {
    const Expression expression = *Expression::Parse(Val(absl::StrReplaceAll(row.spec, {{"LIST", list}})));
    for (const Collation collation : {Collation(), IgnoringCase()}) {
      const std::string expected = ToRelaxedJson(Val(collation.is_simple() ? row.by_bytes : row.ignoring_case));
      int64_t work = 0;
      for (int i = 0; i < 6; ++i) EXPECT_EQ(OutcomeOf(expression, doc, collation, &work), expected) << row.spec;
      EXPECT_LT(work, 10) << row.spec;
    }
  }
}

TEST(ExpressionCostTest, ThreadsShareTheConstants) {
  const Expression expression = *Expression::Parse(
      Val(R"({"$indexOfArray": [{"$map": {"input": {"$range": [0, 300]}, "in": {"$toString": "$$this"}}}, "$x"]})"));
  std::vector<std::jthread> threads;
  for (const Collation collation : {Collation(), IgnoringCase(), Collation(), IgnoringCase()}) {
    threads.emplace_back([&expression, collation] {
      int64_t work = 0;
      for (int i = 0; i < 300; ++i)
        EXPECT_EQ(OutcomeOf(expression, Builder().Append("x", StrCat(i)).Finish(), collation, &work), StrCat(i));
    });
  }
}

// Rounds of $reduce over long arrays with repeated values, which are equal in several types and spellings.
class RandomRounds {
 public:
  explicit RandomRounds(uint64_t seed) : random_(seed) {}

  Value Elements(int64_t count) {
    ArrayBuilder elements;
    for (int64_t i = 0; i < count; ++i) {
      const int64_t n = random_.Between(-20, 60);
      const Value choices[] = {
          Value::Int32(static_cast<int32_t>(n)),     Value::Int64(n),
          Value::Double(static_cast<double>(n) / 2), Value::String(StrCat("text number ", n)),
          Value::String(StrCat("TEXT number ", n)),  Value::Document(Builder().Append("k", n).Finish())};
      elements.Add(choices[random_.Below(std::size(choices))]);
    }
    return Value::Array(elements.Finish());
  }

  std::string Round() {
    return Expand(Pick({
        R"({"$concatArrays": ["$$value", PIECE]})",
        R"({"$concatArrays": [PIECE, ["$$this"], "$$value", PIECE]})",
        R"({"$setUnion": ["$$value", PIECE]})",
        R"({"$setUnion": [PIECE, "$$value"]})",
        R"({"$cond": [TEST, ROUND, ROUND]})",
        R"({"$cond": [TEST, "$$value", ROUND]})",
        R"({"$let": {"vars": {"x": PIECE}, "in": {"$concatArrays": ["$$value", "$$x"]}}})",
        R"({"$cond": [{"$eq": ["$$this", 7]}, {"$cond": [TEST, "$b", null]}, ROUND]})",
        R"({"$let": {"vars": {"longer": {"$concatArrays": ["$$value", ["$$this"]]}},
            "in": {"$concatArrays": ["$$longer", PIECE, PIECE]}}})",
        R"({"$getField": {"field": "l", "input": {"l": "$$value", "m": {"$concatArrays": ["$$value", [1]]}}}})",
    }));
  }

 private:
  std::string Pick(std::initializer_list<const char*> texts) { return texts.begin()[random_.Below(texts.size())]; }

  std::string Part(std::string_view kind) {
    if (kind == "ROUND") return Round();
    if (kind == "INDEX") return StrCat(random_.Between(-100, 100));
    if (kind == "ARRAY") {
      if (random_.OneIn(5)) return StrCat(R"({"$literal": )", ToCanonicalJson(Elements(20)), "}");
      return Pick(
          {R"("$a")", R"("$b")", R"({"$ifNull": ["$$value", []]})", R"({"$concatArrays": ["$b", ["$$this"]]})"});
    }
    if (kind == "TEST") {
      return Expand(Pick(
          {R"({"$in": ["$$this", ARRAY]})", R"({"$isNumber": "$$this"})", R"({"$setIsSubset": [["$$this"], ARRAY]})"}));
    }
    return Expand(
        Pick({R"(["$$this"])", R"([{"$size": ARRAY}])", R"([{"$arrayElemAt": [ARRAY, INDEX]}])",
              R"([{"$indexOfArray": [ARRAY, "$$this", {"$abs": INDEX}, 70]}])", R"({"$slice": [ARRAY, INDEX, 2]})",
              R"({"$setIntersection": [ARRAY, ["$$this", 3]]})", R"({"$setDifference": [["$$this"], ARRAY]})"}));
  }

  std::string Expand(std::string text) {
    for (const std::string_view kind : {"ROUND", "PIECE", "TEST", "ARRAY", "INDEX"}) {
      for (size_t at = 0; (at = text.find(kind, at)) != text.npos;) text.replace(at, kind.size(), Part(kind));
    }
    return text;
  }

  Random random_;
};

// Each round in a new evaluation without a loop, so nothing is known from before.
Value RoundByRound(const std::string& round, const std::string& doc, Collation collation) {
  Value value = Value::Array(ArrayBuilder().Finish());
  const expression::NodePtr plain = *expression::NodeParser(/*fold=*/false, {"this", "value"}).Parse(Val(round));
  for (const Field& element : Fields(FindDirect(doc, "a")->AsDocument())) {
    Evaluation evaluation(kNow, 0, collation);
    evaluation.Begin(doc);
    evaluation.variable(0) = element.value;
    evaluation.variable(1) = value.view();
    value = Value((*plain)(&evaluation).value().value());
  }
  return value;
}

TEST(ExpressionCostTest, ALoopGivesWhatItsRoundsGiveOneByOne) {
  int long_results = 0;
  for (uint64_t seed = 1; seed <= 150; ++seed) {
    RandomRounds draw(seed);
    const std::string doc = Builder().Append("a", draw.Elements(70)).Append("b", draw.Elements(45)).Finish();
    const std::string round = draw.Round();
    const Collation collation = seed % 4 == 0 ? IgnoringCase() : Collation();
    const Expression reduce =
        *Expression::Parse(Val(StrCat(R"({"$reduce": {"input": "$a", "initialValue": [], "in": )", round, "}}")));
    Evaluation evaluation(kNow, 0, collation);
    evaluation.Begin(doc);
    const ValueView value = reduce.Evaluate(&evaluation).value().value();
    ASSERT_EQ(ErrorOf(ValidateStructure(Builder().Append("x", value).Finish())), "OK") << "seed " << seed;
    ASSERT_EQ(ToCanonicalJson(value), ToCanonicalJson(RoundByRound(round, doc, collation)))
        << "seed " << seed << ": " << round;
    long_results += value.bytes().size() >= ExpressionMemory::kLongBytes ? 1 : 0;
  }
  EXPECT_GT(long_results, 75);
}

TEST(ExpressionCostTest, GatheredPiecesKeepTheirOrderAndTheirErrors) {
  const auto reduce = [](std::string_view first, std::string_view round) {
    return Outcome(R"({"a": ["x", "y", 5], "o": [{"p": 1, "q": 1}, null, {"r": 2, "p": 2}], "t": ["x", "y", "z"]})",
                   StrCat(R"({"$reduce": {)", first, R"(, "in": )", round, "}}"));
  };
  const auto json = [](std::string_view text) { return ToCanonicalJson(Val(text)); };
  EXPECT_EQ(
      reduce(R"("input": "$t", "initialValue": "-")", R"({"$concat": ["<", "$$this", "$$value", "$$this", ">"]})"),
      json(R"("<z<y<x-x>y>z>")"));
  EXPECT_EQ(reduce(R"("input": "$a", "initialValue": "")", R"({"$concat": ["$$value", "$$this"]})"),
            "expression operator $concat needs strings, not a value of type int");
  EXPECT_EQ(reduce(R"("input": "$a", "initialValue": null)", R"({"$concat": ["$$value", "$$this"]})"), "null");
  EXPECT_EQ(reduce(R"("input": "$o", "initialValue": {})", R"({"$mergeObjects": ["$$value", "$$this"]})"),
            json(R"({"p": 2, "q": 1, "r": 2})"));
  EXPECT_EQ(reduce(R"("input": "$o", "initialValue": {})", R"({"$mergeObjects": ["$$this", "$$value"]})"),
            json(R"({"r": 2, "p": 1, "q": 1})"));
  // So many pieces are joined several times on the way.
  EXPECT_EQ(
      Outcome(R"({"n": 20000})", R"({"$eq": [{"$range": [19999, -1, -1]}, {"$reduce": {"input": {"$range": [0, "$n"]},
              "initialValue": [], "in": {"$concatArrays": [["$$this"], "$$value"]}}}]})"),
      "true");
}

TEST(ExpressionCostTest, AFinderGivesWhatFindDirectGives) {
  Random random(1);
  FieldFinder finder;
  // Some names are there twice, and some differ only where the tag does not look.
  const auto name = [&random] {
    return random.OneIn(2) ? StrCat("head", random.Below(99), "tail") : std::string(random.Below(6), 'x');
  };
  for (int round = 0; round < 100; ++round) {
    Builder fields;
    for (int64_t i = random.Between(0, 300); i > 0; --i) fields.Append(name(), i);
    const std::string object = fields.Finish();
    finder.Clear();
    for (int i = 0; i < 30; ++i) {
      const std::string wanted = name();
      ASSERT_EQ(finder.Find(object, wanted).value_or(ValueView()).bytes().data(),
                FindDirect(object, wanted).value_or(ValueView()).bytes().data());
    }
  }
}

TEST(ExpressionCostTest, ShortcutsForTextsAndDatesAgreeWithTheLongWay) {
  Random random(1);
  for (int round = 0; round < 2000; ++round) {
    std::string text;
    std::vector<size_t> starts;
    for (uint64_t i = random.Below(30); i > 0; --i) {
      starts.push_back(text.size());
      text += random.OneIn(2) ? "a" : random.OneIn(2) ? "ö" : "日";
    }
    const size_t n = random.Below(32);
    ASSERT_EQ(expression::CountCodePoints(text), starts.size());
    ASSERT_EQ(expression::ByteOfCodePoint(text, n), n < starts.size() ? starts[n] : text.size());
    const int64_t ms = random.Between(-2'000'000'000'000'000, 2'000'000'000'000'000) >> random.Below(20);
    ASSERT_EQ(expression::ToLocal(ms, {.offset = 19'800}).second,
              absl::ToCivilSecond(absl::FromUnixMillis(ms), absl::FixedTimeZone(19'800)));
  }
}

}  // namespace
}  // namespace terrane::document::expression_cost_test
