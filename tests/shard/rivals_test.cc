// The slots of documents that meet in one place of a resharding.
#include "shard/state/rivals.h"

#include <gtest/gtest.h>

#include <map>

#include "common/base/random.h"
#include "common/base/strings.h"

namespace terrane::shard {
namespace {

TEST(RivalsTest, KeepsTheLastDocumentOfEachOldKeyWithoutAGap) {
  Random random(1);
  std::vector<SlotContent> row;
  std::map<std::string, std::string> expected;
  for (int step = 0; step < 2000; ++step) {
    const SlotContent arrived{StrCat("key ", random.Below(5)), random.Below(2) == 0 ? "" : StrCat("document ", step)};
    expected[arrived.old_key] = arrived.document;
    if (arrived.document.empty()) expected.erase(arrived.old_key);
    for (const SlotWrite& write : WritesToSlots(row, arrived)) {
      if (write.slot == row.size()) row.emplace_back();
      row.at(write.slot) = write.content;
      if (row.back().document.empty()) row.pop_back();
    }
    std::map<std::string, std::string> stored;
    for (const SlotContent& one : row) ASSERT_TRUE(stored.emplace(one.old_key, one.document).second);
    ASSERT_EQ(stored, expected) << step;
  }
}

TEST(RivalsTest, DeletesTheFirstSlotForASenderThatNamesNoOldKey) {
  const std::vector<SlotContent> row = {{"key", "document"}};
  const std::vector<SlotWrite> writes = WritesToSlots(row, {});
  ASSERT_EQ(writes.size(), 1U);
  EXPECT_EQ(writes[0].slot, 0U);
  EXPECT_EQ(writes[0].content.document, "");
  EXPECT_TRUE(WritesToSlots({}, {}).empty());
}

}  // namespace
}  // namespace terrane::shard
