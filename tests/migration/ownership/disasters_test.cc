// What a shard does in a forced rollback, and when the metadata service is rebuilt.
#include <gtest/gtest.h>

#include "common/limits/epochs.h"
#include "ownership_support.h"

namespace terrane::shard {
namespace {

v1::SettleEpoch Settlement(uint32_t epoch, std::optional<CopyId> owned) {
  v1::SettleEpoch entry;
  entry.set_epoch(epoch);
  if (!owned) return entry;
  v1::Route& route = *entry.add_owned();
  route.set_copy_id(owned->value());
  *route.mutable_range() = ToProto(Range());
  route.set_token(FirstOfEpoch(epoch));
  return entry;
}

void BeginEpochOn(Ownership& shard, uint32_t epoch) {
  v1::BeginEpoch entry;
  entry.set_epoch(epoch);
  ASSERT_TRUE(shard.ApplyBeginEpoch(entry, Position(200)).ok());
}

TEST(OwnershipInDisasters, TargetTakesNoProofOfAnEarlierEpoch) {
  Ownership target = CaughtUpTarget();
  ASSERT_TRUE(target.ApplyComplete(Complete(Position(120)), Position(3)).ok());
  const RequestRoute committed = To(kTargetCopy, Token(6));
  EXPECT_TRUE(target.CheckKey(committed, "c", false).serves());
  BeginEpochOn(target, 1);
  EXPECT_FALSE(target.CheckKey(committed, "c", false).serves());
  v1::ShardEntry own;
  *own.mutable_own_copy() = Own();
  EXPECT_TRUE(target.RefuseIfOfEarlierEpoch(own));
  ASSERT_TRUE(target.ApplySettleEpoch(Settlement(1, std::nullopt), Position(201)).ok());
  EXPECT_EQ(StateOf(target, kTargetCopy), std::nullopt);
}

TEST(OwnershipInDisasters, FencedSourceOpensOnlyForTheLatestRebuild) {
  Ownership source;
  source.ApplyCreateChunk(Create(), Position(1));
  source.ApplyPin(PinStep(), Position(100));
  ASSERT_TRUE(source.ApplyFence(Fence(), Position(120)).ok());
  BeginEpochOn(source, 1);
  BeginEpochOn(source, 2);
  EXPECT_FALSE(source.ApplySettleEpoch(Settlement(1, std::nullopt), Position(201)).ok());
  EXPECT_EQ(StateOf(source, kSourceCopy), ChunkState::kWriteFenced);
  ASSERT_TRUE(source.ApplySettleEpoch(Settlement(2, kSourceCopy), Position(202)).ok());
  EXPECT_EQ(StateOf(source, kSourceCopy), ChunkState::kOwned);
  EXPECT_FALSE(source.ApplyFence(Fence(kSecondAttempt), Position(203)).ok()) << "a late step of the old service";
  ASSERT_TRUE(source.ApplySettleEpoch(Settlement(2, std::nullopt), Position(204)).ok());
  EXPECT_EQ(StateOf(source, kSourceCopy), ChunkState::kOwned) << "a settlement takes effect once";
}

TEST(OwnershipInDisasters, OldCopyEndsTheLeaseAndStaysHidden) {
  Ownership source;
  source.ApplyCreateChunk(Create(), Position(1));
  source.ApplyPin(PinStep(), Position(100));
  source.ApplyFence(Fence(), Position(120));
  source.ApplyFenceReads(FenceReads(Position(120)), Position(121));
  ASSERT_TRUE(source.ApplyRelease(Release(), Position(122)).ok());
  EXPECT_TRUE(source.KeepsOldCopy(kTargetCopy, "b", kMove.id));
  auto back = OnSource<v1::TakeBack>({MigrationId(8), Attempt(1)});
  back.set_token(8);
  ASSERT_TRUE(source.ApplyTakeBack(back, Position(123)).ok());
  EXPECT_FALSE(source.KeepsOldCopy(kTargetCopy, "b", kMove.id));
  EXPECT_FALSE(source.CheckKey(To(kSourceCopy, kToken), "c", false).serves()) << "a route from before the move";
  EXPECT_TRUE(source.CheckKey(To(kSourceCopy, Token(9)), "c", false).serves());
}

}  // namespace
}  // namespace terrane::shard
