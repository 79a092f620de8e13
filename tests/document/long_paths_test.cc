// A path of any length is refused or used. It never overflows the stack.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "document/filter.h"
#include "document/index/index_key.h"
#include "document/projection.h"
#include "document/sort_order.h"
#include "document/update/update_request.h"
#include "documents.h"

namespace terrane::document {
namespace {

// Replaces PATH.
std::string WithLongPath(std::string_view json) {
  std::string path = "a";
  for (int i = 0; i < 300'000; ++i) path += ".a";
  std::string text(json);
  return Doc(text.replace(text.find("PATH"), 4, path));
}

TEST(LongPathsTest, RefusesThoseThatWouldMakeATree) {
  const auto too_deep = testing::HasSubstr("is deeper than 180 levels");
  for (const char* projection : {R"({"PATH": 1})", R"({"PATH": 0})", R"({"PATH": "$b"})", R"({"b": {"PATH": 1}})",
                                 R"({"PATH": {"$slice": 1}})", R"({"PATH.$": 1})"}) {
    EXPECT_THAT(ErrorOf(Projection::Parse(WithLongPath(projection))), too_deep) << projection;
  }
  for (const char* update :
       {R"({"0": {"$set": {"PATH": 1}}})", R"({"0": {"$unset": "PATH"}})", R"({"0": {"$project": {"PATH": 1}}})",
        R"({"$set": {"PATH": 1}})", R"({"$rename": {"b": "PATH"}})"}) {
    EXPECT_THAT(ErrorOf(ParseUpdateRequest(WithLongPath(update))), too_deep) << update;
  }
}

TEST(LongPathsTest, FindsNothingAtTheOthers) {
  const std::string doc = Doc(R"({"a": [{"a": {"a": 1}}]})");
  for (const char* filter :
       {R"({"PATH": 1})", R"({"a": {"$elemMatch": {"PATH": 1}}})", R"({"$expr": {"$eq": ["$PATH", 1]}})"})
    EXPECT_FALSE(Filter::Parse(WithLongPath(filter)).value().Matches(doc)) << filter;
  const std::string key = WithLongPath(R"({"PATH": 1})");
  EXPECT_EQ(SortOrder::Parse(key).value().Compare(doc, Doc("{}")), 0);
  EXPECT_THAT(IndexKey::Parse(key, /*sparse=*/true).value().EntriesOf(doc).value().values, testing::IsEmpty());
}

}  // namespace
}  // namespace terrane::document
