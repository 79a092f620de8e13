// Removal of copies and of parts of copies.
#include "common/base/random.h"
#include "storage/keys.h"
#include "support.h"
#include "support/time_limits.h"

namespace terrane::storage {
namespace {

class DropTest : public StoreTest {
 protected:
  void Fill(CopyId copy, uint64_t from, uint64_t to) {
    auto batch = store_->NewBatch();
    for (uint64_t n = from; n < to; ++n) {
      batch->PutDocument(copy, Key(n), "id", StrCat("document ", n));
      batch->PutRetry(copy, Key(n), "id", kSession, static_cast<int64_t>(n), "r", /*by_statement=*/true);
      batch->PutIndexEntry(copy, 1, Key(1'000'000 - n), Key(n), "id");
    }
    ASSERT_OK(batch->Commit(Next()));
  }
  std::vector<CopyId> Copies() {
    std::vector<CopyId> ids;
    auto copies = store_->ListCopies();
    EXPECT_TRUE(copies.ok());
    for (const CopyOnDisk& copy : *copies) ids.push_back(copy.copy);
    return ids;
  }
};

TEST_F(DropTest, AWholeCopyGoesAndItsNeighboursStay) {
  ASSERT_NO_FATAL_FAILURE(Open());
  for (CopyId copy : {CopyId(6), kCopy, kNeighbour}) {
    BuiltSegment built = Build(copy, 0, 2000, "from a segment ");
    ASSERT_OK(store_->Ingest(built.files));
    Fill(copy, 2000, 2500);
  }
  ASSERT_OK(Drop(kCopy));
  EXPECT_THAT(Copies(), ::testing::ElementsAre(CopyId(6), kNeighbour));
  EXPECT_EQ(Count(CopyId(6)), 2500);
  EXPECT_EQ(Count(kNeighbour), 2500);
  EXPECT_EQ(store_->Reference(kCopy).status().code(), absl::StatusCode::kNotFound);
  ASSERT_OK(Drop(kCopy));  // again
  ASSERT_NO_FATAL_FAILURE(Open());
  EXPECT_THAT(Copies(), ::testing::ElementsAre(CopyId(6), kNeighbour));
}

TEST_F(DropTest, SmallPartsOfALargeCopyWaitForEachOther) {
  options_.disk_usage = [] { return DiskUsage{.total_bytes = 1000 << 20, .free_bytes = 900 << 20}; };
  options_.disk_reserve_bytes = 1;
  ASSERT_NO_FATAL_FAILURE(Open());
  Random random(1);
  std::string noise(100'000, ' ');
  for (char& byte : noise) byte = static_cast<char>(random.Next());
  ASSERT_OK(store_->Ingest(Build(kCopy, 0, 600, noise).files));
  Fill(kCopy, 600, 700);
  std::atomic<int> done = 0;
  for (const uint64_t from : {650, 10, 630})
    store_->ScheduleDrop(kCopy, KeyRange{Key(from), Key(from + 10)}, [&done](const absl::Status&) { ++done; });
  EXPECT_EQ(Count(kCopy), 700);
  // A large part does not wait, and takes them along.
  ASSERT_OK(Drop(kCopy, KeyRange{Key(100), Key(500)}));
  EXPECT_EQ(done, 3);
  EXPECT_EQ(Count(kCopy), 270);
  int entries = 0;
  for (const auto entry = View(kCopy)->IndexEntries(kCopy, 1, KeyRange()); entry->Valid(); entry->Next()) ++entries;
  EXPECT_EQ(entries, 80);
}

class LargePartTest : public DropTest {
 protected:
  static constexpr uint64_t kDocuments = 6000;

  // 60 MB in files of 1 MB.
  void SetUp() override {
    DropTest::SetUp();
    options_.disk_usage = [] { return DiskUsage{.total_bytes = 10'000ULL << 20, .free_bytes = 9000ULL << 20}; };
    ASSERT_NO_FATAL_FAILURE(Open());
    Random random(1);
    std::string noise(10'000, ' ');
    for (uint64_t from = 0; from < kDocuments; from += 100) {
      const auto writer = *store_->NewSegment(kCopy, "m1-a1");
      for (uint64_t n = from; n < from + 100; ++n) {
        for (char& byte : noise) byte = static_cast<char>(random.Next());
        ASSERT_OK(writer->AddDocument(Key(n), "id", noise));
      }
      ASSERT_OK(store_->Ingest(writer->Finish()->files));
    }
    const auto index = *store_->NewSegment(kCopy, "b1");
    for (uint64_t n = 0; n < kDocuments; ++n) ASSERT_OK(index->AddIndexEntry(7, Key(n), Key(n * 7 % kDocuments), "id"));
    ASSERT_OK(store_->Ingest(index->Finish()->files));
    Fill(kCopy, 2990, 3010);
    Fill(kNeighbour, 0, 100);
  }
  int Entries(CopyId copy, uint32_t index) {
    int entries = 0;
    for (const auto entry = View(copy)->IndexEntries(copy, index, KeyRange()); entry->Valid(); entry->Next()) ++entries;
    return entries;
  }
};

TEST_F(LargePartTest, GoesByFilesWithItsIndexEntries) {
  std::atomic<int64_t> work = 0;
  options_.drop_batch_keys = 50;
  ASSERT_NO_FATAL_FAILURE(Open());
  store_->PaceRemovals([&work](int64_t, const std::function<bool()>&) { ++work; });
  const uint64_t before = store_->Statistics().bytes_on_disk;
  ASSERT_OK(Drop(kCopy, KeyRange{Key(50), Key(3000)}));
  EXPECT_LT(store_->Statistics().bytes_on_disk, before * 55 / 100);
  EXPECT_LT(work, 5) << "it has deleted key by key";
  for (int start = 0; start < 2; ++start) {
    EXPECT_EQ(Count(kCopy), 3050);
    EXPECT_EQ(Entries(kCopy, 7), 3050);
    EXPECT_EQ(Entries(kCopy, 1), 10);
    EXPECT_EQ(Entries(kNeighbour, 1), 100);
    EXPECT_EQ(View(kCopy)->FindRetry(std::span(&kCopy, 1), kSession, 2999)->size(), 0U);
    ASSERT_NO_FATAL_FAILURE(Open());
  }
}

TEST_F(LargePartTest, DoesNotWaitForALaterFlushOfABusyStore) {
  options_.table_file_bytes = 1 << 20;
  ASSERT_NO_FATAL_FAILURE(Open());
  const auto began = std::chrono::steady_clock::now();
  ASSERT_OK(Drop(kCopy, KeyRange{Key(0), Key(2000)}));
  Fill(kNeighbour, 100, 200);
  ASSERT_OK(Drop(kCopy));
  EXPECT_TRUE(testing::InTime(std::chrono::steady_clock::now() - began, std::chrono::seconds(15)));
}

TEST_F(LargePartTest, DoesNotWaitBehindASmallCopyOfABusyStore) {
  options_.table_file_bytes = 1 << 20;
  ASSERT_NO_FATAL_FAILURE(Open());
  const auto began = std::chrono::steady_clock::now();
  ASSERT_OK(Drop(kCopy, KeyRange{Key(0), Key(2000)}));
  Fill(kNeighbour, 100, 500);
  store_->ScheduleDrop(kNeighbour, std::nullopt, {});
  ASSERT_OK(Drop(kCopy));
  EXPECT_TRUE(testing::InTime(std::chrono::steady_clock::now() - began, std::chrono::seconds(15)));
}

TEST_F(LargePartTest, T34_WaitsForOlderViews) {
  auto older = View(kCopy);
  std::promise<absl::Status> dropped;
  std::future<absl::Status> done = dropped.get_future();
  store_->ScheduleDrop(kCopy, KeyRange{"", Key(3000)},
                       [&](absl::Status status) { dropped.set_value(std::move(status)); });
  ASSERT_OK(Drop(kNeighbour));  // asked for later: the other one has had its turn
  EXPECT_TRUE(older->GetDocument(kCopy, Key(1500), "id")->has_value());
  EXPECT_EQ(Count(kCopy), kDocuments);
  const auto newer = View(kCopy);
  older.reset();
  ASSERT_OK(done.get());
  EXPECT_EQ(Count(kCopy), 3000);
}

TEST_F(LargePartTest, ChangesNoFileWhileTheFilesRest) {
  std::promise<void> resting;
  std::promise<void> reported;
  std::once_flag first_file;
  store_->PaceRemovals([&](int64_t, const std::function<bool()>&) {
    std::call_once(first_file, [&] {
      reported.set_value();
      resting.get_future().wait();
    });
  });
  const auto second = *store_->NewSegment(kCopy, "b2");
  ASSERT_OK(second->AddIndexEntry(8, Key(1), Key(1), "id"));
  ASSERT_OK(store_->Ingest(second->Finish()->files));
  std::future<absl::Status> done = std::async(std::launch::async, [&] { return Drop(kCopy, KeyRange{"", Key(3000)}); });
  reported.get_future().wait();
  ASSERT_OK(store_->WhileFilesRest([&] {
    const std::vector<LiveFile> before = store_->Tables().List();
    resting.set_value();
    EXPECT_NE(done.wait_for(std::chrono::milliseconds(200)), std::future_status::ready);
    EXPECT_TRUE(std::ranges::equal(before, store_->Tables().List(), {}, &LiveFile::number, &LiveFile::number));
  }));
  ASSERT_OK(done.get());
  EXPECT_EQ(Entries(kCopy, 8), 0);
}

TEST_F(LargePartTest, WaitsForPartsThatAreExpected) {
  store_->ExpectMoreDrops(kCopy, true);
  store_->ScheduleDrop(kCopy, KeyRange{"", Key(3000)}, nullptr);
  ASSERT_OK(Drop(kNeighbour));
  EXPECT_EQ(Count(kCopy), kDocuments);
  store_->ExpectMoreDrops(kCopy, false);
  ASSERT_OK(Drop(kCopy, KeyRange{Key(3000), Key(3010)}));
  EXPECT_EQ(Count(kCopy), 2990);
}

TEST_F(LargePartTest, StopsItsPassWhenMorePartsBeginToLeave) {
  std::promise<void> begun;
  std::once_flag first_file;
  store_->PaceRemovals([&](int64_t, const std::function<bool()>&) {
    std::call_once(first_file, [&] {
      store_->ExpectMoreDrops(kCopy, true);
      begun.set_value();
    });
  });
  std::future<absl::Status> done = std::async(std::launch::async, [&] { return Drop(kCopy, KeyRange{"", Key(3000)}); });
  begun.get_future().wait();
  ASSERT_OK(Drop(kNeighbour));
  EXPECT_EQ(Count(kCopy), kDocuments);
  store_->ExpectMoreDrops(kCopy, false);
  ASSERT_OK(done.get());
  EXPECT_EQ(Count(kCopy), 3000);
}

TEST_F(DropTest, ATinyCopyGoesWithoutAFlush) {
  ASSERT_NO_FATAL_FAILURE(Open());
  for (CopyId copy : {CopyId(6), kCopy, kNeighbour}) Fill(copy, 0, 10);
  const uint64_t files = store_->Statistics().level0_files;
  ASSERT_OK(Drop(kCopy));
  EXPECT_EQ(store_->Statistics().level0_files, files);
  EXPECT_THAT(Copies(), ::testing::ElementsAre(CopyId(6), kNeighbour));
}

TEST_F(DropTest, T34_ACopyIsDroppedWhenItsLastReaderIsGone) {
  ASSERT_NO_FATAL_FAILURE(Open());
  BuiltSegment built = Build(kCopy, 0, 2000, "v");
  ASSERT_OK(store_->Ingest(built.files));
  auto view = View(kCopy);
  auto cursor = view->Documents(kCopy, KeyRange{});
  std::promise<absl::Status> dropped;
  auto done = dropped.get_future();
  store_->ScheduleDrop(kCopy, std::nullopt, [&](absl::Status status) { dropped.set_value(std::move(status)); });
  EXPECT_EQ(store_->Reference(kCopy).status().code(), absl::StatusCode::kNotFound);
  EXPECT_EQ(store_->Statistics().pending_drops, 1u);
  // A get of the view after a drop of files would find nothing.
  ASSERT_OK(Drop(kNeighbour));  // asked for later: the other one has had its turn
  EXPECT_EQ(view->GetDocument(kCopy, Key(1999), "id")->value_or("nothing"), "v1999");
  view.reset();
  int64_t seen = 0;
  for (; cursor->Valid(); cursor->Next()) ++seen;
  EXPECT_EQ(seen, 2000);
  EXPECT_NE(done.wait_for(std::chrono::milliseconds(20)), std::future_status::ready);
  cursor.reset();
  ASSERT_OK(done.get());
  EXPECT_TRUE(Copies().empty());
}

TEST_F(DropTest, T34_AReferenceAloneHoldsTheCopy) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Fill(kCopy, 0, 10);
  auto reference = store_->Reference(kCopy);
  ASSERT_OK(reference);
  std::promise<absl::Status> dropped;
  auto done = dropped.get_future();
  store_->ScheduleDrop(kCopy, std::nullopt, [&](absl::Status status) { dropped.set_value(std::move(status)); });
  ASSERT_OK(Drop(kNeighbour));  // asked for later: the other one has had its turn
  EXPECT_NE(done.wait_for(std::chrono::seconds(0)), std::future_status::ready);
  auto view = store_->View(*std::move(reference));
  EXPECT_TRUE(view->GetDocument(kCopy, Key(1), "id")->has_value());
  view.reset();
  ASSERT_OK(done.get());
}

// After a split one side moved away: its index entries and second-order records lie between those of the other side.
TEST_F(DropTest, T62_HalfACopyGoesWithItsIndexEntriesAndRecords) {
  options_.drop_batch_keys = 50;
  ASSERT_NO_FATAL_FAILURE(Open());
  Fill(kCopy, 0, 400);
  Fill(kNeighbour, 0, 400);
  auto view = View(kCopy);
  ASSERT_OK(Drop(kCopy, KeyRange{Key(100), Key(300)}));
  EXPECT_EQ(Count(kCopy), 200);
  EXPECT_EQ(Count(kCopy, KeyRange{Key(100), Key(300)}), 0);
  EXPECT_EQ(Count(kNeighbour), 400);
  for (int64_t statement : {99, 100, 299, 300}) {
    EXPECT_EQ(View(kCopy)->FindRetry(std::span(&kCopy, 1), kSession, statement)->size(),
              statement < 100 || statement >= 300 ? 1u : 0u);
  }
  EXPECT_EQ(ScanDigest(*view, kCopy, KeyRange{})->documents.count, 400);  // an open view does not see it go
  ASSERT_OK(store_->Reference(kCopy));
  view.reset();
  // No index entry of the part is left: dropping the rest by key leaves nothing at all.
  ASSERT_OK(Drop(kCopy, KeyRange{"", Key(100)}));
  ASSERT_OK(Drop(kCopy, KeyRange{Key(300), std::nullopt}));
  EXPECT_THAT(Copies(), ::testing::ElementsAre(kNeighbour));
}

// A -> B -> A: the chunk is back under a new copy id while the old copy still waits for its readers.
TEST_F(DropTest, T22_AReturningChunkDoesNotMeetItsRemains) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Fill(kCopy, 0, 100);
  auto reader = View(kCopy);
  std::promise<absl::Status> dropped;
  store_->ScheduleDrop(kCopy, std::nullopt, [&](absl::Status status) { dropped.set_value(std::move(status)); });
  BuiltSegment built = Build(CopyId(9), 50, 100, "back");
  ASSERT_OK(store_->Ingest(built.files));
  reader.reset();
  ASSERT_OK(dropped.get_future().get());
  EXPECT_EQ(Count(CopyId(9)), 50);
}

TEST_F(DropTest, AStopForgetsWhatWaits) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Fill(kCopy, 0, 10);
  auto view = View(kCopy);
  store_->ScheduleDrop(kCopy, std::nullopt, [](absl::Status) { FAIL() << "nobody asked any more"; });
  store_.reset();
  EXPECT_TRUE(view->GetDocument(kCopy, Key(1), "id")->has_value());  // a view may outlive the store
  view.reset();
  ASSERT_NO_FATAL_FAILURE(Open());
  EXPECT_EQ(Count(kCopy), 10);
}

}  // namespace
}  // namespace terrane::storage
