// $expr in filters.
#include <gtest/gtest.h>

#include "document/filter.h"
#include "documents.h"

namespace terrane::document::filter_expression_test {
namespace {

constexpr int64_t kNow = 1700000000123;

struct Case {
  const char* doc;
  const char* filter;
  const char* expected;  // "yes", "no" or the error
};

void Check(std::initializer_list<Case> cases) {
  for (const Case& c : cases) {
    const absl::StatusOr<Filter> filter = Filter::Parse(Doc(c.filter), kNow);
    std::string outcome = ErrorOf(filter);
    if (filter.ok()) {
      const std::string doc = Doc(c.doc);
      const absl::StatusOr<bool> matches = filter->Check(doc);
      outcome = matches.ok() ? (*matches ? "yes" : "no") : ErrorOf(matches);
      EXPECT_EQ(filter->Matches(doc), outcome == "yes") << c.doc << " with " << c.filter;
    }
    EXPECT_EQ(outcome, c.expected) << c.doc << " with " << c.filter;
  }
}

TEST(FilterExpressionTest, ComparesFieldsOfTheDocument) {
  Check({
      {R"({"a": 5, "b": 3})", R"({"$expr": {"$gt": ["$a", "$b"]}})", "yes"},
      {R"({"a": 2, "b": 3})", R"({"$expr": {"$gt": ["$a", "$b"]}})", "no"},
      {R"({"a": 5, "b": 3})", R"({"a": 5, "$expr": {"$gt": ["$a", "$b"]}})", "yes"},
      {R"({"a": 5, "b": 3})", R"({"$or": [{"a": 1}, {"$expr": {"$eq": ["$a", 5]}}]})", "yes"},
      {R"({"a": 5, "b": 3})", R"({"$and": [{"a": 1}, {"$expr": {"$eq": ["$a", 5]}}]})", "no"},
      {R"({"a": 5, "b": 3})", R"({"$nor": [{"a": 1}, {"$expr": {"$eq": ["$a", 5]}}]})", "no"},
      {R"({"a": {"$date": "2020-01-01T00:00:00Z"}})", R"({"$expr": {"$lt": ["$a", "$$NOW"]}})", "yes"},
      {R"({"a": 1})", R"({"$expr": {"$lt": [{"$rand": {}}, 2]}})", "yes"},
  });
}

TEST(FilterExpressionTest, AnErrorIsNoMatchWhateverStandsAroundIt) {
  constexpr const char* kError = "expression operator $divide cannot divide by 0";
  Check({
      {R"({"a": 0})", R"({"$expr": {"$divide": [1, "$a"]}})", kError},
      {R"({"a": 0})", R"({"$nor": [{"$expr": {"$divide": [1, "$a"]}}]})", kError},
      {R"({"a": 0})", R"({"$or": [{"$expr": {"$divide": [1, "$a"]}}, {"a": {"$lt": 1}}]})", kError},
      // Equality is looked up first.
      {R"({"a": 0})", R"({"$or": [{"$expr": {"$divide": [1, "$a"]}}, {"a": 0}]})", "yes"},
  });
}

TEST(FilterExpressionTest, SelectsFailsOnlyIfTheFilterAsksForIt) {
  const auto selects = [](const char* filter) { return Filter::Parse(Doc(filter))->Selects(Doc(R"({"a": 0})")); };
  EXPECT_FALSE(selects(R"({"$expr": {"$divide": [1, "$a"]}})").value());
  EXPECT_FALSE(selects(R"({"$expr": {"$divide": [1, "$a"]}, "$exprErrors": "fail"})").ok());
  EXPECT_FALSE(selects(R"({"$expr": {"$divide": [1, "$a"]}, "a": {"$ne": 0}, "$exprErrors": "fail"})").value());
}

TEST(FilterExpressionTest, SampleRateSelectsItsShareOfDocuments) {
  const auto selected = [](const char* spec) {
    const Filter filter = Filter::Parse(Doc(spec), kNow).value();
    int count = 0;
    for (int id = 0; id < 4000; ++id) count += filter.Matches(Doc(StrCat(R"({"_id": )", id, "}"))) ? 1 : 0;
    return count;
  };
  EXPECT_EQ(selected(R"({"$sampleRate": 0})"), 0);
  EXPECT_NEAR(selected(R"({"$sampleRate": 0.25})"), 1000, 120);
  EXPECT_EQ(selected(R"({"$sampleRate": 1})"), 4000);
  constexpr const char* kOutOfRange = "filter operator $sampleRate needs a number from 0 to 1";
  Check({
      {"{}", R"({"$sampleRate": 1.5})", kOutOfRange},
      {"{}", R"({"$sampleRate": {"$numberDouble": "NaN"}})", kOutOfRange},
      {"{}", R"({"$sampleRate": "$a"})", kOutOfRange},
      {"{}", R"({"a": {"$elemMatch": {"b": 1, "$sampleRate": 1}}})", "filter operator $sampleRate is not allowed here"},
  });
}

TEST(FilterExpressionTest, RefusesByName) {
  Check({
      {"{}", R"({"$expr": {"$foo": 1}})", "filter operator $expr: expression operator $foo is not supported"},
      {"{}", R"({"a": {"$elemMatch": {"$expr": true}}})", "filter operator $expr is not supported (field 'a')"},
      {"{}", R"({"a": {"$elemMatch": {"b": 1, "$expr": true}}})",
       "filter operator $expr is for whole documents, not for elements of arrays"},
  });
  EXPECT_EQ(ErrorOf(Filter::Parse(Doc(R"({"$expr": {"$lt": ["$a", "$$NOW"]}})"))),
            "filter operator $expr does not support $$NOW and $rand here");
}

std::string Conditions(std::string_view filter) {
  std::string out;
  const Filter parsed = *Filter::Parse(Doc(filter));
  for (const FieldCondition& condition : parsed.conditions()) {
    EXPECT_EQ(condition.op, FieldCondition::Op::kEqual);
    out += condition.path + "=" + ToRelaxedJson(condition.values[0]) + " ";
  }
  return out;
}

TEST(FilterExpressionTest, EqualityNamesAValueForShardsAndIndexes) {
  EXPECT_EQ(Conditions(R"({"$expr": {"$eq": ["$_id", 5]}})"), "_id=5 ");
  EXPECT_EQ(Conditions(R"({"$expr": {"$and": [{"$eq": [{"$add": [1, 2]}, "$a.b"]}, {"$eq": ["$c", null]}]}})"),
            "a.b=3 c=null ");
  // $gt also holds for values of other types, and a path through an array gives an array.
  EXPECT_EQ(Conditions(R"({"$expr": {"$gt": ["$a", 5]}})"), "");
  EXPECT_EQ(Conditions(R"({"$expr": {"$eq": ["$a.b", [1, 2]]}})"), "");
  EXPECT_EQ(Conditions(R"({"$expr": {"$eq": ["$a", "$b"]}})"), "");
  EXPECT_EQ(Conditions(R"({"$expr": {"$or": [{"$eq": ["$a", 5]}]}})"), "");
  EXPECT_EQ(Conditions(R"({"$nor": [{"$expr": {"$eq": ["$a", 5]}}]})"), "");
}

// A condition is necessary: a document that matches the expression also matches {path: value}.
TEST(FilterExpressionTest, WhatAnExpressionProvesHolds) {
  const char* values[] = {"null",
                          "5",
                          "5.0",
                          R"("x")",
                          "[]",
                          "[5]",
                          R"([{"b": 5}])",
                          R"({"b": 5})",
                          R"({"b": [5]})",
                          R"({"b": null})",
                          R"({"b": {"b": 5}})"};
  int matches = 0;
  for (const char* path : {"a", "a.b"}) {
    for (const char* constant : values) {
      const std::string spec =
          std::string(R"({"$expr": {"$eq": ["$)") + path + R"(", {"$literal": )" + constant + "}]}}";
      const Filter expression = *Filter::Parse(Doc(spec));
      for (const char* value : values) {
        const std::string doc = Doc(std::string(R"({"a": )") + value + "}");
        if (!expression.Matches(doc)) continue;
        ++matches;
        for (const FieldCondition& condition : expression.conditions()) {
          const std::string plain = R"({")" + condition.path + R"(": )" + ToCanonicalJson(condition.values[0]) + "}";
          EXPECT_TRUE(Filter::Parse(Doc(plain))->Matches(doc)) << spec << " and " << plain << " for a: " << value;
        }
      }
    }
  }
  EXPECT_GT(matches, 15);
}

}  // namespace
}  // namespace terrane::document::filter_expression_test
