// The cursors that queries and repeated writes use.
#include "common/base/random.h"
#include "support.h"

namespace terrane::storage {
namespace {

using CursorsTest = StoreTest;

TEST_F(CursorsTest, SeekTakesTheBeginningOfAnId) {
  Open();
  const auto batch = store_->NewBatch();
  batch->PutDocument(kCopy, "k", "i" + Key(1), "v");
  ASSERT_OK(batch->Commit(Next()));
  const auto cursor = View(kCopy)->Documents(kCopy, {});
  cursor->Seek("k", "i");
  EXPECT_TRUE(cursor->Valid());
}

TEST_F(CursorsTest, RetriesOfAStatementComeInKeyOrderWithinTheRange) {
  Open();
  const auto batch = store_->NewBatch();
  for (uint64_t n = 0; n < 10; ++n) {
    batch->PutRetry(kCopy, Key(n), "id", kSession, static_cast<int64_t>(n % 2), StrCat(n), true);
    batch->PutRetry(kCopy, Key(n), "id", kSession + Key(1), 1, "other", true);
  }
  ASSERT_OK(batch->Commit(Next()));
  const auto read = [&](const KeyRange& range) {
    std::string records;
    for (auto one = View(kCopy)->RetriesOf(kCopy, kSession, 1, range); one->Valid(); one->Next())
      records += one->record();
    return records;
  };
  EXPECT_EQ(read({}), "13579");
  EXPECT_EQ(read({Key(3), Key(7)}), "35");
  EXPECT_EQ(read({Key(3), Key(3)}), "");
}

TEST_F(CursorsTest, ALongQueryGivesEachDocumentAlsoAfterSeeks) {
  Open();
  const auto document = [](uint64_t n) { return std::string(n % 2000, 'x') + Key(n); };
  const auto batch = store_->NewBatch();
  for (uint64_t n = 0; n < 20'000; ++n) batch->PutDocument(kCopy, Key(n), "id", document(n));
  ASSERT_OK(batch->Commit(Next()));
  const auto cursor = View(kCopy)->DocumentsForQuery(kCopy, {});
  for (uint64_t n = 0; n < 20'000; ++n) {
    ASSERT_TRUE(cursor->Valid() && cursor->shard_key() == Key(n) && cursor->document() == document(n)) << n;
    n % 7000 == 0 ? cursor->SeekAfter(cursor->shard_key(), cursor->id()) : cursor->Next();
  }
  EXPECT_FALSE(cursor->Valid());
  ASSERT_OK(cursor->status());
}

TEST_F(CursorsTest, AQueryFillsTheCacheAndLargeScansLeaveHotBlocksInIt) {
  options_.block_cache_bytes = 8 << 20;  // of 16 parts, none of which must get too many hot blocks by chance
  Open();
  const auto older = store_->View();  // otherwise RocksDB rewrites the file at some moment, and its blocks are new
  Random random(1);
  const auto batch = store_->NewBatch();
  for (uint64_t n = 0; n < 20'000; ++n) batch->PutDocument(kCopy, Key(n), "id", random.Bytes(1000));
  ASSERT_OK(batch->Commit(Next()));
  ASSERT_OK(store_->MakeDurable());
  const auto count = [&](uint64_t from, uint64_t to, Reach reach) {
    int documents = 0;
    const auto cursor = (*store_->View(kCopy, reach))->DocumentsForQuery(kCopy, {Key(from), Key(to)});
    for (; cursor->Valid(); cursor->Next()) ++documents;
    return documents;
  };
  EXPECT_EQ(count(0, 200, Reach::kMemory), 0);
  EXPECT_EQ(count(0, 200, Reach::kDisk), 200);
  EXPECT_EQ(count(1000, 20'000, Reach::kDisk), 19'000);
  EXPECT_EQ(count(0, 200, Reach::kMemory), 200);
  for (uint64_t n = 2000; n < 20'000; n += 3000) EXPECT_EQ(count(n, n + 3000, Reach::kDisk), 3000);
  EXPECT_EQ(count(0, 200, Reach::kMemory), 200);
}

}  // namespace
}  // namespace terrane::storage
