// Which indexes serve a filter, and with which bounds.
#include "storage/planner/scans.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "common/base/strings.h"
#include "copies.h"
#include "document/documents.h"

namespace terrane::search {
namespace {

bool Serves(const Index& index, std::string_view filter) {
  return !ScansOfIndex(index, PointersTo(ConditionsOf(QueryOf(filter).filter)), /*asked=*/{}, /*forced=*/false).empty();
}

// For an index of one field, which has arrays.
bool IsInBounds(std::string_view key, std::string_view filter, std::string_view json) {
  Index index = IndexOf(key);
  index.array_fields = 1 | index.key->EntriesOf(document::Doc(json)).value().array_fields;
  const Query query = QueryOf(filter);
  const SharedScan scan =
      ScansOfIndex(index, PointersTo(ConditionsOf(query.filter)), /*asked=*/{}, /*forced=*/false).at(0);
  return std::ranges::any_of(index.key->EntriesOf(document::Doc(json)).value().values,
                             [&](const std::string& values) { return Contains(scan->stored[0], values); });
}

TEST(ScansTest, AnIndexThatLacksMatchesIsNotUsed) {
  struct Case {
    const char* index_filter;
    const char* filter;
    bool used;
  };
  for (const Case& c : std::initializer_list<Case>{
           {R"({"n": {"$gt": 5}})", R"({"a": 1})", false},
           {R"({"n": {"$gt": 5}})", R"({"a": 1, "n": 6})", true},
           {R"({"n": {"$gt": 5}})", R"({"a": 1, "n": 5})", false},
           {R"({"n": {"$gt": 5}})", R"({"a": 1, "n": {"$gt": 5}})", true},
           {R"({"n": {"$gt": 5}})", R"({"a": 1, "n": {"$gte": 5}})", false},
           {R"({"n": {"$gt": 5}})", R"({"a": 1, "n": {"$gte": 6}})", true},
           {R"({"n": {"$gte": 5}})", R"({"a": 1, "n": {"$gt": 5}})", true},
           {R"({"n": {"$gt": 5}})", R"({"a": 1, "n": {"$lt": 9}})", false},
           {R"({"n": {"$gt": 5}})", R"({"a": 1, "n": {"$in": [6, 7]}})", true},
           {R"({"n": {"$gt": 5}})", R"({"a": 1, "n": {"$in": [6, "x"]}})", false},
           {R"({"n": {"$exists": true}})", R"({"a": 1, "n": 3})", true},
           {R"({"n": {"$exists": true}})", R"({"a": 1, "n": null})", false},
           {R"({"n": 3})", R"({"a": 1, "n": {"$gte": 3}})", false},
       }) {
    EXPECT_EQ(Serves(IndexOf(R"({"a": 1})", false, c.index_filter), c.filter), c.used)
        << c.index_filter << " for " << c.filter;
  }
  const Index sparse = IndexOf(R"({"a": 1})", /*sparse=*/true);
  EXPECT_FALSE(Serves(sparse, R"({"a": null})"));
  EXPECT_TRUE(Serves(sparse, R"({"a": 1})"));
  const Index wildcard = IndexOf(R"({"$**": 1})");
  EXPECT_TRUE(Serves(wildcard, R"({"a": {"$ne": null}})"));
  EXPECT_FALSE(Serves(wildcard, R"({"a.b": {"$ne": null}})"));  // {a: []} matches
  EXPECT_FALSE(Serves(wildcard, R"({"$or": [{"a.b": {"$ne": null}}, {"a.b": 1}]})"));
}

TEST(ScansTest, ServesConditionsThatOtherOperatorsImply) {
  struct Case {
    const char* filter;
    const char* doc;
    bool read;  // the document has an entry in the ranges
  };
  constexpr const char* kStoredRegex = R"({"a": {"b": {"$regularExpression": {"pattern": "^ab", "options": ""}}}})";
  for (const Case& c : std::initializer_list<Case>{
           {R"({"a": {"$elemMatch": {"b": 5, "c": 1}}})", R"({"a": [{"b": 4}, {"b": 5}]})", true},
           {R"({"a": {"$elemMatch": {"b": 5, "c": 1}}})", R"({"a": [{"b": 4}]})", false},
           {R"({"a": {"$elemMatch": {"b": {"$gt": 2, "$lt": 4}}}})", R"({"a": [{"b": 1}, {"b": 5}]})", false},
           {R"({"a": {"$elemMatch": {"b": {"$gt": 2, "$lt": 4}}}})", R"({"a": [{"b": [1, 5]}]})", true},
           {R"({"a.b": {"$elemMatch": {"$gt": 5}}})", R"({"a": {"b": [1, 6]}})", true},
           {R"({"a.b": {"$elemMatch": {"$gt": 5}}})", R"({"a": {"b": [1, 5]}})", false},
           {R"({"a.b": {"$in": []}})", R"({"a": {"b": 1}})", false},
           {R"({"a.b": {"$regex": "^ab"}})", R"({"a": {"b": "ab"}})", true},
           {R"({"a.b": {"$regex": "^ab"}})", R"({"a": {"b": "abz"}})", true},
           {R"({"a.b": {"$regex": "^ab"}})", R"({"a": {"b": "ac"}})", false},
           {R"({"a.b": {"$regex": "^ab"}})", R"({"a": {"b": "a"}})", false},
           {R"({"a.b": {"$regex": "^ab"}})", kStoredRegex, true},
           {R"({"a.b": {"$regex": "^ab*"}})", R"({"a": {"b": "a"}})", true},
           {R"({"a.b": {"$regex": "^ab{0}"}})", R"({"a": {"b": "a"}})", true},
           {R"({"a.b": {"$regex": "^a\u00e4?"}})", R"({"a": {"b": "a"}})", true},
           {R"({"a.b": {"$regex": "^a\\.b"}})", R"({"a": {"b": "a.b"}})", true},
           {R"({"a.b": {"$regex": "^a\\.b"}})", R"({"a": {"b": "axb"}})", false},
           {R"({"a.b": {"$regex": "^a\\d"}})", R"({"a": {"b": "a1"}})", true},
           {R"({"a.b": {"$regex": "^ab", "$options": "u"}})", R"({"a": {"b": "abz"}})", true},
           {R"({"a.b": {"$regex": "^ab", "$options": "su"}})", R"({"a": {"b": "ac"}})", false},
           {R"({"a.b": {"$regex": "\\Aab"}})", R"({"a": {"b": "abz"}})", true},
           {R"({"a.b": {"$regex": "\\Aab"}})", R"({"a": {"b": "ac"}})", false},
           {R"({"a.b": {"$regex": "^\\Qa.\\\\E\\.b"}})", R"({"a": {"b": "a.\\.bz"}})", true},
           {R"({"a.b": {"$regex": "^\\Qa.b\\E"}})", R"({"a": {"b": "axb"}})", false},
           {R"({"a.b": {"$regex": "^\\Qa b\\E"}})", R"({"a": {"b": "a bc"}})", true},
           {R"({"a.b": {"$regex": "^\\Qa b\\E"}})", R"({"a": {"b": "a c"}})", false},
           {R"({"a.b": {"$regex": "^\\Qa*"}})", R"({"a": {"b": "ab"}})", false},
           {R"({"a.b": {"$regex": "^\\Qab\\E\\Q\\E*"}})", R"({"a": {"b": "a"}})", true},
           {R"x({"a.b": {"$regex": "^ab(?!c)"}})x", R"({"a": {"b": "abz"}})", true},
           {R"x({"a.b": {"$regex": "^ab(?!c)"}})x", R"({"a": {"b": "ac"}})", false},
           {R"x({"a.b": {"$regex": "^ab(?#note)*(?!c)"}})x", R"({"a": {"b": "a"}})", true},
           {R"x({"a.b": {"$regex": "^ab*+(?!c)"}})x", R"({"a": {"b": "a"}})", true},
       }) {
    for (const char* key : {R"({"a.b": 1})", R"({"a.b": -1})"}) {
      SCOPED_TRACE(StrCat(key, " with ", c.filter, " for ", c.doc));
      EXPECT_EQ(IsInBounds(key, c.filter, c.doc), c.read);
    }
  }
  for (const char* filter :
       {R"({"a": {"$regex": "b"}})", R"({"a": {"$regex": "^a|b"}})", R"({"a": {"$regex": "^a?"}})",
        R"({"a": {"$regex": "^a", "$options": "i"}})", R"({"a": {"$regex": "^a", "$options": "m"}})"}) {
    EXPECT_TRUE(IsInBounds(R"({"a": 1})", filter, R"({"a": "z"})")) << filter;
  }
}

}  // namespace
}  // namespace terrane::search
