// Stages that make one document from one. A case is a line: the document, the stage, the result or the error.
#include "document/projection/transform.h"

#include <gtest/gtest.h>

#include "documents.h"

namespace terrane::document::transform_test {
namespace {

struct TransformCase {
  const char* doc;
  const char* stage;
  const char* expected;
};

std::string Outcome(std::string_view doc, std::string_view stage) {
  const std::string spec = Doc(stage);
  const Field field = *Fields(spec).begin();
  const absl::StatusOr<Transform> transform = Transform::Parse(field.name, field.value);
  if (!transform.ok()) return ErrorOf(transform);
  Evaluation evaluation(0);
  const absl::StatusOr<std::string> result = transform->Apply(Doc(doc), &evaluation);
  return result.ok() ? ToCanonicalJson(*result) : ErrorOf(result);
}

void Check(std::initializer_list<TransformCase> cases) {
  for (const TransformCase& c : cases) {
    const std::string expected = c.expected[0] == '{' ? ToCanonicalJson(Doc(c.expected)) : c.expected;
    EXPECT_EQ(Outcome(c.doc, c.stage), expected) << c.doc << " with " << c.stage;
  }
}

TEST(TransformTest, SetsEmptyObjectsAndNothing) {
  Check({
      {R"({"a": {"b": 1}})", R"({"$set": {"a": {}, "c": {"d": {}}}})", R"({"a": {}, "c": {"d": {}}})"},
      {R"({"a": 1})", R"({"$set": {}})", R"({"a": 1})"},
  });
}

TEST(TransformTest, ProjectKeepsLeavesOutAndComputes) {
  Check({
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"$project": {"b": 1}})", R"({"_id": 1, "b": 3})"},
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"$project": {"a": 0}})", R"({"_id": 1, "b": 3})"},
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"$project": {"_id": 0, "sum": {"$add": ["$a", "$b"]}, "b": 1}})",
       R"({"b": 3, "sum": 5})"},
      {R"({"_id": 1, "a": 2, "b": 3})", R"({"$project": {"a": "$b", "b": 1}})", R"({"_id": 1, "b": 3, "a": 3})"},
      {R"({"_id": 1, "a": 2})", R"({"$project": {"_id": "$a"}})", R"({"_id": 2})"},
      {R"({"_id": 1, "a": {"b": 1, "c": 2}})", R"({"$project": {"a": {"c": 1, "d": "$_id"}}})",
       R"({"_id": 1, "a": {"c": 2, "d": 1}})"},
      {R"({"_id": 1, "a": [5, {"b": 1, "c": 2}, [{"b": 3}]]})", R"({"$project": {"a.b": 1}})",
       R"({"_id": 1, "a": [{"b": 1}, [{"b": 3}]]})"},
      {R"({"_id": 1, "a": [5, {"b": 1}]})", R"({"$project": {"a.x": "$_id"}})",
       R"({"_id": 1, "a": [{"x": 1}, {"x": 1}]})"},
      {R"({"_id": 1, "a": 5, "b": 2})", R"({"$project": {"b": 1, "a.x": "$_id"}})",
       R"({"_id": 1, "a": {"x": 1}, "b": 2})"},
      {R"({"_id": 1})", R"({"$project": {"a": "$nothing", "b": ["$nothing"], "c": "text"}})",
       R"({"_id": 1, "b": [null], "c": "text"})"},
      {"{}", R"({"$project": {"a": 1, "b": 0}})",
       "stage $project of field 'b': fields to keep and to leave out cannot be mixed"},
      {"{}", R"({"$project": {"a": 0, "b": "$c"}})",
       "stage $project of field 'b': fields to keep and to leave out cannot be mixed"},
      {"{}", R"({"$project": {"a": 1, "a.b": "$c"}})", "stage $project path 'a.b' lies in another one"},
      {"{}", R"({"$project": {}})", "stage $project needs an object with at least one field"},
      {"{}", R"({"$project": {"a": {"$foo": 1}}})",
       "stage $project of field 'a': expression operator $foo is not supported"},
  });
}

TEST(TransformTest, AddFieldsKeepsPlaces) {
  Check({
      {R"({"a": 1, "b": 2})", R"({"$addFields": {"c": 3, "a": {"$add": ["$a", "$b"]}}})",
       R"({"a": 3, "b": 2, "c": 3})"},
      {R"({"a": {"x": 1}})", R"({"$set": {"a.y": "$a.x", "b.c.d": 0}})",
       R"({"a": {"x": 1, "y": 1}, "b": {"c": {"d": 0}}})"},
      {R"({"a": {"x": 1}})", R"({"$set": {"a": {"y": 2}}})", R"({"a": {"x": 1, "y": 2}})"},
      {R"({"a": [{"x": 1}, 2]})", R"({"$set": {"a.y": true}})", R"({"a": [{"x": 1, "y": true}, {"y": true}]})"},
      {R"({"a": 1, "b": 2})", R"({"$set": {"a": "$$REMOVE", "c": "$nothing"}})", R"({"b": 2})"},
      // All expressions see the old document.
      {R"({"a": 1, "b": 2})", R"({"$set": {"a": "$b", "b": "$a"}})", R"({"a": 2, "b": 1})"},
      {R"({"a": 0})", R"({"$set": {"b": {"$divide": [1, "$a"]}}})",
       "stage $set: expression operator $divide cannot divide by 0"},
  });
}

TEST(TransformTest, UnsetLeavesOut) {
  Check({
      {R"({"_id": 1, "a": 1, "b": {"c": 1, "d": 2}})", R"({"$unset": ["a", "b.c"]})", R"({"_id": 1, "b": {"d": 2}})"},
      {R"({"_id": 1, "a": 1})", R"({"$unset": "_id"})", R"({"a": 1})"},
      {"{}", R"({"$unset": 1})", "stage $unset needs the name of a field, or an array of names"},
      {"{}", R"({"$unset": ["a", "a.b"]})", "stage $unset path 'a.b' lies in another one"},
  });
}

TEST(TransformTest, ReplaceRootNeedsAnObject) {
  Check({
      {R"({"a": {"b": 1}})", R"({"$replaceRoot": {"newRoot": "$a"}})", R"({"b": 1})"},
      {R"({"a": {"b": 1}})", R"({"$replaceWith": {"$mergeObjects": [{"c": 0}, "$a"]}})", R"({"c": 0, "b": 1})"},
      {R"({"a": 5})", R"({"$replaceWith": "$a"})",
       "stage $replaceWith needs an object as the new document, but the expression gives int"},
      {"{}", R"({"$replaceRoot": {"newRoot": "$a"}})",
       "stage $replaceRoot needs an object as the new document, but the expression gives nothing"},
      {"{}", R"({"$replaceRoot": "$a"})", "stage $replaceRoot needs an object with the single field 'newRoot'"},
      {"{}", R"({"$replaceRoot": {"newRoot": "$a", "x": 1}})",
       "stage $replaceRoot needs an object with the single field 'newRoot'"},
  });
  EXPECT_TRUE(Transform::Knows("$set"));
  EXPECT_FALSE(Transform::Knows("$match"));
}

TEST(TransformTest, DocumentsHaveALimit) {
  Check({
      {"{}", R"({"$set": {"a": {"$range": [0, 2000000]}}})",
       "stage $set: field 'a' would make the document larger than 16 MiB"},
      {R"({"a": {"b": 1}})",
       R"({"$set": {"a.b": {"$reduce": {"input": {"$range": [0, 179]}, "initialValue": 1, "in": ["$$value"]}}}})",
       "stage $set: computed fields would make a document with more than 180 levels"},
  });
}

TEST(TransformTest, NeedsOnlyTheFieldsThatItReadsOrPassesOn) {
  const auto needs = [](std::string_view stage, const FieldSet& later) {
    const std::string spec = Doc(stage);
    const FieldSet fields = Transform::Parse(Fields(spec).begin()->name, Fields(spec).begin()->value)->Needs(later);
    return fields.is_all() ? std::vector<std::string>{"all"} : fields.names();
  };
  using Names = std::vector<std::string>;
  const FieldSet all = FieldSet::All(), x = FieldSet().AddPath("x");
  EXPECT_EQ(needs(R"({"$project": {"a.b": 1, "x": {"$add": ["$c.d", 1]}}})", all), (Names{"_id", "a", "c"}));
  EXPECT_EQ(needs(R"({"$project": {"a.b": 1, "x": {"$add": ["$c.d", 1]}}})", x), Names{"c"});
  EXPECT_EQ(needs(R"({"$project": {"a": 0}})", all), Names{"all"});
  EXPECT_EQ(needs(R"({"$set": {"a": "$b"}})", x), (Names{"b", "x"}));
  EXPECT_EQ(needs(R"({"$set": {"a": "$$ROOT"}})", x), Names{"all"});
  EXPECT_EQ(needs(R"({"$replaceWith": {"x": "$a"}})", all), Names{"a"});
}

TEST(TransformTest, TakesTheFieldsOfReferences) {
  constexpr const char* kLinked = R"({"a": {"$ref": "c", "$id": 3}})";
  Check({
      {kLinked, R"({"$project": {"a": {"$id": 1}}})", R"({"a": {"$id": 3}})"},
      {kLinked, R"({"$set": {"a.$db": "d"}})", R"({"a": {"$ref": "c", "$id": 3, "$db": "d"}})"},
      {R"({"x": 1, "$id": 3})", R"({"$unset": "$id"})", R"({"x": 1})"},
      {kLinked, R"({"$unset": "a.$other"})", "stage $unset: '$other' in 'a.$other' is not supported"},
  });
}

}  // namespace
}  // namespace terrane::document::transform_test
