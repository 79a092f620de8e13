#include "metadata/state/chunk_table.h"

#include <gtest/gtest.h>

#include <set>

#include "common/base/random.h"

namespace terrane::metadata {
namespace {

TEST(ChunkTableTest, FindsTheSameChunksAsAPlainSearch) {
  Random random(3);
  // Many keys share their first eight bytes, or differ only in zeros at the end.
  const auto random_key = [&] {
    std::string key(random.Below(11), '\0');
    for (char& byte : key) byte = random.OneIn(6) ? '\xff' : '\0';
    return key;
  };
  ChunkTable table;
  std::set<std::string> minima;
  for (int i = 0; i < 20'000; ++i) {
    const std::string min = random_key();
    if (minima.insert(min).second) {
      v1::Chunk chunk;
      chunk.mutable_range()->set_min(min);
      table.Add(std::move(chunk));
    } else {
      minima.erase(min);
      table.Erase(table.find(min));
    }
    const std::string key = random_key();
    const auto next = minima.upper_bound(key);
    const v1::Chunk* const found = table.Containing(key);
    ASSERT_EQ(found == nullptr, next == minima.begin());
    if (found != nullptr) {
      ASSERT_EQ(found->range().min(), *std::prev(next));
    }
  }
}

}  // namespace
}  // namespace terrane::metadata
