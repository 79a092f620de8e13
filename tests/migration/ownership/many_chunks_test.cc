// What keeps a move cheap on a shard with many chunks.
#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/limits/feature_level.h"
#include "migration/ownership/state_records.h"
#include "ownership_support.h"
#include "support/memory_store.h"

namespace terrane::shard {
namespace {

Ownership WithManyChunks() {
  Ownership ownership;
  ownership.ApplyCreateChunk(Create(), Position(1));
  for (uint32_t i = 100; i < 500; ++i)
    ownership.ApplyCreateChunk(Create({StrCat(i), StrCat(i + 1)}, CopyId(i)), Position(1));
  return ownership;
}

TEST(ManyChunksTest, AViewSharesOtherCopiesAndNeverChanges) {
  Ownership ownership = WithManyChunks();
  const auto expect_isolated = [&](const auto& change) {
    const Ownership view = ownership;  // NOLINT(performance-unnecessary-copy-initialization)
    const std::string before = view.Save().SerializeAsString();
    change();
    EXPECT_EQ(view.Save().SerializeAsString(), before);
    EXPECT_NE(ownership.Save().SerializeAsString(), before);
    EXPECT_EQ(view.OfCopy(CopyId(100)), ownership.OfCopy(CopyId(100)));
  };
  expect_isolated([&] { ownership.Replace(ownership.At(kSourceCopy, "c"), "c", {}, DigestOf("c", "new")); });
  expect_isolated([&] { ownership.ApplyFence(Fence(), Position(2)); });
  expect_isolated([&] { ownership.ApplyFenceReads(FenceReads(Position(2)), Position(3)); });
  expect_isolated([&] { ownership.ApplyRelease(Release(), Position(4)); });
  expect_isolated([&] { ownership.ApplyDropCopy(Drop(kSourceCopy), Position(5)); });
  EXPECT_EQ(ownership.All().size(), 400);
}

TEST(ManyChunksTest, LoadsOneCopyAloneOnceNoOlderProgramCanOutdateItsList) {
  const std::unique_ptr<storage::Store> store = std::make_unique<storage::MemoryStore>(storage::MemoryStoreOptions());
  Ownership ownership = WithManyChunks();
  const auto batch = store->NewBatch();
  const auto restart_and_save = [&] {
    ChunkRecords records = ChunkRecords::Load(*store->View()).value();
    SaveOwnership(&ownership, batch.get(), &records);
  };
  restart_and_save();
  batch->PutState(std::string("slots/\0\0\0\x0a", 10), std::string("\0\0\0\x07", 4));
  ASSERT_TRUE(batch->Commit(Position(1)).ok());
  EXPECT_EQ(StateOf(LoadOwnership(*store->View(), kSourceCopy).value(), kSourceCopy), ChunkState::kOwned);

  SaveFeatureLevel(kFeatureLevel, batch.get());
  restart_and_save();
  ASSERT_TRUE(batch->Commit(Position(2)).ok());
  const Ownership loaded = LoadOwnership(*store->View(), kSourceCopy).value();
  EXPECT_EQ(StateOf(loaded, kSourceCopy), ChunkState::kOwned);
  EXPECT_EQ(loaded.All().size(), 1);

  ASSERT_TRUE(ownership.ApplyDropCopy(Drop(kSourceCopy, {}), Position(3)).ok());
  restart_and_save();
  ASSERT_TRUE(batch->Commit(Position(3)).ok());
  EXPECT_TRUE(LoadOwnership(*store->View(), kSourceCopy).value().OfCopy(kSourceCopy).empty());
}

TEST(ManyChunksTest, TakesAWholeChunkInOneBatchOnceAndNotFromBeforeThePin) {
  Ownership target;
  target.ApplyPrepare(Prepare(), Position(1));
  v1::ImportBatch whole = Batch({}, {});
  whole.set_repair_last(true);
  whole.set_repair_position(99);
  *whole.mutable_repair_range() = ToProto(KeyRange{"b", "c"});
  EXPECT_EQ(target.CheckImportBatch(whole).outcome, Outcome::kConflict);
  *whole.mutable_repair_range() = ToProto(Range());
  EXPECT_EQ(target.CheckImportBatch(whole).outcome, Outcome::kTooOld);
  whole.set_repair_position(110);
  ASSERT_EQ(target.CheckImportBatch(whole).outcome, Outcome::kApplied);
  target.FinishImportBatch(whole);
  EXPECT_EQ(target.CheckImportBatch(whole).outcome, Outcome::kConflict);
  EXPECT_EQ(target.CheckIngest(Segment(Position(110))).outcome, Outcome::kAlready);
  EXPECT_EQ(target.CheckImportBatch(Batch(Position(100), Position(120))).outcome, Outcome::kApplied);
}

}  // namespace
}  // namespace terrane::shard
