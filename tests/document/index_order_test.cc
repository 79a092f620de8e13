// Random documents, indexes, filters and orders: the entries that an index gives for an order lead to each matching
// document once, in that order. TERRANE_SEED=n runs one round again.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "document/index/index_key.h"
#include "documents.h"
#include "random_searches.h"

namespace terrane::document {
namespace {

class OrderRound : RandomSearches {
 public:
  explicit OrderRound(uint64_t seed) : RandomSearches(seed) {}

  struct Result {
    bool helps = false;      // the index has the order
    size_t matches = 0;      // documents that the filter matches
    std::string difference;  // from the documents in their order
  };
  Result Run() {
    const std::string filter_text = random_.OneIn(4) ? "{}" : Filter(1);
    const auto filter = document::Filter::Parse(Doc(filter_text));
    const std::string key = Key();
    const auto index = IndexKey::Parse(Doc(key), random_.OneIn(8), random_.OneIn(8) ? Doc(Partial()) : "");
    EXPECT_TRUE(filter.ok() && index.ok()) << filter_text << " " << key;
    const std::string sort_text = Sort(*index);
    const auto sort = SortOrder::Parse(Doc(sort_text));
    std::vector<std::string> documents;
    std::vector<std::pair<std::string, size_t>> entries;  // values and number of the document
    bool arrays = false;
    for (int i = 0; i < 12; ++i) {
      const std::string doc = Doc(Document());
      const auto values = index->EntriesOf(doc);
      if (!values.ok()) continue;  // two arrays
      arrays |= values->arrays;
      for (const std::string& value : values->values) entries.emplace_back(value, documents.size());
      documents.push_back(doc);
    }
    std::ranges::sort(entries);
    Result result;
    const auto order = index->OrderFor(*filter, *sort, arrays);
    if (!order) return result;
    result.helps = true;

    std::vector<std::pair<std::string, size_t>> found;
    for (const IndexOrder::Scan& scan : order->scans) {
      for (const auto& [values, number] : entries) {
        if (!scan.values.Contains(values)) continue;
        EXPECT_TRUE(values.starts_with(scan.prefix));
        std::string fields = values.substr(scan.prefix.size());
        if (order->backward)
          std::ranges::transform(fields, fields.begin(), [](char c) { return static_cast<char>(~c); });
        if (order->order.KeyOf(documents[number]) == fields && filter->Matches(documents[number])) {
          found.emplace_back(fields, number);
        }
      }
    }
    std::ranges::sort(found);
    found.erase(std::unique(found.begin(), found.end()), found.end());
    std::vector<std::pair<std::string, size_t>> expected;
    for (size_t i = 0; i < documents.size(); ++i) {
      if (filter->Matches(documents[i])) expected.emplace_back(order->order.KeyOf(documents[i]), i);
    }
    std::ranges::sort(expected);
    result.matches = expected.size();
    // The fields after those that were asked for must not change the order.
    const bool sorted = std::ranges::is_sorted(expected, [&](const auto& a, const auto& b) {
      return sort->Compare(documents[a.second], documents[b.second]) < 0;
    });
    if (found != expected || !sorted) {
      result.difference =
          StrCat(found.size(), " documents instead of ", expected.size(), sorted ? "" : ", not in order", ": filter ",
                 filter_text, ", sort ", sort_text, ", index ", key);
      for (const std::string& document : documents) result.difference += "\n" + ToRelaxedJson(document);
    }
    return result;
  }

 private:
  // Some fields of the index, so that it helps often.
  std::string Sort(const IndexKey& index) {
    const auto& parts = index.parts();
    const size_t first = random_.OneIn(2) ? 0 : random_.Below(parts.size());
    const size_t last = first + 1 + random_.Below(parts.size() - first);
    const bool backward = random_.OneIn(2);
    std::string text;
    for (size_t i = first; i < last; ++i) {
      text +=
          StrCat(text.empty() ? "" : ", ", "\"", parts[i].path, "\": ", parts[i].descending != backward ? "-1" : "1");
    }
    return "{" + text + "}";
  }
};

TEST(IndexOrderTest, AnIndexGivesEachMatchOnceAndInOrder) {
  const char* given = std::getenv("TERRANE_SEED");
  const uint64_t first = given == nullptr ? 1 : std::strtoull(given, nullptr, 10);
  const uint64_t last = given == nullptr ? 40'000 : first;
  size_t helps = 0, matches = 0;
  for (uint64_t seed = first; seed <= last; ++seed) {
    const OrderRound::Result result = OrderRound(seed).Run();
    ASSERT_EQ(result.difference, "") << "again: TERRANE_SEED=" << seed;
    helps += result.helps ? 1 : 0;
    matches += result.matches;
  }
  if (given != nullptr) return;
  // Otherwise the rounds would prove nothing.
  EXPECT_GT(helps, last / 10);
  EXPECT_GT(matches, last / 5);
}

}  // namespace
}  // namespace terrane::document
