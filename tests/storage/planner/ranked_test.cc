// Searches by score and by distance give the order of a plain sort, in pages and with little memory.
#include <gtest/gtest.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "common/base/random.h"
#include "common/base/strings.h"
#include "copies.h"
#include "document/documents.h"
#include "document/geo/library.h"
#include "document/search/ranked_filter.h"
#include "document/text/library.h"

namespace terrane::search {

namespace {

class RankedTest : public ::testing::Test {
 protected:
  RankedTest() {
    text::Install();
    geo::Install();
    Random random(1);
    for (int n = 0; n < 1500; ++n) {
      std::string words;
      for (uint64_t left = random.Below(6); left > 0; --left) StrAppend(&words, " w", random.Below(5));
      // Many share a place.
      const std::string pair = StrCat("[", random.Below(180) * random.Below(2), ",", random.Below(10) * 10, "]");
      const std::string shape =
          random.OneIn(9) ? StrCat(R"({"type": "LineString", "coordinates": [[-5, -5], )", pair, "]}") : pair;
      documents_.push_back(document::Doc(StrCat(R"({"_id": )", n, R"(, "k": )", n % 3, R"(, "t": ")", words,
                                                R"(", "xy": )", pair, R"(, "at": )", shape, "}")));
    }
  }

  // Returns the documents that a search for the first ten reads.
  int64_t CheckOrder(std::string_view key, std::string_view filter, std::string_view sort) {
    Copy copy = NewCopy(&store_, SchemaOf(R"({"_id": 1})", {IndexOf(key)}), documents_);
    Query query = QueryOf(filter, sort);
    query.filter = query.filter.BoundTo(std::array{copy.schema.indexes[0].key.get()}).value();
    const auto key_of = [&](const std::string& one) { return document::SortKeyOf(query.filter, query.sort, one); };
    std::multimap<std::string, std::string> sorted;
    for (const std::string& one : documents_) {
      if (query.filter.Matches(one)) sorted.emplace(key_of(one), one);
    }
    EXPECT_GT(sorted.size(), 100U);
    query.limit = 10;
    const int64_t read = DocumentsRead(RunSearch(MakePlans(query, copy.schema), copy.source).plans.chosen(0));
    query.limit = 170;
    if (query.sort.parts().size() == 1) query.sort_bytes = 5000;
    std::vector<std::string> found, expected;
    while (found.size() <= sorted.size()) {
      const Work page = RunSearch(MakePlans(query, copy.schema), copy.source);
      if (page.documents.empty()) break;
      found.insert(found.end(), page.documents.begin(), page.documents.end());
      const std::string id = document::EncodeIdFromDocument(found.back()).value();
      copy.source.after = Place{key_of(found.back()), id, id};
    }
    std::ranges::transform(sorted, std::back_inserter(expected), [](const auto& one) { return one.second; });
    EXPECT_TRUE(found == expected) << filter << ": " << found.size() << " of " << expected.size();
    return read;
  }

  static std::string EntriesInHex(std::string_view key, std::string_view json) {
    std::string all;
    const auto entries = IndexOf(key).key->EntriesOf(document::Doc(json));
    for (const std::string& values : entries.value().values) StrAppend(&all, absl::BytesToHexString(values), " ");
    return all;
  }

  std::vector<std::string> documents_;
  storage::MemoryStore store_{{}};
};

TEST_F(RankedTest, ByScore) {
  constexpr std::string_view kBest = R"({"s": {"$meta": "textScore"}})";
  EXPECT_EQ(CheckOrder(R"({"t": "text"})", R"({"$text": {"$search": "w3 w1 w2"}})", kBest), 10);
  CheckOrder(R"({"k": -1, "t": "text"})", R"({"$text": {"$search": "w1 w2 -w0"}, "k": {"$gt": 0}})", kBest);
  CheckOrder(R"({"t": "text", "k": 1})", R"({"$text": {"$search": "w1 w2"}, "k": 1})",
             R"({"s": {"$meta": "textScore"}, "_id": -1})");
}

TEST_F(RankedTest, ByDistance) {
  constexpr std::string_view kNearest = R"({"\u0001meta.geoNearDistance": 1})";
  EXPECT_LT(CheckOrder(R"({"xy": "2d"})", R"({"xy": {"$near": [100, 41]}})", kNearest), 20);
  CheckOrder(R"({"xy": "2d", "k": 1})", R"({"xy": {"$nearSphere": [-179, -40], "$minDistance": 1}, "k": 1})", kNearest);
  EXPECT_LT(CheckOrder(R"({"xy": "2dsphere"})", R"({"xy": {"$nearSphere": [100, 41]}})", kNearest), 20);
  CheckOrder(R"({"k": 1, "at": "2dsphere"})", R"({"at": {"$nearSphere": [180, 0], "$maxDistance": 3}})", kNearest);
}

TEST_F(RankedTest, EntriesOfFormat3NeverChange) {
  ASSERT_EQ(document::kNewestIndexFormat, 4U) << "add a test for the new format";
  EXPECT_EQ(EntriesInHex(R"({"t": "text"})", R"({"t": "The Cats"})"), "206361740001ecc00fffffffffffffff ");
  EXPECT_EQ(EntriesInHex(R"({"a": "2dsphere"})", R"({"a": [0, 0]})"), "541000000000000001 ");
  EXPECT_EQ(EntriesInHex(R"({"a": "2d"})", R"({"a": [[-180, -180], [0, 0]]})"),
            "540000000000000001 541000000000000001 ");
}

}  // namespace

}  // namespace terrane::search
