// Several threads link the keys of a large batch. Readers and flushes must still see only whole batches.
#include <array>
#include <atomic>
#include <map>
#include <thread>

#include "common/base/random.h"
#include "support.h"

namespace terrane::storage {
namespace {

class MemtableFillerTest : public StoreTest {
 protected:
  static constexpr uint64_t kKeys = 500;

  // Each document and its only index entry say in which round they were written.
  void WriteRound(uint64_t round) {
    const std::unique_ptr<ApplyBatch> batch = store_->NewBatch();
    for (uint64_t i = 0; i < kKeys; ++i) {
      const std::string key = Key(i * 7919 % kKeys);
      batch->PutDocument(kCopy, key, "id", "an earlier value in the same batch");
      batch->PutDocument(kCopy, key, "id", StrCat(Key(round), std::string(200, 'x')));
      batch->DeleteIndexEntry(kCopy, 1, Key(round - 1), key, "id");
      batch->PutIndexEntry(kCopy, 1, Key(round), key, "id");
    }
    ASSERT_OK(batch->Commit(Position(round)));
  }
  static bool IsWhole(const ReadView& view) {
    const std::string round = Key(view.AppliedPosition().value());
    uint64_t right = 0;
    uint64_t wrong = 0;
    for (const auto cursor = view.Documents(kCopy, KeyRange()); cursor->Valid(); cursor->Next())
      ++(cursor->document().starts_with(round) ? right : wrong);
    for (const auto cursor = view.IndexEntries(kCopy, 1, KeyRange()); cursor->Valid(); cursor->Next())
      ++(cursor->values() == round ? right : wrong);
    return right == 2 * kKeys && wrong == 0;
  }
};

TEST_F(MemtableFillerTest, ViewsAndFlushesHaveWholeBatches) {
  options_.cores = 8;
  ASSERT_NO_FATAL_FAILURE(Open());
  ASSERT_NO_FATAL_FAILURE(WriteRound(1));
  std::atomic<bool> has_ended = false;
  std::thread reader([&] {
    while (!has_ended) EXPECT_TRUE(IsWhole(*View(kCopy)));
  });
  std::thread flusher([&] {
    while (!has_ended) EXPECT_TRUE(store_->MakeDurable().ok());
  });
  for (uint64_t round = 2; round <= 60; ++round) WriteRound(round);
  has_ended = true;
  reader.join();
  flusher.join();
  ASSERT_NO_FATAL_FAILURE(Open());
  EXPECT_EQ(store_->AppliedPosition(), Position(60));
  EXPECT_TRUE(IsWhole(*View(kCopy)));
}

// Keys of all sizes, of which many begin alike, in several versions.
TEST_F(MemtableFillerTest, KeysAreInTheOrderOfTheirBytes) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Random random(1);
  std::map<std::string, std::string> expected;
  for (uint64_t round = 1; round <= 20; ++round) {
    const std::unique_ptr<ApplyBatch> batch = store_->NewBatch();
    for (uint64_t i = random.Below(200); i > 0; --i) {
      std::string name(random.Below(4) == 0 ? 120 + random.Below(20) : 1 + random.Below(20), 'k');
      name[random.Below(name.size())] = std::array{'\0', 'k', '\xff'}[random.Below(3)];
      batch->PutState(name, expected[name] = StrCat(round, " ", i));
    }
    ASSERT_OK(batch->Commit(Position(round)));
  }
  for (const bool is_flushed : {false, true}) {
    ASSERT_TRUE(!is_flushed || store_->MakeDurable().ok()) << "a flush checks the order";
    for (const auto& [name, value] : expected) ASSERT_EQ(*store_->View()->GetState(name), value);
  }
}

}  // namespace
}  // namespace terrane::storage
