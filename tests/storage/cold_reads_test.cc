// Reads of data that is not in the cache.
#include "common/base/directories.h"
#include "common/base/random.h"
#include "common/runtime/disk_faults.h"
#include "storage/store_disk.h"
#include "support.h"

namespace terrane::storage {
namespace {

class ColdReadsTest : public StoreTest {
 protected:
  static constexpr uint64_t kDocuments = 4000;

  // Each copy has many files in one level, and each file has its own index and filter.
  void FillAndForget() {
    ASSERT_NO_FATAL_FAILURE(Open());
    for (uint64_t from = 0; from < kDocuments; from += 200)
      ASSERT_OK(store_->Ingest(Build(kCopy, from, from + 200, std::string(1000, 'x')).files));
    ASSERT_NO_FATAL_FAILURE(Open());
  }
  void UseSlowDisk() {
    options_.faults = MakeDiskFaultStoreDisk(*DiskFaults::Create(*ParseDiskRules("read sst delay 1ms"), {}));
  }
  bool IsInMemory(uint64_t n) { return (*store_->View(kCopy, Reach::kMemory))->GetDocument(kCopy, Key(n), "id").ok(); }
};

TEST_F(ColdReadsTest, AViewOfTheMemoryIsRightOrGivesUpWhenIndexBlocksAreMissing) {
  options_.block_cache_bytes = 100 << 10;
  ASSERT_NO_FATAL_FAILURE(FillAndForget());
  Random random(1);
  int answered = 0;
  int given_up = 0;
  for (int round = 0; round < 2000; ++round) {
    // Near the border between two files.
    const uint64_t from = 200 * (1 + random.Below(19)) - 2;
    ASSERT_NE(Get(kCopy, from + random.Below(4)), "none");
    const auto view = *store_->View(kCopy, Reach::kMemory);
    uint64_t found = 0;
    const auto cursor = view->Documents(kCopy, {Key(from), Key(from + 4)});
    for (; cursor->Valid(); cursor->Next()) ++found;
    ASSERT_TRUE(cursor->status().ok() ? found == 4 : absl::IsAborted(cursor->status())) << round << " " << found;
    ++(cursor->status().ok() ? answered : given_up);
    const auto one = view->GetDocument(kCopy, Key(from + 3), "id");
    ASSERT_TRUE(one.ok() ? one->has_value() : absl::IsAborted(one.status()));
    const std::string first = Key(from), last = Key(from + 3);
    const std::vector<ReadView::DocumentName> names = {{first, "id"}, {last, "id"}};
    const auto both = view->HaveDocuments(kCopy, names);
    ASSERT_TRUE(both.ok() ? (*both)[0] && (*both)[1] : absl::IsAborted(both.status()));
  }
  EXPECT_GT(answered, 10);
  EXPECT_GT(given_up, 10);
  EXPECT_TRUE(fatal_.ok());
}

TEST_F(ColdReadsTest, AQueryBringsAListIntoTheCache) {
  UseSlowDisk();
  ASSERT_NO_FATAL_FAILURE(FillAndForget());
  PrefetchList list;
  for (uint64_t n = 0; n < kDocuments; n += 100) list.AddDocument(kCopy, Key(n), "id");
  std::string document;
  EXPECT_TRUE(View(kCopy)->WouldWaitFor(kCopy, Key(100), "id", &document));
  EXPECT_TRUE(absl::IsAborted((*store_->View(kCopy, Reach::kMemory))->Prefetch(list)));
  ASSERT_OK(View(kCopy)->Prefetch(list));
  for (uint64_t n = 0; n < kDocuments; n += 100) EXPECT_TRUE(IsInMemory(n)) << n;
  EXPECT_FALSE(IsInMemory(50));
  EXPECT_FALSE(View(kCopy)->WouldWaitFor(kCopy, Key(100), "id", &document));
  EXPECT_EQ(document, Get(kCopy, 100));
}

TEST_F(ColdReadsTest, ABatchTellsWhetherItHasWaitedForASlowDisk) {
  UseSlowDisk();
  ASSERT_NO_FATAL_FAILURE(FillAndForget());
  const auto view = View(kCopy);
  const std::string first = Key(100), last = Key(900);
  const std::vector<ReadView::DocumentName> names = {{first, "id"}, {first, "missing"}, {last, "id"}};
  for (const bool is_cold : {true, false}) {
    const std::unique_ptr<DocumentBatch> batch = view->GetDocuments(kCopy, names);
    EXPECT_EQ(batch->has_waited, is_cold);
    EXPECT_EQ(batch->at(0), Get(kCopy, 100));
    EXPECT_EQ(batch->at(1), "");
    EXPECT_EQ(batch->at(2), Get(kCopy, 900));
  }
}

}  // namespace
}  // namespace terrane::storage
