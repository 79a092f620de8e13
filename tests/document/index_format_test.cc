// The entries that documents have in indexes. They are stored, and all replicas must compute the same bytes, so these
// never change. If this test fails, the code has changed a stored format: correct the code, not the bytes. A better
// format gets a new number (kIndexFormat) and a table of its own.
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/escaping.h"
#include "document/index/index_key.h"
#include "documents.h"

namespace terrane::document {
namespace {

struct Definition {
  const char* key;
  bool sparse = false;
  const char* filter = "";
};

struct StoredEntries {
  Definition index;
  const char* document;
  const char* entries;  // in hexadecimal, in order
};

constexpr StoredEntries kFormat1[] = {
    {{R"({"a": 1})"}, R"({"a": 5})", "13401400000000000000"},
    {{R"({"a": 1})"}, R"({"a": 5.0})", "13401400000000000000"},
    {{R"({"a": 1})"}, R"({"a": {"$numberDecimal": "5.00"}})", "13401400000000000000"},
    {{R"({"a": -1})"}, R"({"a": 5})", "ecbfebffffffffffffff"},
    {{R"({"a": 1})"}, R"({"a": -2.5})", "11bffbffffffffffffff"},
    {{R"({"a": 1})"}, R"({"a": 0})", "12"},
    {{R"({"a": 1})"}, R"({"a": "x\u0000y"})", "207800ff790001"},
    {{R"({"a": 1})"}, R"({"a": {"$oid": "0102030405060708090a0b0c"}})", "400102030405060708090a0b0c"},
    {{R"({"a": 1})"}, R"({"a": {"$date": 1700000000123}})", "508000018bcfe5687b"},
    {{R"({"a": 1})"}, R"({"a": true})", "4801"},
    {{R"({"a": 1})"}, R"({"a": {"b": 1, "c": "x"}})", "2810620001133ff0000000000000002063000178000100"},
    {{R"({"a": 1})"}, R"({"b": 5})", "0a"},
    {{R"({"a": 1})"}, R"({"a": null})", "0a"},
    {{R"({"a": 1})"}, R"({"a": []})", "08"},
    {{R"({"a": 1})"},
     R"({"a": [2, "x", 1, 2, [3]]})",
     "133ff000000000000000 13400000000000000000 20780001 301340080000000000000000"},
    {{R"({"a": -1})"}, R"({"a": [1, 2]})", "ecbfffffffffffffffff ecc00fffffffffffffff"},
    {{R"({"a": 1, "b": -1})"}, R"({"a": "x", "b": 2})", "20780001ecbfffffffffffffffff"},
    {{R"({"a": 1, "b": -1})"}, R"({"a": "x"})", "20780001f5"},
    {{R"({"i.sku": 1, "i.n": 1})"},
     R"({"i": [{"sku": "b", "n": 1}, {"sku": "a"}, 7]})",
     "0a0a 206100010a 20620001133ff000000000000000"},
    {{R"({"i.n": 1})"}, R"({"i": []})", "0a"},
    {{R"({"i.n": 1})"}, R"({"i": [{"n": [1, 2]}, {"n": []}]})", "08 133ff000000000000000 13400000000000000000"},
    {{R"({"a": 1, "b": 1})", true}, R"({"b": 5})", "0a13401400000000000000"},
    {{R"({"a": 1, "b": 1})", true}, R"({"c": 5})", ""},
    {{R"({"a": 1})", false, R"({"b": {"$gt": 3}})"}, R"({"a": 1, "b": 4})", "133ff000000000000000"},
    {{R"({"a": 1})", false, R"({"b": {"$gt": 3}})"}, R"({"a": 1, "b": 3})", ""},
};

// The sort keys of collations are ICU's, and an index has their fingerprint.
constexpr StoredEntries kFormat2[] = {
    {{R"({"a": "hashed"})"}, R"({"a": "x"})", "1343184843a17fe45400"},
    {{R"({"a.1": 1})"}, R"({"a": [1, 5]})", "13401400000000000000"},
    {{R"({"$**": 1})"}, R"({"_id": 1, "a": {"b": [5]}})", "206100012800 20612e62000113401400000000000000"},
    {{R"({"a": 1})", false, R"({"b": {"$in": [null]}})"}, R"({"a": 5})", "13401400000000000000"},
};

std::string EntriesInHex(const Definition& definition, const char* document) {
  const std::string filter = *definition.filter == '\0' ? "" : Doc(definition.filter);
  const auto index = IndexKey::Parse(Doc(definition.key), definition.sparse, filter);
  if (!index.ok()) return ErrorOf(index);
  const auto entries = index->EntriesOf(Doc(document));
  if (!entries.ok()) return ErrorOf(entries);
  std::string all;
  for (const std::string& values : entries->values) all += (all.empty() ? "" : " ") + absl::BytesToHexString(values);
  return all;
}

TEST(IndexFormatTest, EntriesNeverChange) {
  ASSERT_EQ(kIndexFormat, 1u) << "add a table for the new format";
  for (const StoredEntries& stored : kFormat1) {
    EXPECT_EQ(EntriesInHex(stored.index, stored.document), stored.entries)
        << stored.index.key << " of " << stored.document;
  }
}

TEST(IndexFormatTest, EntriesOfFormat2NeverChange) {
  for (const StoredEntries& stored : kFormat2)
    EXPECT_EQ(EntriesInHex(stored.index, stored.document), stored.entries) << stored.index.key;
}

}  // namespace
}  // namespace terrane::document
