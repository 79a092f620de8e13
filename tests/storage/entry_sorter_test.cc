#include "storage/entry_sorter.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <tuple>

#include "common/base/strings.h"
#include "support/temp_directory.h"

namespace terrane::storage {
namespace {

TEST(EntrySorterTest, GivesTheSameOrderWithAnyMemory) {
  using Row = std::tuple<uint8_t, std::string, std::string, std::string>;
  const TempDirectory directory("sorter");
  std::mt19937 random(1);
  std::vector<Row> rows;
  for (int n = 0; n < 5000; ++n) {
    // Long common beginnings, and some entries larger than a block or the memory.
    std::string values(n % 100 == 0 ? 9000 : random() % 20, '\0');
    for (size_t more = random() % 4; more > 0; --more) values += "\x01\xfe"[random() % 2];
    rows.emplace_back(random() % 3, values + "\x80", StrCat(random() % 9, ";"), StrCat(n, ";"));
  }
  std::vector<Row> expected = rows;
  std::ranges::sort(expected);
  for (const size_t memory : {1000, 50'000, 400'000, 10'000'000}) {
    int runs = 0;
    EntrySorter sorter(directory.path(), memory, [&](uint64_t) {
      ++runs;
      return absl::OkStatus();
    });
    for (const auto& [index, values, key, id] : rows) ASSERT_TRUE(sorter.Add({index, values, key, id}).ok());
    ASSERT_TRUE(sorter.Finish().ok());
    EXPECT_EQ(runs == 0, memory == 10'000'000);
    EXPECT_TRUE(std::filesystem::is_empty(directory.path()));
    std::vector<Row> sorted;
    while (sorter.Valid()) {
      const auto [index, values, key, id] = sorter.entry();
      sorted.emplace_back(index, values, key, id);
      ASSERT_TRUE(sorter.Next().ok());
    }
    EXPECT_TRUE(sorted == expected) << memory;
  }
}

}  // namespace
}  // namespace terrane::storage
