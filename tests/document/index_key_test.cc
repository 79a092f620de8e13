// Entries of indexes, and the search for them.
#include "document/index/index_key.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "document/builder.h"
#include "document/key_encoding.h"
#include "documents.h"

namespace terrane::document {
namespace {

using testing::HasSubstr;

// The entries of a document as text: the values of each entry as an array.
std::string EntriesText(const IndexKey& index, std::string_view doc) {
  const auto entries = index.EntriesOf(Doc(doc));
  if (!entries.ok()) return ErrorOf(entries);
  std::string text;
  for (const std::string& values : entries->values) {
    std::string_view rest = values;
    std::string plain;
    ArrayBuilder array;
    for (const IndexKey::Part& part : index.parts()) {
      std::string bytes(rest);
      if (part.descending) {
        for (char& byte : bytes) byte = static_cast<char>(~byte);
      }
      std::string_view left = bytes;
      array.Add(DecodeKey(&left).value());
      rest.remove_prefix(bytes.size() - left.size());
    }
    EXPECT_TRUE(rest.empty());
    const std::string json = ToRelaxedJson(Builder().Append("v", array).Finish());
    text += (text.empty() ? "" : " ") + json.substr(6, json.size() - 7);
  }
  return text;
}

TEST(IndexKeyTest, EntriesOfDocuments) {
  struct Case {
    const char* key;
    const char* doc;
    const char* entries;
  };
  for (const Case& c : std::initializer_list<Case>{
           {R"({"a": 1})", R"({"a": 5})", "[5]"},
           {R"({"a": 1})", R"({"b": 5})", "[null]"},
           {R"({"a": 1})", R"({"a": null})", "[null]"},
           {R"({"a": 1})", R"({"a": {"b": 1}})", R"([{"b": 1}])"},
           {R"({"a": 1})", R"({"a": [2, 1, 2]})", "[1] [2]"},
           {R"({"a": -1})", R"({"a": [2, 1, 2]})", "[2] [1]"},
           {R"({"a": 1})", R"({"a": [[1, 2], 3]})", "[3] [[1, 2]]"},
           {R"({"a": 1})", R"({"a": []})", R"([{"$undefined": true}])"},
           {R"({"a.b": 1})", R"({"a": {"b": 7}})", "[7]"},
           {R"({"a.b": 1})", R"({"a": 7})", "[null]"},
           {R"({"a.b": 1})", R"({"a": [{"b": 1}, {"c": 2}, 3]})", "[null] [1]"},
           {R"({"a.b": 1})", R"({"a": []})", "[null]"},
           {R"({"a.b": 1})", R"({"a": [{"b": [1, 2]}, {"b": 3}]})", "[1] [2] [3]"},
           {R"({"a": 1, "b": -1})", R"({"a": 1, "b": 2})", "[1, 2]"},
           {R"({"a": 1, "b": -1})", R"({"a": 1, "b": [2, 3]})", "[1, 3] [1, 2]"},
           {R"({"i.sku": 1, "i.n": 1})", R"({"i": [{"sku": "a", "n": 1}, {"sku": "b", "n": 2}]})",
            R"(["a", 1] ["b", 2])"},
           {R"({"a": 1, "b": 1})", R"({"a": [1], "b": [2]})",
            "the fields 'a' and 'b' are in two arrays, which cannot be indexed together"},
           {R"({"a.b": 1, "a.c": 1})", R"({"a": {"b": [1], "c": [2]}})",
            "the fields 'a.b' and 'a.c' are in two arrays, which cannot be indexed together"},
       }) {
    const auto index = IndexKey::Parse(Doc(c.key));
    ASSERT_TRUE(index.ok()) << c.key << index.status();
    EXPECT_EQ(EntriesText(*index, c.doc), c.entries) << c.key << " of " << c.doc;
  }
}

TEST(IndexKeyTest, SparseAndPartialIndexesLeaveDocumentsOut) {
  const auto sparse = IndexKey::Parse(Doc(R"({"a": 1, "b": 1})"), /*sparse=*/true);
  EXPECT_EQ(EntriesText(*sparse, R"({"c": 1})"), "");
  EXPECT_EQ(EntriesText(*sparse, R"({"b": 1})"), "[null, 1]");
  const auto partial = IndexKey::Parse(Doc(R"({"a": 1})"), false, Doc(R"({"open": true, "n": {"$gt": 5}})"));
  EXPECT_EQ(EntriesText(*partial, R"({"a": 1, "open": true, "n": 5})"), "");
  EXPECT_EQ(EntriesText(*partial, R"({"a": 1, "open": true, "n": 6})"), "[1]");
}

TEST(IndexKeyTest, WhatCannotBeIndexedIsRefusedByName) {
  for (const auto& [key, why] : std::initializer_list<std::pair<const char*, const char*>>{
           {R"({})", "at least one field"},
           {R"({"a": 2})", "'a' must be 1 or -1"},
           {R"({"a": "text"})", "of type \"text\" is not supported"},
           {R"({"a..b": 1})", "'a..b' has an empty component"},
           {R"({"a.$b": 1})", "begins with $"},
           {R"({"a.0": 1})", "position in an array"},
       }) {
    EXPECT_THAT(ErrorOf(IndexKey::Parse(Doc(key))), HasSubstr(why));
  }
  for (const auto& [filter, why] : std::initializer_list<std::pair<const char*, const char*>>{
           {R"({"$or": [{"a": 1}]})", "cannot contain $or"},
           {R"({"a": {"$ne": 1}})", "cannot contain $ne"},
           {R"({"a": {"$exists": false}})", "{$exists: false}"},
           {R"({"a": null})", "type null"},
       }) {
    EXPECT_THAT(ErrorOf(IndexKey::Parse(Doc(R"({"b": 1})"), false, Doc(filter))), HasSubstr(why));
  }
  const auto index = IndexKey::Parse(Doc(R"({"a": 1})"));
  const std::string longer = Builder().Append("a", std::string(kMaxIndexedBytes, 'x')).Finish();
  EXPECT_THAT(ErrorOf(index->EntriesOf(longer)), HasSubstr("field 'a' is too long for an index"));
}

TEST(IndexKeyTest, AnIndexThatLacksMatchesIsNotUsed) {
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
    const auto index = IndexKey::Parse(Doc(R"({"a": 1})"), false, Doc(c.index_filter));
    ASSERT_TRUE(index.ok()) << index.status();
    EXPECT_EQ(index->SearchFor(*Filter::Parse(Doc(c.filter)), false).has_value(), c.used)
        << c.index_filter << " for " << c.filter;
  }
  const auto sparse = IndexKey::Parse(Doc(R"({"a": 1})"), /*sparse=*/true);
  EXPECT_FALSE(sparse->SearchFor(*Filter::Parse(Doc(R"({"a": null})")), false).has_value());
  EXPECT_TRUE(sparse->SearchFor(*Filter::Parse(Doc(R"({"a": 1})")), false).has_value());
}

TEST(IndexKeyTest, ServesConditionsThatOtherOperatorsImply) {
  struct Case {
    const char* filter;
    const char* doc;
    bool read;  // the document has an entry in the ranges
  };
  constexpr const char* kStoredRegex = R"({"a": {"b": {"$regularExpression": {"pattern": "^ab", "options": ""}}}})";
  for (const Case& c : std::initializer_list<Case>{
           {R"({"a": {"$elemMatch": {"b": 5, "c": 1}}})", R"({"a": [{"b": 4}, {"b": 5}]})", true},
           {R"({"a": {"$elemMatch": {"b": 5, "c": 1}}})", R"({"a": [{"b": 4}]})", false},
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
       }) {
    for (const char* key : {R"({"a.b": 1})", R"({"a.b": -1})"}) {
      SCOPED_TRACE(StrCat(key, " with ", c.filter, " for ", c.doc));
      const IndexKey index = IndexKey::Parse(Doc(key)).value();
      const std::optional<IndexSearch> search = index.SearchFor(Filter::Parse(Doc(c.filter)).value(), true);
      ASSERT_TRUE(search);
      const IndexKey::Entries entries = index.EntriesOf(Doc(c.doc)).value();
      const auto in_ranges = [&](const std::string& values) {
        return std::ranges::any_of(search->ranges, [&](const KeyRange& range) { return range.Contains(values); });
      };
      EXPECT_EQ(std::ranges::any_of(entries.values, in_ranges), c.read);
    }
  }
  for (const char* filter :
       {R"({"a": {"$regex": "b"}})", R"({"a": {"$regex": "^a|b"}})", R"({"a": {"$regex": "^a?"}})",
        R"({"a": {"$regex": "^a", "$options": "i"}})", R"({"a": {"$regex": "^a", "$options": "m"}})"}) {
    EXPECT_FALSE(IndexKey::Parse(Doc(R"({"a": 1})"))->SearchFor(Filter::Parse(Doc(filter)).value(), false)) << filter;
  }
}

// Random documents and filters: each document that matches has an entry in the ranges of the search.
class RandomSearch {
 public:
  explicit RandomSearch(uint64_t seed) : random_(seed) {}

  std::string Document() {
    Builder doc;
    for (const char* field : {"a", "b", "c"}) {
      if (Pick(5) == 0) continue;
      doc.Append(field, RandomValue(2));
    }
    return doc.Finish();
  }
  std::string RandomFilter() {
    Builder filter;
    for (const char* path : {"a", "b", "a.x", "b.x", "c"}) {
      if (Pick(2) == 0) continue;
      static constexpr const char* kOps[] = {"$eq", "$gt", "$gte", "$lt", "$lte", "$in"};
      Builder ops;
      for (size_t n = 1 + Pick(2); n > 0; --n) {
        const char* op = kOps[Pick(std::size(kOps))];
        if (std::string_view(op) == "$in") {
          ops.Append(op, ArrayBuilder().Add(RandomValue(0)).Add(RandomValue(0)));
        } else {
          ops.Append(op, RandomValue(Pick(8) == 0 ? 1 : 0));
        }
      }
      filter.Append(path, ops);
    }
    return filter.Finish();
  }
  IndexKey Index() {
    static constexpr const char* kPaths[] = {"a", "b", "a.x", "b.x", "c"};
    Builder key;
    std::string used;
    for (size_t n = 1 + Pick(3); n > 0; --n) {
      const char* path = kPaths[Pick(std::size(kPaths))];
      if (used.find(path) != used.npos) continue;
      used += std::string(" ") + path;
      key.Append(path, Pick(2) == 0 ? 1 : -1);
    }
    return *IndexKey::Parse(key.Finish(), Pick(4) == 0);
  }
  size_t Pick(size_t n) { return random_() % n; }

 private:
  Value RandomValue(int depth) {
    switch (Pick(depth > 0 ? 10 : 7)) {
      case 0:
      case 1:
      case 2:
        return Value::Int32(static_cast<int32_t>(Pick(4)));
      case 3:
        return Value::Double(static_cast<double>(Pick(8)) / 2);
      case 4:
        return Value::String(Pick(2) == 0 ? "" : "x");
      case 5:
        return Value::Null();
      case 6:
        return Pick(3) == 0 ? Value(Type::kUndefined, "") : Value::Int64(255);
      case 7:
        return Value::Document(Builder().Append("x", RandomValue(depth - 1)).Finish());
      default: {
        ArrayBuilder array;
        for (size_t n = Pick(4); n > 0; --n) array.Add(RandomValue(depth - 1));
        return Value::Array(array.Finish());
      }
    }
  }
  std::mt19937_64 random_;
};

TEST(IndexKeyTest, EachMatchHasAnEntryInTheRangesOfTheSearch) {
  RandomSearch random(7);
  int searched = 0;
  int found = 0;
  for (int round = 0; round < 3000; ++round) {
    const IndexKey index = random.Index();
    const std::string bson = random.RandomFilter();
    const Filter filter = *Filter::Parse(bson);
    std::vector<std::pair<std::string, IndexKey::Entries>> documents;
    bool arrays = false;
    for (int i = 0; i < 12; ++i) {
      std::string doc = random.Document();
      auto entries = index.EntriesOf(doc);
      if (!entries.ok()) continue;  // two arrays
      arrays = arrays || entries->arrays;
      documents.emplace_back(std::move(doc), *std::move(entries));
    }
    const std::optional<IndexSearch> search = index.SearchFor(filter, arrays);
    if (!search) continue;
    ++searched;
    for (const auto& [doc, entries] : documents) {
      if (!filter.Matches(doc)) continue;
      ++found;
      const bool there = std::ranges::any_of(entries.values, [&](const std::string& values) {
        return std::ranges::any_of(search->ranges, [&](const KeyRange& range) { return range.Contains(values); });
      });
      ASSERT_TRUE(there) << "index " << index.DefaultName() << ", filter " << ToRelaxedJson(bson) << ", document "
                         << ToRelaxedJson(doc);
    }
  }
  EXPECT_GT(searched, 500);
  EXPECT_GT(found, 100);
}

}  // namespace
}  // namespace terrane::document
