// Merges, chunks that replace lost ones, and the records of chunks.
#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "migration/ownership/state_records.h"
#include "ownership_support.h"
#include "support/memory_store.h"

namespace terrane::shard {
namespace {

v1::PrepareCopy PrepareHalf(uint64_t move, const KeyRange& range) {
  auto entry = Step<v1::PrepareCopy>({MigrationId(move), Attempt(1)});
  entry.set_collection_id(kCollection.value());
  *entry.mutable_range() = ToProto(range);
  entry.set_copy_id(kTargetCopy.value());
  entry.set_pin(1);
  entry.set_shared(true);
  return entry;
}

TEST(SharedCopyTest, TakesBothHalvesOfAMergeButNoneOnceItServes) {
  Ownership target;
  EXPECT_EQ(target.ApplyPrepare(PrepareHalf(8, {"m", "x"}), Position(1)).outcome, Outcome::kApplied);
  EXPECT_EQ(target.ApplyPrepare(PrepareHalf(7, {"b", "m"}), Position(2)).outcome, Outcome::kApplied);
  EXPECT_EQ(target.ApplyPrepare(PrepareHalf(8, {"m", "x"}), Position(3)).outcome, Outcome::kAlready);
  EXPECT_EQ(target.OfCopy(kTargetCopy).size(), 2U);
  Ownership owner;
  ASSERT_TRUE(owner.ApplyCreateChunk(Create(Range(), kTargetCopy), Position(1)).ok());
  EXPECT_EQ(owner.ApplyPrepare(PrepareHalf(8, {"m", "x"}), Position(2)).outcome, Outcome::kConflict);
}

TEST(LostChunkTest, IsCreatedOnceAlsoWhereAChunkOfItsCollectionHasLeft) {
  Ownership heir;
  v1::DropCopy drop;
  drop.set_collection_id(kCollection.value());
  drop.set_copy_id(kSourceCopy.value());
  *drop.mutable_range() = ToProto(Range());
  ASSERT_TRUE(heir.ApplyDropCopy(drop, Position(1)).ok());
  v1::CreateChunk create = Create();
  create.set_lost(9);
  EXPECT_EQ(heir.ApplyCreateChunk(create, Position(2)).outcome, Outcome::kApplied);
  ASSERT_TRUE(heir.ApplyDropCopy(drop, Position(3)).ok());
  EXPECT_EQ(heir.ApplyCreateChunk(create, Position(4)).outcome, Outcome::kAlready);
  EXPECT_TRUE(heir.All().empty());
}

TEST(ChunkRecordsTest, WritesOnlyTheChunkThatHasChangedAfterTakingOverTheOldRecord) {
  const std::unique_ptr<storage::Store> store = std::make_unique<storage::MemoryStore>(storage::MemoryStoreOptions());
  Ownership ownership;
  uint64_t position = 0;
  // Returns the bytes of the batch.
  const auto save = [&](ChunkRecords* records) {
    const auto batch = store->NewBatch();
    SaveOwnership(&ownership, batch.get(), records);
    const size_t bytes = batch->SizeBytes();
    EXPECT_TRUE(batch->Commit(Position(++position)).ok());
    EXPECT_EQ(LoadOwnership(*store->View())->Save().SerializeAsString(), ownership.Save().SerializeAsString());
    return bytes;
  };
  const auto range = [](uint32_t i) { return KeyRange{StrCat(1000 + i), StrCat(1001 + i)}; };
  const auto create = [&](uint32_t i) {
    ASSERT_TRUE(ownership.ApplyCreateChunk(Create(range(i), CopyId(i)), Position(1)).ok());
  };
  for (uint32_t i = 1; i <= 500; ++i) create(i);
  const size_t all = save(nullptr);
  ChunkRecords records = *ChunkRecords::Load(*store->View());
  create(501);
  save(&records);
  records = *ChunkRecords::Load(*store->View());
  create(502);
  EXPECT_LT(save(&records), all / 100);
  v1::DropCopy drop;
  drop.set_collection_id(kCollection.value());
  drop.set_copy_id(7);
  *drop.mutable_range() = ToProto(range(7));
  ASSERT_TRUE(ownership.ApplyDropCopy(drop, Position(2)).ok());
  EXPECT_LT(save(&records), all / 100);
}

}  // namespace
}  // namespace terrane::shard
