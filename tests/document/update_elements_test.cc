// Updates of elements of arrays: $, $[], $[name], $bit, $pullAll and $sort. A case is a line: the old document, the
// update, the new document or the refusal.
#include <gtest/gtest.h>

#include "document/builder.h"
#include "document/update.h"
#include "documents.h"

namespace terrane::document {
namespace {

struct ElementsCase {
  const char* doc;
  const char* update;
  const char* expected;  // a document, or the message of the refusal
  std::vector<const char*> array_filters = {};
  const char* filter = "{}";
};

std::string ApplyCase(const ElementsCase& c) {
  std::vector<std::string> array_filters;
  array_filters.reserve(c.array_filters.size());
  for (const char* filter : c.array_filters) array_filters.push_back(Doc(filter));
  const absl::StatusOr<Update> update = Update::Parse(Doc(c.update), array_filters);
  if (!update.ok()) return ErrorOf(update);
  const absl::StatusOr<std::string> result = update->ApplyToMatch(*Filter::Parse(Doc(c.filter)), Doc(c.doc));
  return result.ok() ? ToCanonicalJson(*result) : ErrorOf(result);
}

void CheckElements(std::initializer_list<ElementsCase> cases) {
  for (const ElementsCase& c : cases) {
    const std::string expected = c.expected[0] == '{' ? ToCanonicalJson(Doc(c.expected)) : c.expected;
    EXPECT_EQ(ApplyCase(c), expected) << c.doc << " with " << c.update;
  }
}

TEST(UpdateElementsTest, Bit) {
  CheckElements({
      {R"({"a": 12})", R"({"$bit": {"a": {"and": 10}}})", R"({"a": 8})"},
      {R"({"a": 12})", R"({"$bit": {"a": {"or": 3}}})", R"({"a": 15})"},
      {R"({"a": 12})", R"({"$bit": {"a": {"xor": 10}}})", R"({"a": 6})"},
      {R"({"a": 12})", R"({"$bit": {"a": {"and": 4, "or": 3, "xor": 1}}})", R"({"a": 6})"},
      {R"({"a": -1})", R"({"$bit": {"a": {"and": {"$numberLong": "4294967296"}}}})",
       R"({"a": {"$numberLong": "4294967296"}})"},
      {R"({"a": {"$numberLong": "1"}})", R"({"$bit": {"a": {"or": -2}}})", R"({"a": {"$numberLong": "-1"}})"},
      {R"({})", R"({"$bit": {"a": {"or": 5}}})", R"({"a": 5})"},
      {R"({})", R"({"$bit": {"a.b": {"and": {"$numberLong": "5"}}}})", R"({"a": {"b": {"$numberLong": "0"}}})"},
      {R"({"a": [1, 2]})", R"({"$bit": {"a.$[]": {"or": 4}}})", R"({"a": [5, 6]})"},
      {R"({"a": 1.0})", R"({"$bit": {"a": {"or": 5}}})", "cannot $bit field 'a': it is of type double"},
      {R"({"a": null})", R"({"$bit": {"a": {"or": 5}}})", "cannot $bit field 'a': it is of type null"},
      {R"({})", R"({"$bit": {"a": 5}})", "$bit of field 'a' needs an object such as {or: 4}"},
      {R"({})", R"({"$bit": {"a": {}}})", "$bit of field 'a' needs an object such as {or: 4}"},
      {R"({})", R"({"$bit": {"a": {"not": 1}}})", "$bit of field 'a' knows and, or and xor, not 'not'"},
      {R"({})", R"({"$bit": {"a": {"or": 1.0}}})",
       "$bit of field 'a': 'or' needs an int or a long, not a value of type double"},
  });
}

TEST(UpdateElementsTest, PullAll) {
  CheckElements({
      {R"({"a": [1, 5, 1.0, "x", null, 5]})", R"({"$pullAll": {"a": ["x", 1]}})", R"({"a": [5, null, 5]})"},
      {R"({"a": [{"b": 1}, {"b": 1, "c": 2}, [1]]})", R"({"$pullAll": {"a": [{"b": 1.0}, [1]]}})",
       R"({"a": [{"b": 1, "c": 2}]})"},
      {R"({"a": [2.5, "b", 3, true, null, -1, "a"]})", R"({"$pullAll": {"a": [true, "a", 3.0, null, -1, 2.5, "c"]}})",
       R"({"a": ["b"]})"},
      {R"({"a": [1, [1]]})", R"({"$pullAll": {"a": [1]}})", R"({"a": [[1]]})"},
      {R"({"a": [1]})", R"({"$pullAll": {"a": []}})", R"({"a": [1]})"},
      {R"({"b": 1})", R"({"$pullAll": {"a": [1]}})", R"({"b": 1})"},
      {R"({"a": {"b": [1, 2]}})", R"({"$pullAll": {"a.b": [1]}})", R"({"a": {"b": [2]}})"},
      {R"({"a": 1})", R"({"$pullAll": {"a": [1]}})", "cannot $pullAll field 'a': it is of type int"},
      {R"({"a": [1]})", R"({"$pullAll": {"a": 1}})", "$pullAll of field 'a' needs an array"},
  });
}

TEST(UpdateElementsTest, PushSortsBeforeItSlices) {
  CheckElements({
      {R"({"a": [3, 1]})", R"({"$push": {"a": {"$each": [2], "$sort": 1}}})", R"({"a": [1, 2, 3]})"},
      {R"({"a": [3, 1]})", R"({"$push": {"a": {"$each": [2], "$sort": -1.0}}})", R"({"a": [3, 2, 1]})"},
      {R"({"a": [3, 1]})", R"({"$push": {"a": {"$each": [], "$sort": 1}}})", R"({"a": [1, 3]})"},
      {R"({})", R"({"$push": {"a": {"$each": [3, 1, 2], "$sort": 1, "$slice": 2}}})", R"({"a": [1, 2]})"},
      {R"({"a": [3, 1]})", R"({"$push": {"a": {"$slice": -2, "$sort": 1, "$each": [2]}}})", R"({"a": [2, 3]})"},
      {R"({"a": [true, "x", null, [0], {"b": 1}, 2.5, 2]})", R"({"$push": {"a": {"$each": [], "$sort": 1}}})",
       R"({"a": [null, 2, 2.5, "x", {"b": 1}, [0], true]})"},
      // Equal elements keep the order that $position gave them.
      {R"({"a": [{"k": 1, "n": 1}, {"k": 0}]})",
       R"({"$push": {"a": {"$each": [{"k": 1, "n": 2}], "$position": 0, "$sort": {"k": 1}}}})",
       R"({"a": [{"k": 0}, {"k": 1, "n": 2}, {"k": 1, "n": 1}]})"},
      {R"({"a": [{"k": 1, "n": 1}, {"k": 2, "n": 3}, {"k": 2, "n": 4}]})",
       R"({"$push": {"a": {"$each": [], "$sort": {"k": -1, "n": 1}}}})",
       R"({"a": [{"k": 2, "n": 3}, {"k": 2, "n": 4}, {"k": 1, "n": 1}]})"},
      // A missing field counts as null, and an element that is no object has no fields.
      {R"({"a": [{"k": {"x": 2}}, 9, {"k": {"x": 1}}, {"k": 5}]})",
       R"({"$push": {"a": {"$each": [], "$sort": {"k.x": 1}}}})",
       R"({"a": [9, {"k": 5}, {"k": {"x": 1}}, {"k": {"x": 2}}]})"},
      // Arrays in the field compare as a whole, not by their least element.
      {R"({"a": [{"k": [2]}, {"k": [1, 9]}, {"k": 3}]})", R"({"$push": {"a": {"$each": [], "$sort": {"k": 1}}}})",
       R"({"a": [{"k": 3}, {"k": [1, 9]}, {"k": [2]}]})"},
      {R"({"a": [{"k": [2]}, {"k": [1, 9]}]})", R"({"$push": {"a": {"$each": [], "$sort": {"k.0": 1}}}})",
       R"({"a": [{"k": [1, 9]}, {"k": [2]}]})"},
      {R"({})", R"({"$push": {"a": {"$each": [], "$sort": 2}}})",
       "$push of field 'a': $sort needs 1, -1 or an order of fields, such as {count: -1}"},
      {R"({})", R"({"$push": {"a": {"$each": [], "$sort": {}}}})",
       "$push of field 'a': $sort: a sort order needs at least one field"},
      {R"({})", R"({"$push": {"a": {"$each": [], "$sort": {"b": 5}}}})",
       "$push of field 'a': $sort: sort field 'b' must be 1 or -1"},
      {R"({})", R"({"$addToSet": {"a": {"$each": [], "$sort": 1}}})", "$addToSet of field 'a': $sort is not supported"},
      {R"({})", R"({"$push": {"a": {"$each": [1], "$each": [2]}}})", "$push of field 'a': $each is there twice"},
  });
}

TEST(UpdateElementsTest, AllElements) {
  CheckElements({
      {R"({"a": [1, 2]})", R"({"$inc": {"a.$[]": 10}})", R"({"a": [11, 12]})"},
      {R"({"a": []})", R"({"$inc": {"a.$[]": 10}})", R"({"a": []})"},
      {R"({"a": [1, 2]})", R"({"$unset": {"a.$[]": ""}})", R"({"a": [null, null]})"},
      {R"({"a": [{"b": 1}, {"c": 2}]})", R"({"$set": {"a.$[].b": 5}})", R"({"a": [{"b": 5}, {"c": 2, "b": 5}]})"},
      {R"({"a": [{"b": 1, "c": 1}, {"c": 2}]})", R"({"$unset": {"a.$[].b": ""}})", R"({"a": [{"c": 1}, {"c": 2}]})"},
      {R"({"a": {"x": [{"b": [1]}, {"b": [2, 3]}]}})", R"({"$mul": {"a.x.$[].b.$[]": 2}})",
       R"({"a": {"x": [{"b": [2]}, {"b": [4, 6]}]}})"},
      {R"({"a": [[1, 2], [3]]})", R"({"$inc": {"a.$[].$[]": 1}})", R"({"a": [[2, 3], [4]]})"},
      {R"({"a": [[1, 2], []]})", R"({"$inc": {"a.$[].0": 1}})", R"({"a": [[2, 2], [1]]})"},
      {R"({"a": [{"b": [1]}, {}]})", R"({"$push": {"a.$[].b": 7}})", R"({"a": [{"b": [1, 7]}, {"b": [7]}]})"},
      {R"({"a": [{"b": 1, "c": 1}]})", R"({"$inc": {"a.$[].b": 1}, "$set": {"a.$[].c": 5, "d": 1}})",
       R"({"a": [{"b": 2, "c": 5}], "d": 1})"},
      {R"({"a": [1, "x"]})", R"({"$inc": {"a.$[]": 1}})", "cannot $inc field 'a.1': it is of type string"},
      {R"({"a": [{"b": 1}, 5]})", R"({"$set": {"a.$[].b": 1}})",
       "cannot $set field 'a.1.b': 'a.1' is of type int, not an object"},
      {R"({"a": [{"b": 1}, 5]})", R"({"$unset": {"a.$[].b": 1}})", R"({"a": [{}, 5]})"},
      {R"({"a": 5})", R"({"$set": {"a.$[]": 1}})", "cannot $set field 'a.$[]': 'a' is of type int, not an array"},
      {R"({"a": {"b": 1}})", R"({"$set": {"a.$[].b": 1}})",
       "cannot $set field 'a.$[].b': 'a' is of type object, not an array"},
      {R"({"b": 5})", R"({"$set": {"a.$[].c": 1}})", "cannot $set field 'a.$[].c': there is no array 'a'"},
      {R"({"a": [{"b": [1]}, {}]})", R"({"$inc": {"a.$[].b.$[]": 1}})",
       "cannot $inc field 'a.1.b.$[]': there is no array 'a.1.b'"},
  });
}

TEST(UpdateElementsTest, ElementsThatMatchAnArrayFilter) {
  CheckElements({
      {R"({"a": [1, 5, 9]})", R"({"$set": {"a.$[x]": 0}})", R"({"a": [1, 0, 0]})", {R"({"x": {"$gte": 5}})"}},
      {R"({"a": [1, 5, 9]})", R"({"$set": {"a.$[x]": 0}})", R"({"a": [1, 5, 9]})", {R"({"x": {"$gt": 9}})"}},
      {R"({"a": [1, [5], null]})", R"({"$set": {"a.$[x]": 0}})", R"({"a": [1, 0, null]})", {R"({"x": 5})"}},
      {R"({"a": [{"b": 1}, {"b": 2, "c": 3}, 7]})",
       R"({"$set": {"a.$[item1].d": 4}})",
       R"({"a": [{"b": 1}, {"b": 2, "c": 3, "d": 4}, 7]})",
       {R"({"item1.b": {"$gt": 1}, "item1.c": 3})"}},
      {R"({"a": [{"b": 1}, {"b": 2}, {"b": 3}]})",
       R"({"$set": {"a.$[x].b": 0}})",
       R"({"a": [{"b": 0}, {"b": 2}, {"b": 0}]})",
       {R"({"$or": [{"x.b": 1}, {"$and": [{"x.b": 3}]}]})"}},
      {R"({"a": [{"b": 1}, {"b": 2}]})",
       R"({"$unset": {"a.$[x]": 1}})",
       R"({"a": [null, {"b": 2}]})",
       {R"({"x": {"b": 1}})"}},
      // Nested arrays with both kinds.
      {R"({"a": [{"b": [{"c": 1, "n": 0}, {"c": 2, "n": 0}]}, {"b": []}, {"b": [{"c": 2, "n": 0}]}]})",
       R"({"$inc": {"a.$[].b.$[x].n": 1}})",
       R"({"a": [{"b": [{"c": 1, "n": 0}, {"c": 2, "n": 1}]}, {"b": []}, {"b": [{"c": 2, "n": 1}]}]})",
       {R"({"x.c": 2})"}},
      {R"({"a": [{"k": 1, "b": [1, 2]}, {"k": 2, "b": [1, 2]}]})",
       R"({"$inc": {"a.$[x].b.$[y]": 10}})",
       R"({"a": [{"k": 1, "b": [1, 2]}, {"k": 2, "b": [11, 2]}]})",
       {R"({"x.k": 2})", R"({"y": 1})"}},
      // Two filters may meet in one element if they lead to different fields. Each sees the old values.
      {R"({"a": [{"b": 1, "c": 1}, {"b": 1, "c": 2}]})",
       R"({"$set": {"a.$[x].b": 5, "a.$[y].c": 6}})",
       R"({"a": [{"b": 5, "c": 6}, {"b": 5, "c": 2}]})",
       {R"({"x.b": 1})", R"({"y": {"b": 1, "c": 1}})"}},
      {R"({"a": [1, 2]})",
       R"({"$set": {"a.$[x]": 2}, "$inc": {"a.$[y]": 1}})",
       R"({"a": [2, 3]})",
       {R"({"x": 1})", R"({"y": 2})"}},
      {R"({"a": [1, 2]})",
       R"({"$set": {"a.$[x]": 2}, "$inc": {"a.$[y]": 1}})",
       "updating the path 'a.1' would create a conflict at 'a.1'",
       {R"({"x": 2})", R"({"y": {"$gt": 1}})"}},
      {R"({"a": [{"b": {"c": 1}}]})",
       R"({"$set": {"a.$[x].b": 2, "a.$[].b.c": 1}})",
       "updating the path 'a.0.b.c' would create a conflict at 'a.0.b'",
       {R"({"x.b.c": 1})"}},
      {R"({"a": [{"b": {"c": 1}}]})",
       R"({"$set": {"a.$[x].b": 2, "a.$[].b.c": 3}})",
       R"({"a": [{"b": {"c": 3}}]})",
       {R"({"x.b.c": 5})"}},
      {R"({"a": [{"b": [1]}]})",
       R"({"$set": {"a.$[x].b.0": 2, "a.$[].b.$[]": 3}})",
       "updating the path 'a.0.b.$[]' would create a conflict at 'a.0.b'",
       {R"({"x.b": 1})"}},
  });
}

TEST(UpdateElementsTest, TheElementThatMetTheFilter) {
  CheckElements({
      {R"({"a": [1, 5, 5]})", R"({"$set": {"a.$": 0}})", R"({"a": [1, 0, 5]})", {}, R"({"a": 5})"},
      {R"({"a": [{"b": 1}, {"b": 2}]})",
       R"({"$inc": {"a.$.b": 5}})",
       R"({"a": [{"b": 1}, {"b": 7}]})",
       {},
       R"({"a.b": 2})"},
      {R"({"a": [1, 5]})", R"({"$unset": {"a.$": 0}})", R"({"a": [1, null]})", {}, R"({"a": {"$gt": 1}})"},
      {R"({"a": [{"b": 1, "c": 1}, {"b": 1, "c": 2}]})",
       R"({"$set": {"a.$.n": 5}})",
       R"({"a": [{"b": 1, "c": 1}, {"b": 1, "c": 2, "n": 5}]})",
       {},
       R"({"a": {"$elemMatch": {"b": 1, "c": 2}}})"},
      {R"({"a": [{"b": [1, 2]}, {"b": [3, 4]}]})",
       R"({"$inc": {"a.$.b.$[]": 1, "a.$.b.$[x]": 0}})",
       "updating the path 'a.1.b.0' would create a conflict at 'a.1.b.0'",
       {R"({"x": 3})"},
       R"({"a.b": 4})"},
      {R"({"a": [{"b": [1, 2]}, {"b": [3, 4]}]})",
       R"({"$inc": {"a.$.b.$[x]": 10}})",
       R"({"a": [{"b": [1, 2]}, {"b": [3, 14]}]})",
       {R"({"x": 4})"},
       R"({"a.b": 4})"},
      // An index beside $ is a conflict only if it is the same element.
      {R"({"a": [1, 5]})", R"({"$set": {"a.$": 0, "a.0": 7}})", R"({"a": [7, 0]})", {}, R"({"a": 5})"},
      {R"({"a": [1, 5]})",
       R"({"$set": {"a.$": 0, "a.1": 7}})",
       "updating the path 'a.1' would create a conflict at 'a.1'",
       {},
       R"({"a": 5})"},
      {R"({"a": [{"b": 1}, {"b": 2}]})",
       R"({"$set": {"a.$.c": 0, "a.1.b": 7, "a.10": 1, "a.2": 3}})",
       R"({"a": [{"b": 1}, {"b": 7, "c": 0}, 3, null, null, null, null, null, null, null, 1]})",
       {},
       R"({"a.b": 2})"},
      {R"({"a": [1, 5]})",
       R"({"$set": {"a.$": 0}})",
       "cannot $set field 'a.$': the filter has found no element of an array for '$'",
       {},
       R"({"a": {"$ne": 7}})"},
      {R"({"a": [1, 5], "b": 1})",
       R"({"$set": {"b.$": 0}})",
       "cannot $set field 'b.$': 'b' is of type int, not an array",
       {},
       R"({"a": 5})"},
      {R"({"a": [1, 5]})",
       R"({"$set": {"b.$": 0}})",
       "cannot $set field 'b.$': 'b' is of type object, not an array",
       {},
       R"({"a": 5})"},
  });
}

TEST(UpdateElementsTest, RefusesPathsAndFiltersThatDoNotFit) {
  CheckElements({
      {"{}", R"({"$set": {"$[].a": 1}})", "$set: path '$[].a' has no field before '$[]'"},
      {"{}", R"({"$set": {"$": 1}})", "$set: path '$' has no field before '$'"},
      {"{}", R"({"$set": {"a.$.b.$": 1}})",
       "$set: '$' in path 'a.$.b.$' must be the first part that stands for elements"},
      {"{}", R"({"$set": {"a.$[].b.$": 1}})",
       "$set: '$' in path 'a.$[].b.$' must be the first part that stands for elements"},
      {"{}", R"({"$set": {"a.$[x": 1}})", "$set: '$[x' in path 'a.$[x' is not supported"},
      {"{}", R"({"$rename": {"a.$[].b": "c"}})", "$rename: '$[]' in path 'a.$[].b' is not supported"},
      {"{}", R"({"$rename": {"a": "b.$"}})", "$rename: '$' in path 'b.$' is not supported"},
      {"{}", R"({"$set": {"a.$[x]": 1}})", "$set: path 'a.$[x]' needs an array filter with the name 'x'"},
      {"{}",
       R"({"$set": {"a.$[x]": 1}})",
       "$set: path 'a.$[x]' needs an array filter with the name 'x'",
       {R"({"y": 1})"}},
      {"{}", R"({"$set": {"a.$[]": 1}})", "array filter 'x': no path of the update has $[x]", {R"({"x": 1})"}},
      {"{}", R"({"a": 1})", "array filter 'x': no path of the update has $[x]", {R"({"x": 1})"}},
      {"{}",
       R"({"$set": {"a.$[x]": 1}})",
       "two array filters have the name 'x'; combine their conditions in one",
       {R"({"x": 1})", R"({"x": 2})"}},
      {"{}",
       R"({"$set": {"a.$[x]": 1}})",
       "an array filter has one name: 'x' and 'y' need two filters",
       {R"({"x": 1, "y": 2})"}},
      {"{}",
       R"({"$set": {"a.$[X]": 1}})",
       "array filter: the name 'X' must be a lower-case letter that only letters and digits follow",
       {R"({"X": 1})"}},
      {"{}",
       R"({"$set": {"a.$[a_b]": 1}})",
       "array filter: the name 'a_b' must be a lower-case letter that only letters and digits follow",
       {R"({"a_b.c": 1})"}},
      {"{}", R"({"$set": {"a.$[x]": 1}})", "an array filter needs a condition, such as {x: 5} for $[x]", {"{}"}},
      {"{}",
       R"({"$set": {"a.$[x]": 1}})",
       "array filter: filter operator $far is not supported (field 'x')",
       {R"({"x": {"$far": 1}})"}},
      {"{}",
       R"({"$set": {"a.$[x]": 1}})",
       "array filter: $expr is not supported",
       {R"({"x": 1, "$expr": {"$eq": ["$x", 1]}})"}},
      // Two paths for one array must both select elements, or both name them.
      {R"({"a": [{}]})", R"({"$set": {"a.$[].b": 1, "a.0.c": 1}})",
       "updating the path 'a.0.c' would create a conflict at 'a'"},
      {R"({"a": [{}]})", R"({"$set": {"a.$.b": 1, "a.$[].c": 1}})",
       "updating the path 'a.$[].c' would create a conflict at 'a'"},
      {R"({"a": [1]})", R"({"$set": {"a.$[]": 1}, "$inc": {"a.$[]": 1}})",
       "updating the path 'a.$[]' would create a conflict at 'a.$[]'"},
      {R"({"a": [1]})", R"({"$set": {"a.$[].b": 1}, "$pop": {"a": 1}})",
       "updating the path 'a.$[].b' would create a conflict at 'a'"},
  });
}

TEST(UpdateElementsTest, PathsEndWithTheArrayForTheShardKey) {
  const std::vector<std::string> filters = {Doc(R"({"x": 1})")};
  const absl::StatusOr<Update> update =
      Update::Parse(Doc(R"({"$set": {"a.b.$[x].c": 1, "d.$": 1, "e.0": 1, "f.$[].g.$[]": 1}})"), filters);
  ASSERT_TRUE(update.ok()) << update.status();
  EXPECT_EQ(update->paths(), (std::vector<std::string>{"a.b", "d", "e.0", "f"}));
}

TEST(UpdateElementsTest, UpsertHasNoElementForThePositionalOperator) {
  const Filter filter = *Filter::Parse(Doc(R"({"_id": 1, "a": [1, 2]})"));
  EXPECT_EQ(ErrorOf(Update::Parse(Doc(R"({"$set": {"a.$": 1}})"))->ApplyAsUpsert(filter)),
            "upsert: '$' stands for an element that the filter has found, but no document matches");
  const absl::StatusOr<std::string> made = Update::Parse(Doc(R"({"$inc": {"a.$[]": 1}})"))->ApplyAsUpsert(filter);
  ASSERT_TRUE(made.ok()) << made.status();
  EXPECT_EQ(ToRelaxedJson(*made), R"({"_id": 1, "a": [2, 3]})");
  EXPECT_EQ(ErrorOf(Update::Parse(Doc(R"({"$inc": {"b.$[]": 1}})"))->ApplyAsUpsert(filter)),
            "cannot $inc field 'b.$[]': there is no array 'b'");
}

}  // namespace
}  // namespace terrane::document
