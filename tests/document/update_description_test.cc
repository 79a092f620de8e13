#include "document/update/update_description.h"

#include <gtest/gtest.h>

#include "common/base/random.h"
#include "common/base/strings.h"
#include "document/builder.h"
#include "documents.h"

namespace terrane::document {
namespace {

// The description without its empty parts.
std::string Described(std::string_view before, std::string_view after) {
  const std::optional<std::string> description = DescribeUpdate(Doc(before), Doc(after));
  if (!description) return "whole";
  std::string text;
  for (const Field& part : Fields(*description)) {
    if (Fields(part.value.AsDocument()).begin() != std::default_sentinel) text += ToRelaxedJson(part.value);
  }
  return text;
}

TEST(UpdateDescriptionTest, NamesOnlyWhatHasChanged) {
  EXPECT_EQ(Described(R"({"a": 1, "b": 2, "c": 3})", R"({"a": 1, "c": 4, "d": 5})"), R"({"c": 4, "d": 5}["b"])");
  EXPECT_EQ(Described(R"({"a": {"b": [1, {"c": 2}]}})", R"({"a": {"b": [1, {"c": 3}, 4]}})"),
            R"({"a.b.1.c": 3, "a.b.2": 4})");
  EXPECT_EQ(Described(R"({"a": [1, 2, 3]})", R"({"a": [1]})"), R"([{"field": "a", "newSize": 1}])");
  EXPECT_EQ(Described(R"({"a": 1})", R"({"a": 1.0})"), R"({"a": 1.0})");
  EXPECT_EQ(Described(R"({"a": {}})", R"({"a": []})"), R"({"a": []})");
}

TEST(UpdateDescriptionTest, NamesTheWholeValueWhenPathsWouldMislead) {
  EXPECT_EQ(Described(R"({"a": {"x": 1, "y": 2}})", R"({"a": {"y": 2, "x": 1}})"), R"({"a": {"y": 2, "x": 1}})");
  EXPECT_EQ(Described(R"({"a": {"x.y": 1}})", R"({"a": {"x.y": 2}})"), R"({"a": {"x.y": 2}})");
  EXPECT_EQ(Described(R"({"a": {"0": 1}})", R"({"a": {"0": 2}})"), R"({"a": {"0": 2}})");
  EXPECT_EQ(Described(R"({"x.y": 1, "b": 1})", R"({"x.y": 1, "b": 2})"), R"({"b": 2})");
  EXPECT_EQ(Described(R"({"x.y": 1})", R"({"x.y": 2})"), "whole");
  EXPECT_EQ(Described(R"({"a": 1, "b": 2})", R"({"b": 2, "a": 1})"), "whole");
}

TEST(UpdateDescriptionTest, StaysSmallUnderALongName) {
  ArrayBuilder before;
  ArrayBuilder after;
  for (int i = 0; i < 10'000; ++i) {
    before.Add(i);
    after.Add(i + 1);
  }
  const std::string name(10'000, 'n');
  const std::string changed = Builder().Append(name, after).Finish();
  EXPECT_LT(DescribeUpdate(Builder().Append(name, before).Finish(), changed).value().size(), changed.size() + 100);
}

Value RandomTree(Random* random, int depth, bool object) {
  Builder tree;
  int index = 0;
  for (const char* name : {"a", "b", "c"}) {
    if (random->OneIn(4)) continue;
    const Value value = depth == 0 || random->OneIn(3) ? Value::Int32(static_cast<int32_t>(random->Below(2)))
                                                       : RandomTree(random, depth - 1, !random->OneIn(3));
    tree.Append(object ? name : std::to_string(index++), value);
  }
  return object ? Value::Document(tree.Finish()) : Value::Array(tree.Finish());
}

// Follows the description as a consumer would: keeps, drops or replaces each old field, then appends the new ones.
Value Patched(ValueView value, const std::string& prefix, std::string_view description) {
  const std::string_view updated = FindDirect(description, "updatedFields").value().AsDocument();
  int64_t size = INT64_MAX;
  for (const Field& cut : Fields(FindDirect(description, "truncatedArrays").value().AsDocument())) {
    if (StrCat(FindDirect(cut.value.AsDocument(), "field").value().AsString(), ".") == prefix)
      size = FindDirect(cut.value.AsDocument(), "newSize").value().AsInt32();
  }
  Builder result;
  for (const Field& field : Fields(value.AsDocument())) {
    const std::string path = StrCat(prefix, field.name);
    bool removed = size-- <= 0;
    for (const Field& gone : Fields(FindDirect(description, "removedFields").value().AsDocument()))
      removed = removed || gone.value.AsString() == path;
    if (removed) continue;
    const std::optional<ValueView> set = FindDirect(updated, path);
    result.Append(field.name, set                         ? Value(*set)
                              : field.value.IsContainer() ? Patched(field.value, path + ".", description)
                                                          : Value(field.value));
  }
  for (const Field& set : Fields(updated)) {
    if (!set.name.starts_with(prefix)) continue;
    const std::string_view name = set.name.substr(prefix.size());
    if (name.find('.') == std::string_view::npos && !FindDirect(value.AsDocument(), name))
      result.Append(name, set.value);
  }
  return {value.type(), result.Finish()};
}

TEST(UpdateDescriptionTest, TurnsTheOldDocumentIntoTheNewOne) {
  Random random(7);
  int described = 0;
  for (int i = 0; i < 20'000; ++i) {
    const Value before = RandomTree(&random, 3, true);
    const Value after = RandomTree(&random, 3, true);
    const std::optional<std::string> description = DescribeUpdate(before.view().bytes(), after.view().bytes());
    if (!description) continue;
    ++described;
    ASSERT_EQ(ToRelaxedJson(Patched(before, "", *description).view()), ToRelaxedJson(after.view()))
        << ToRelaxedJson(before.view()) << ToRelaxedJson(*description);
  }
  EXPECT_GT(described, 10'000);
}

}  // namespace
}  // namespace terrane::document
