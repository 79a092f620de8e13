// Long lists of keys, cut for the shards.
#include "document/filter/filter_parts.h"

#include <gtest/gtest.h>

#include "document/builder.h"
#include "documents.h"

namespace terrane::document {
namespace {

struct Cut {
  ShardKeyPattern pattern;
  Filter filter;
  std::vector<FilterPart> parts;

  Cut(const char* spec, const std::string& bson, size_t values)
      : pattern(*ShardKeyPattern::Parse(Doc(spec))),
        filter(*Filter::Parse(bson)),
        parts(CutFilter(pattern, filter, bson, values)) {}

  // The part that is responsible for the document says the same of it as the whole filter.
  void ExpectSameAnswers(const std::string& doc) const {
    const std::string key = *pattern.EncodeFromDocument(doc);
    size_t part = 0;
    while (part + 1 < parts.size() && parts[part + 1].from <= key) ++part;
    EXPECT_EQ(Filter::Parse(parts[part].filter)->Matches(doc), filter.Matches(doc)) << ToRelaxedJson(doc);
  }
};

ArrayBuilder EvenNumbers(int end) {
  ArrayBuilder list;
  for (int i = 0; i < end; i += 2) list.Add(i);
  return list;
}

TEST(FilterPartsTest, PartsMatchTheSameDocumentsAsTheWholeFilter) {
  const Builder in = Builder().Append("$in", EvenNumbers(2000)).Append("$ne", 8);
  const std::string filters[] = {
      Builder().Append("a", in).Finish(),
      Builder().Append("x", 1).Append("$and", ArrayBuilder().Add(Builder().Append("y", 1).Append("a", in))).Finish(),
  };
  for (const std::string& bson : filters) {
    for (const char* spec :
         {R"({"a": 1})", R"({"a": "hashed"})", R"({"a": 1, "x": 1})", R"({"x": "hashed", "a": 1})"}) {
      const bool pinned = Filter::Parse(bson)->PinnedValue("x").has_value();
      const Cut cut(spec, bson, 100);
      if (!pinned && std::string_view(spec).starts_with(R"({"x")")) {
        EXPECT_TRUE(cut.parts.empty());
        continue;
      }
      ASSERT_EQ(cut.parts.size(), 10u) << spec;
      EXPECT_EQ(cut.parts[0].from, "");
      size_t bytes = 0;
      for (const FilterPart& part : cut.parts) bytes += part.filter.size();
      EXPECT_LT(bytes, 2 * bson.size());
      for (int a = -1; a < 2002; ++a) {
        cut.ExpectSameAnswers(Builder().Append("a", a).Append("x", a % 3 == 0 ? 2 : 1).Append("y", 1).Finish());
      }
    }
  }
}

TEST(FilterPartsTest, DoesNotCutOtherFilters) {
  const ArrayBuilder list = EvenNumbers(2000);
  ArrayBuilder with_regex = list;
  with_regex.Add(Value::Regex("^a", ""));
  for (const std::string& bson : {
           Doc("{}"),
           Doc(R"({"a": {"$in": [1, 2, 3]}})"),
           Builder().Append("b", Builder().Append("$in", list)).Finish(),
           Builder().Append("a", Builder().Append("$in", with_regex)).Finish(),
           Builder().Append("a", Builder().Append("$nin", list)).Finish(),
           Builder().Append("a", Builder().Append("x", 1).Append("$in", list)).Finish(),
           Builder()
               .Append("$or", ArrayBuilder()
                                  .Add(Builder().Append("a", Builder().Append("$in", list)))
                                  .Add(Builder().Append("b", 1)))
               .Finish(),
       }) {
    EXPECT_TRUE(Cut(R"({"a": 1})", bson, 100).parts.empty()) << ToRelaxedJson(bson).substr(0, 100);
  }
  // Every part repeats the rest of the filter, so a long rest means few parts.
  const std::string long_rest =
      Builder().Append("a", Builder().Append("$in", list)).Append("x", std::string(9000, 'x')).Finish();
  EXPECT_LE(Cut(R"({"a": 1})", long_rest, 100).parts.size(), 2u);
}

// Values with one key must not be parted.
TEST(FilterPartsTest, KeepsValuesWithTheSameKeyInOnePart) {
  ArrayBuilder list;
  for (int i = 0; i < 1000; ++i) list.Add(i / 500);
  const Cut cut(R"({"a": 1})", Builder().Append("a", Builder().Append("$in", list)).Finish(), 100);
  EXPECT_EQ(cut.parts.size(), 2u);
  for (int a = 0; a < 3; ++a) cut.ExpectSameAnswers(Builder().Append("a", a).Finish());
}

}  // namespace
}  // namespace terrane::document
