// Power cuts, failing disks, slow syncs.
#include <atomic>
#include <random>
#include <thread>

#include "support.h"

namespace terrane::storage {
namespace {

class DurabilityTest : public StoreTest {
 protected:
  DurabilityTest() {
    faults_ = FaultInjection::Create();
    options_.faults = faults_;
  }
  void CutAndReopen(uint64_t seed) {
    faults_->PowerCut(seed);
    store_.reset();
    ASSERT_OK(faults_->Restore());
    ASSERT_NO_FATAL_FAILURE(Open());
  }
  // Changes a document and the running digest in the state, as an apply does.
  void Apply(ApplyBatch* batch, std::mt19937_64* random, ChunkDigest* running) {
    std::string key = Key((*random)() % 500);
    auto old = batch->GetDocument(kCopy, key, "id");
    ASSERT_OK(old);
    if (*old) running->SubtractDocument(key, "id", **old);
    if ((*random)() % 4 == 0) {
      batch->DeleteDocument(kCopy, key, "id");
    } else {
      std::string document(100 + (*random)() % 3000, static_cast<char>('a' + (*random)() % 26));
      batch->PutDocument(kCopy, key, "id", document);
      running->AddDocument(key, "id", document);
    }
  }

  std::shared_ptr<FaultInjection> faults_;
};

TEST_F(DurabilityTest, WhatIsMadeDurableSurvivesAPowerCut) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Put(kCopy, 0, 100, "v");
  EXPECT_EQ(*store_->MakeDurable(), Position(1));
  Put(kCopy, 100, 200, "v");
  ASSERT_NO_FATAL_FAILURE(CutAndReopen(0));
  EXPECT_EQ(store_->AppliedPosition(), Position(1));
  EXPECT_EQ(Count(kCopy), 100);
}

TEST_F(DurabilityTest, FlushesThatPileUpAreNoFailure) {
  const auto hangs = std::make_shared<std::atomic<bool>>(false);
  faults_->SetOperationHook([hangs, own = std::this_thread::get_id()] {
    if (std::this_thread::get_id() != own) hangs->wait(true);
  });
  ASSERT_NO_FATAL_FAILURE(Open());
  *hangs = true;
  constexpr int kMemtables = 4;  // then RocksDB stops the writes
  for (int i = 0; i < kMemtables; ++i) {
    Put(kCopy, i, i + 1, "v");
    EXPECT_EQ(store_->MakeDurableSoon().value_or(Position(kMemtables)), Position(0));
  }
  EXPECT_EQ(store_->MakeDurableSoon().status(), absl::OkStatus());
  *hangs = false;
  hangs->notify_all();
  EXPECT_EQ(store_->MakeDurable().value_or(Position(0)), Position(kMemtables));
}

TEST_F(DurabilityTest, TheDirectoriesOfANewStoreSurviveAPowerCut) {
  options_.directory = directory_ / "cluster/s1-a/store";
  ASSERT_NO_FATAL_FAILURE(Open());
  Put(kCopy, 0, 100, "v");
  EXPECT_EQ(*store_->MakeDurable(), Position(1));
  ASSERT_NO_FATAL_FAILURE(CutAndReopen(0));
  EXPECT_EQ(store_->AppliedPosition(), Position(1));
  // An older program has not made this one, or somebody has removed it.
  store_.reset();
  std::filesystem::remove_all(options_.directory / "segments");
  ASSERT_NO_FATAL_FAILURE(Open());
  const BuiltSegment built = Build(kCopy, 200, 300, "v");
  ASSERT_NO_FATAL_FAILURE(CutAndReopen(0));
  ASSERT_OK(store_->Ingest(built.files));
}

// A crash while a checkpoint is installed leaves the old state or the new one.
TEST_F(DurabilityTest, InstallsACheckpointCompletelyOrNotAtAll) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Put(kCopy, 0, 100, "old");
  const std::filesystem::path checkpoint = directory_ / "checkpoint";
  std::filesystem::create_directory(checkpoint);
  ASSERT_OK(store_->TakeCheckpoint(checkpoint));
  ASSERT_OK(store_->MakeDurable());
  ASSERT_OK(store_->InstallCheckpoint(checkpoint));
  ASSERT_NO_FATAL_FAILURE(CutAndReopen(0));
  EXPECT_EQ(store_->AppliedPosition(), Position(1));
  EXPECT_EQ(Count(kCopy), 100);
}

// After any power cut the state is that of one applied position: documents, digest and position belong together.
TEST_F(DurabilityTest, T72_APowerCutLeavesAPrefixOfTheCommits) {
  options_.write_buffer_bytes = 64 << 10;
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    ASSERT_NO_FATAL_FAILURE(Open());
    std::mt19937_64 random(seed);
    ChunkDigest running;
    {
      auto view = View(kCopy);
      running = *ScanDigest(*view, kCopy, KeyRange{});
    }
    Position durable = store_->AppliedPosition();
    auto batch = store_->NewBatch();
    for (int i = 0; i < 400; ++i) {
      for (int n = 0; n < 3; ++n) ASSERT_NO_FATAL_FAILURE(Apply(batch.get(), &random, &running));
      batch->PutState("digest", running.ToString());
      ASSERT_OK(batch->Commit(Next()));
      if (i == 150) durable = *store_->MakeDurable();
    }
    batch.reset();
    ASSERT_NO_FATAL_FAILURE(CutAndReopen(seed));
    EXPECT_GE(store_->AppliedPosition(), durable) << "seed " << seed;
    auto view = View(kCopy);
    EXPECT_EQ(ScanDigest(*view, kCopy, KeyRange{})->ToString(), view->GetState("digest")->value()) << "seed " << seed;
  }
}

// The ingest is durable at once; the commits before it must be so too, or a replay would meet the future on disk.
TEST_F(DurabilityTest, T61_AnIngestMakesWhatWasBeforeDurable) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Put(kNeighbour, 0, 10, "before");
  BuiltSegment built = Build(kCopy, 0, 100, "v");
  ASSERT_OK(store_->Ingest(built.files));
  ASSERT_NO_FATAL_FAILURE(CutAndReopen(0));
  EXPECT_EQ(store_->AppliedPosition(), Position(1));
  EXPECT_EQ(Count(kNeighbour), 10);
  EXPECT_EQ(Count(kCopy), 100);
  ASSERT_OK(store_->Ingest(built.files));  // the files are there for the replay
}

TEST_F(DurabilityTest, ADropMakesWhatWasBeforeDurable) {
  ASSERT_NO_FATAL_FAILURE(Open());
  BuiltSegment built = Build(kCopy, 0, 100, "v");
  ASSERT_OK(store_->Ingest(built.files));
  Put(kNeighbour, 0, 10, "the entry that drops");
  ASSERT_OK(Drop(kCopy));
  ASSERT_NO_FATAL_FAILURE(CutAndReopen(0));
  EXPECT_EQ(store_->AppliedPosition(), Position(1));
}

// Whatever first position a power cut leaves, the entries from there on are there.
TEST_F(DurabilityTest, TrimmingTheOplogIsDurableBeforeItsFilesGo) {
  ASSERT_NO_FATAL_FAILURE(Open());
  for (uint64_t p = 1; p <= 100; ++p) {
    auto batch = store_->NewBatch();
    batch->PutOplog(Position(p), std::string(1000, 'x'));
    ASSERT_OK(batch->Commit(Position(p)));
    if (p % 10 == 0) ASSERT_OK(store_->MakeDurable());  // a file of its own
  }
  const auto cut_and_check = [&](uint64_t first) {
    ASSERT_NO_FATAL_FAILURE(CutAndReopen(0));
    EXPECT_EQ(store_->FirstOplogPosition(), Position(first));
    const auto view = store_->View();
    const auto cursor = view->Oplog(Position(first));
    ASSERT_OK(cursor);
    uint64_t position = first;
    for (; (*cursor)->Valid(); (*cursor)->Next()) EXPECT_EQ((*cursor)->position(), Position(position++));
    EXPECT_EQ(position, 101u);
  };
  ASSERT_OK(store_->TrimOplog(Position(50)));
  ASSERT_NO_FATAL_FAILURE(cut_and_check(1));
  ASSERT_OK(store_->TrimOplog(Position(50)));
  ASSERT_OK(store_->MakeDurable());
  const uint64_t before = store_->Statistics().bytes_on_disk;
  ASSERT_OK(store_->TrimOplog(Position(51)));
  EXPECT_LT(store_->Statistics().bytes_on_disk, before);
  ASSERT_NO_FATAL_FAILURE(cut_and_check(50));
}

TEST_F(DurabilityTest, T50_TheFirstFailedWriteIsTheLast) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Put(kCopy, 0, 10, "v");
  faults_->FailWrites();
  auto batch = store_->NewBatch();
  batch->PutDocument(kCopy, Key(1), "id", "lost");
  ASSERT_OK(batch->Commit(Next()));
  const absl::Status failed = store_->MakeDurable().status();
  EXPECT_FALSE(failed.ok());
  EXPECT_EQ(failed.code(), absl::StatusCode::kResourceExhausted) << failed;
  ASSERT_FALSE(fatal_.ok());
  faults_->FailWrites(false);  // what is tried again would succeed
  EXPECT_FALSE(store_->MakeDurable().ok());
  batch->PutDocument(kCopy, Key(1), "id", "again");
  const absl::Status refused = batch->Commit(Next());
  EXPECT_FALSE(refused.ok());
  EXPECT_NE(MessageOf(refused).find(MessageOf(fatal_)), std::string_view::npos)
      << refused << " does not say " << fatal_;
  EXPECT_EQ(store_->AppliedPosition(), Position(2));
}

TEST_F(DurabilityTest, SyncsCanBeMadeSlow) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Put(kCopy, 0, 1, "v");
  faults_->SetSyncDelay(std::chrono::milliseconds(20));
  uint64_t before = faults_->Syncs();
  auto start = std::chrono::steady_clock::now();
  ASSERT_OK(store_->MakeDurable());
  EXPECT_GE(std::chrono::steady_clock::now() - start, std::chrono::milliseconds(20));
  EXPECT_GE(faults_->Syncs(), before + 1);
}

}  // namespace
}  // namespace terrane::storage
