// Random documents, indexes and filters: the entries in the bounds of a search lead to every document that the filter
// matches. TERRANE_SEED=n runs one round again.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>

#include "document/index/index_key.h"
#include "documents.h"
#include "random_searches.h"

namespace terrane::document {
namespace {

class Round : RandomSearches {
 public:
  explicit Round(uint64_t seed) : RandomSearches(seed) {}

  struct Result {
    bool helps = false;   // the index has bounds for the filter
    size_t matches = 0;   // documents that the filter matches
    size_t left_out = 0;  // documents that the search does not read
    std::string missing;  // a match that it does not read
  };
  Result Run() {
    const std::string filter_text = Filter(2);
    const auto filter = document::Filter::Parse(Doc(filter_text));
    EXPECT_TRUE(filter.ok()) << filter_text << ": " << filter.status();
    const std::string key = Key();
    const bool sparse = random_.OneIn(4);
    const std::string partial = random_.OneIn(4) ? Partial() : "";
    const auto index = IndexKey::Parse(Doc(key), sparse, partial.empty() ? "" : Doc(partial));
    EXPECT_TRUE(index.ok()) << key << " " << partial << ": " << index.status();
    std::vector<std::pair<std::string, std::vector<std::string>>> documents;
    bool arrays = false;
    for (int i = 0; i < 12; ++i) {
      const std::string doc = Document();
      const auto entries = index->EntriesOf(Doc(doc));
      if (!entries.ok()) continue;  // two arrays
      arrays |= entries->arrays;
      documents.emplace_back(doc, entries->values);
    }
    Result result;
    const auto search = index->SearchFor(*filter, arrays);
    if (!search) return result;
    result.helps = true;
    for (const auto& [doc, values] : documents) {
      const bool found = std::ranges::any_of(values, [&](const std::string& entry) {
        return std::ranges::any_of(search->ranges, [&](const KeyRange& range) { return range.Contains(entry); });
      });
      const bool matches = filter->Matches(Doc(doc));
      result.matches += matches ? 1 : 0;
      result.left_out += found ? 0 : 1;
      if (matches && !found) {
        result.missing =
            StrCat(doc, " with filter ", filter_text, " and index ", key, sparse ? " sparse " : " ", partial);
      }
    }
    return result;
  }
};

TEST(IndexPropertyTest, ASearchReadsEveryDocumentThatTheFilterMatches) {
  const char* given = std::getenv("TERRANE_SEED");
  const uint64_t first = given == nullptr ? 1 : std::strtoull(given, nullptr, 10);
  const uint64_t last = given == nullptr ? 40'000 : first;
  size_t helps = 0, matches = 0, left_out = 0;
  for (uint64_t seed = first; seed <= last; ++seed) {
    const Round::Result result = Round(seed).Run();
    ASSERT_EQ(result.missing, "") << "again: TERRANE_SEED=" << seed;
    helps += result.helps ? 1 : 0;
    matches += result.matches;
    left_out += result.left_out;
  }
  if (given != nullptr) return;
  // Otherwise the rounds would prove nothing.
  EXPECT_GT(helps, last / 20);
  EXPECT_GT(matches, last / 20);
  EXPECT_GT(left_out, last / 20);
}

}  // namespace
}  // namespace terrane::document
