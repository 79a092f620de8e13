// What projections keep and compute. A case is a line: the document, the projection, what is left or the refusal.
#include "document/projection.h"

#include <gtest/gtest.h>

#include <optional>

#include "document/expression/expression.h"
#include "document/filter.h"
#include "documents.h"

namespace terrane::document::projection_test {
namespace {

struct Case {
  const char* doc;
  const char* projection;
  const char* expected;
};

// Stands for a filter that has matched an element.
struct Matched {
  std::optional<size_t> index;
  std::optional<size_t> MatchedIndex(std::string_view /*doc*/) const { return index; }
};

std::string Outcome(const char* doc, const char* spec, std::optional<size_t> matched_index = {}) {
  const absl::StatusOr<Projection> projection = Projection::Parse(Doc(spec));
  if (!projection.ok()) return ErrorOf(projection);
  Evaluation evaluation(0);
  const absl::StatusOr<std::string> result = projection->Apply(Doc(doc), Matched{matched_index}, &evaluation);
  return result.ok() ? ToCanonicalJson(*result) : ErrorOf(result);
}

void Check(std::initializer_list<Case> cases) {
  for (const Case& c : cases) {
    std::string expected = c.expected[0] == '{' ? ToCanonicalJson(Doc(c.expected)) : c.expected;
    EXPECT_EQ(Outcome(c.doc, c.projection), expected) << c.doc << " with " << c.projection;
  }
}

TEST(ProjectionTest, InclusionKeepsTheIdUnlessItSaysOtherwise) {
  Check({
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"a": 1})", R"({"_id": 1, "a": 2})"},
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"a": true, "_id": 0})", R"({"a": 2})"},
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"_id": 1})", R"({"_id": 1})"},
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"b": 1, "a": 1, "_id": 1})", R"({"_id": 1, "a": 2, "b": 3})"},
      {R"({"_id": 1, "a": 2})", R"({"x": 1})", R"({"_id": 1})"},
      {R"({"a": {"b": 1, "c": 2}, "d": 3})", R"({"a.b": 1})", R"({"a": {"b": 1}})"},
      {R"({"a": {"b": 1, "c": 2, "d": 3}})", R"({"a.b": 1, "a.d": 1})", R"({"a": {"b": 1, "d": 3}})"},
      {R"({"a": {"x": 1}})", R"({"a.b": 1})", R"({"a": {}})"},
      {R"({"a": 5})", R"({"a.b": 1})", R"({})"},
      {R"({"a": [{"b": 1, "c": 2}, 5, [{"b": 3, "c": 4}, 6]]})", R"({"a.b": 1})", R"({"a": [{"b": 1}, [{"b": 3}]]})"},
      {R"({"a": [1, 2]})", R"({"a": 1})", R"({"a": [1, 2]})"},
  });
}

TEST(ProjectionTest, ExclusionLeavesOut) {
  Check({
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"a": 0})", R"({"_id": 1, "b": 3})"},
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"_id": 0})", R"({"a": 2, "b": 3})"},
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"a": false, "_id": 0})", R"({"b": 3})"},
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"a": 0.0, "_id": 1})", R"({"_id": 1, "b": 3})"},
      {R"({"a": {"b": 1, "c": 2}, "d": 3})", R"({"a.b": 0})", R"({"a": {"c": 2}, "d": 3})"},
      {R"({"a": 5})", R"({"a.b": 0})", R"({"a": 5})"},
      {R"({"a": [{"b": 1, "c": 2}, 5, [{"b": 3}]]})", R"({"a.b": 0})", R"({"a": [{"c": 2}, 5, [{}]]})"},
  });
}

TEST(ProjectionTest, SliceCutsArrays) {
  Check({
      {R"({"_id": 1, "a": [1, 2, 3], "b": 2})", R"({"a": {"$slice": 2}})", R"({"_id": 1, "a": [1, 2], "b": 2})"},
      {R"({"_id": 1, "a": [1, 2, 3], "b": 2})", R"({"a": {"$slice": -2}, "b": 0})", R"({"_id": 1, "a": [2, 3]})"},
      {R"({"_id": 1, "a": [1, 2, 3], "b": 2})", R"({"a": {"$slice": [1, 5]}, "_id": 1})", R"({"_id": 1, "a": [2, 3]})"},
      {R"({"a": [1, 2, 3], "b": 2, "c": 3})", R"({"a": {"$slice": [-2, 1]}, "b": 1})", R"({"a": [2], "b": 2})"},
      {R"({"a": [1, 2, 3]})", R"({"a": {"$slice": [-9, 2]}})", R"({"a": [1, 2]})"},
      {R"({"a": [1, 2, 3]})", R"({"a": {"$slice": [9, 2]}})", R"({"a": []})"},
      {R"({"a": 5})", R"({"a": {"$slice": 0}})", R"({"a": 5})"},
      {R"({"a": [{"b": [1, 2], "c": 3}, 4]})", R"({"a.b": {"$slice": 1}})", R"({"a": [{"b": [1], "c": 3}, 4]})"},
  });
}

TEST(ProjectionTest, ElemMatchKeepsTheFirstElementThatMatches) {
  Check({
      {R"({"_id": 1, "a": [{"x": 1}, {"x": 2, "y": 1}, {"x": 2}], "b": 3})", R"({"a": {"$elemMatch": {"x": 2}}})",
       R"({"_id": 1, "a": [{"x": 2, "y": 1}]})"},
      {R"({"a": [1, 5, 9], "b": 3})", R"({"a": {"$elemMatch": {"$gt": 4}}, "b": 1})", R"({"b": 3, "a": [5]})"},
      {R"({"_id": 1, "a": [1]})", R"({"a": {"$elemMatch": {"$gt": 4}}})", R"({"_id": 1})"},
      {R"({"_id": 1, "a": 5})", R"({"a": {"$elemMatch": {"$gt": 4}}})", R"({"_id": 1})"},
      {R"({"_id": 1, "a": [5], "b": 3})", R"({"a": {"$elemMatch": {"$gt": 4}}, "_id": 0})", R"({"a": [5]})"},
      {R"({"a": [1, 5, 9], "b": 3, "c": 4})", R"({"a": {"$elemMatch": {"$gt": 4}}, "c": 0})", R"({"a": [5], "b": 3})"},
      {R"({"a": [1], "b": 3, "c": 4})", R"({"c": 0, "a": {"$elemMatch": {"$gt": 4}}})", R"({"b": 3})"},
  });
}

TEST(ProjectionTest, ExpressionsComputeFields) {
  Check({
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"sum": {"$add": ["$a", "$b"]}, "b": 1, "t": "$a"})",
       R"({"_id": 1, "b": 3, "sum": 5, "t": 2})"},
      {R"({"_id": 1, "a": 2, "b": {"c": 1, "d": 2}})", R"({"b": {"c": 1}})", R"({"_id": 1, "b": {"c": 1}})"},
      {R"({"_id": 1, "a": [1, 2, 3]})", R"({"a": {"$slice": ["$a", 1, 1]}})", R"({"_id": 1, "a": [2]})"},
      {R"({"_id": 1, "a": 2})", R"({"a": "x"})", R"({"_id": 1, "a": "x"})"},
      {R"({"a": 0})", R"({"x": {"$divide": [1, "$a"]}})", "expression operator $divide cannot divide by 0"},
  });
  EXPECT_TRUE(Projection::Parse(Doc(R"({"age": {"$subtract": ["$$NOW", "$at"]}})"))->depends_on_statement());
  EXPECT_FALSE(Projection::Parse(Doc(R"({"sum": {"$add": ["$a", "$b"]}})"))->depends_on_statement());
}

TEST(ProjectionTest, ThePositionalOperatorKeepsTheElementThatTheFilterMatched) {
  const auto json = [](const char* text) { return ToCanonicalJson(Doc(text)); };
  EXPECT_EQ(Outcome(R"({"_id": 1, "a": [5, 6, 7], "b": 3})", R"({"a.$": 1})", 1), json(R"({"_id": 1, "a": [6]})"));
  EXPECT_EQ(Outcome(R"({"a": [{"b": [1, 2], "c": 0}, {"b": [3, 4]}]})", R"({"a.b.$": 1})", 1),
            json(R"({"a": [{"b": [3, 4]}]})"));
  EXPECT_EQ(Outcome(R"({"a": {"b": [1, 2], "c": 0}})", R"({"a.b.$": 1, "a.c": 1})", 0),
            json(R"({"a": {"b": [1], "c": 0}})"));
  EXPECT_EQ(Outcome(R"({"a": [1]})", R"({"a.$": 1})"),
            "projection: the filter has matched no element for the path with $");
}

TEST(ProjectionTest, ThePositionalOperatorNeedsAConditionOnItsArray) {
  const auto check = [](const char* spec, const char* filter) {
    return ErrorOf(Projection::Parse(Doc(spec))->CheckFilter(*Filter::Parse(Doc(filter))));
  };
  EXPECT_EQ(check(R"({"a.$": 1})", R"({"a": 5})"), "OK");
  EXPECT_EQ(check(R"({"a.$": 1})", R"({"b": 1, "$and": [{"a.b": {"$gt": 5}}]})"), "OK");
  EXPECT_EQ(check(R"({"a.b.$": 1})", R"({"a.b": {"$elemMatch": {"c": 1}}})"), "OK");
  EXPECT_EQ(check(R"({"b": 1})", "{}"), "OK");
  for (const char* filter :
       {"{}", R"({"b": 5})", R"({"ab": 5})", R"({"a": {"$ne": 5}})", R"({"$or": [{"a": 1}, {"b": 1}]})",
        R"({"a": {"$exists": false}})", R"({"$expr": {"$eq": ["$a", 1]}})"}) {
    EXPECT_EQ(check(R"({"b": 1, "a.c.$": 1})", filter),
              "projection of field 'a.c.$': the filter has no condition on 'a' that matches an element")
        << filter;
  }
}

TEST(ProjectionTest, EmptyProjectionKeepsEverything) {
  Check({{R"({"_id": 1, "a": 2})", R"({})", R"({"_id": 1, "a": 2})"}});
  EXPECT_TRUE(Projection().keeps_everything());
  EXPECT_TRUE(Projection::Parse(Doc("{}"))->keeps_everything());
  EXPECT_FALSE(Projection::Parse(Doc(R"({"a": 1})"))->keeps_everything());
}

TEST(ProjectionTest, RefusesByName) {
  Check({
      {"{}", R"({"a": 1, "b": 0})", "projection of field 'b': fields to keep and to leave out cannot be mixed"},
      {"{}", R"({"a": {"$meta": "sortKey"}})",
       "projection of field 'a': $meta is supported with textScore, geoNearDistance and geoNearPoint"},
      {"{}", R"({"a": {"$slice": [1, 0]}})",
       "projection of field 'a': $slice needs a whole number, or a start and a count greater than 0: [5, 2]"},
      {"{}", R"({"a": {"$slice": 1.5}})",
       "projection of field 'a': $slice needs a whole number, or a start and a count greater than 0: [5, 2]"},
      {"{}", R"({"a": {"$slice": 1, "$elemMatch": {"b": 1}}})", "projection of field 'a': $slice must stand alone"},
      {"{}", R"({"a.b": {"$elemMatch": {"c": 1}}})",
       "projection of field 'a.b': $elemMatch needs a field at the top level"},
      {"{}", R"({"a": 0, "c": {"$elemMatch": {"c": 1}}, "b": 1})",
       "projection of field 'b': fields to keep and to leave out cannot be mixed"},
      {"{}", R"({"a": {}})", "projection of field 'a' needs 1 or 0, not a value of type object"},
      {"{}", R"({"a.$.b": 1})", "projection: '$' in 'a.$.b' is not supported"},
      {"{}", R"({"a.$": 1, "b.$": 1})", "projection of field 'b.$': only one path can end with $"},
      {"{}", R"({"a.$": 0})", "projection of field 'a.$' needs 1"},
      {"{}", R"({"a..b": 1})", "projection path 'a..b' has an empty component"},
      {"{}", R"({"a": 1, "a.b": 1})", "projection path 'a.b' lies in another one"},
      {"{}", R"({"a.b": 1, "a": 1})", "projection path 'a' is there twice or holds another one"},
      {"{}", R"({"a": 1, "a": 1})", "projection path 'a' is there twice or holds another one"},
      {"{}", R"({"_id": 1, "_id": 1})", "projection path '_id' is there twice"},
      {"{}", R"({"_id.x": 1, "_id": 1})", "projection paths '_id' and one inside of it collide"},
  });
  EXPECT_EQ(ErrorOf(Projection::Parse("x")), "projection: document: length 0 does not agree with its 1 bytes");
}

}  // namespace
}  // namespace terrane::document::projection_test
