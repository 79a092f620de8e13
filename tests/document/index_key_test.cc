// Entries of indexes.
#include "document/index/index_key.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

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
           {R"({"a": "3d"})", "of type \"3d\" is not supported"},
           {R"({"a..b": 1})", "'a..b' has an empty component"},
           {R"({"a.$b": 1})", "begins with $"},
       }) {
    EXPECT_THAT(ErrorOf(IndexKey::Parse(Doc(key))), HasSubstr(why));
  }
  for (const auto& [filter, why] : std::initializer_list<std::pair<const char*, const char*>>{
           {R"({"$nor": [{"a": 1}]})", "cannot contain $nor"},
           {R"({"a": {"$ne": 1}})", "cannot contain $ne"},
           {R"({"a": {"$exists": false}})", "{$exists: false}"},
       }) {
    EXPECT_THAT(ErrorOf(IndexKey::Parse(Doc(R"({"b": 1})"), false, Doc(filter))), HasSubstr(why));
  }
  auto index = IndexKey::Parse(Doc(R"({"a": 1})"));
  index->TakeLargeDocuments(false);
  const std::string longer = Builder().Append("a", std::string(kMaxIndexedBytes, 'x')).Finish();
  EXPECT_THAT(ErrorOf(index->EntriesOf(longer)), HasSubstr("field 'a' is too long for an index"));
}

}  // namespace
}  // namespace terrane::document
