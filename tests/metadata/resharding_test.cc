// The record of a resharding, and the decisions that need no shard.
#include "metadata/state/resharding.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "document/builder.h"
#include "metadata/reshard/reshard_plan.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

using v1::Resharding;

class ReshardingRecordTest : public StateFixture {
 protected:
  ReshardingRecordTest() {
    v1::MetadataCommand command;
    command.mutable_raise_level()->set_level(kReshardingLevel);
    Do(command);
    AddShard("s1");
    AddShard("s2");
    source_ = CreateReady("shop.orders");
    command.mutable_start_resharding()->set_collection("shop.orders");
    command.mutable_start_resharding()->mutable_wanted()->set_new_key(document::Builder().Append("k", 1).Finish());
    EXPECT_EQ(Code(command), absl::StatusCode::kOk);
  }

  const v1::Collection& Named() const { return state_.FindCollection("shop.orders")->record; }
  v1::MetadataCommand To(Resharding::Stage stage) const {
    v1::MetadataCommand command;
    v1::MetadataCommand::AdvanceResharding& advance = *command.mutable_advance_resharding();
    advance.set_collection_id(Named().id());
    advance.set_id(Named().resharding().id());
    advance.set_from(Named().resharding().stage());
    advance.set_attempt(Named().resharding().attempt());
    advance.set_to(stage);
    advance.add_shards("s2");
    return command;
  }
  void BringToSwitch() {
    for (const auto stage : {Resharding::CREATING, Resharding::COPYING, Resharding::CATCHING_UP, Resharding::SWITCHING})
      ASSERT_EQ(Code(To(stage)), absl::StatusCode::kOk);
  }
  Applied Wish(v1::ReshardingWish wish) {
    v1::MetadataCommand command;
    command.mutable_steer_resharding()->set_collection("shop.orders");
    command.mutable_steer_resharding()->set_wish(wish);
    return Do(command);
  }

  uint32_t source_ = 0;
};

TEST_F(ReshardingRecordTest, PassesOnTheNameOnlyWithEqualDigests) {
  BringToSwitch();
  v1::MetadataCommand differing = To(Resharding::SWITCHED);
  differing.mutable_advance_resharding()->mutable_target_digest()->set_low(1);
  EXPECT_EQ(Code(differing), absl::StatusCode::kDataLoss);
  EXPECT_EQ(Named().id(), source_);
  const Applied switched = Do(To(Resharding::SWITCHED));
  EXPECT_EQ(Named().replaces(), source_);
  EXPECT_TRUE(KeepsOldDocuments(Named()));
  EXPECT_THAT(switched.delta.dropped_collections(), ::testing::ElementsAre(source_));
  EXPECT_EQ(switched.delta.chunks_size(), 1);
  EXPECT_TRUE(state_.name_changes().back().resharded());
  EXPECT_NE(Wish(v1::CANCEL_RESHARDING).result.code(), 0);
}

TEST_F(ReshardingRecordTest, RefusesTheCommitOfAnAttemptThatHasEnded) {
  BringToSwitch();
  const v1::MetadataCommand late = To(Resharding::SWITCHED);
  EXPECT_EQ(Do(To(Resharding::CATCHING_UP)).delta.chunks_size(), 3);
  EXPECT_EQ(ChunkAt(source_, "a").token(), 2);
  EXPECT_TRUE(Named().resharding().progress().fences_remain());
  ASSERT_EQ(Code(To(Resharding::SWITCHING)), absl::StatusCode::kOk);
  EXPECT_EQ(Code(late), absl::StatusCode::kAborted);
}

TEST_F(ReshardingRecordTest, TellsProxiesTheNewTokensWhenCancelledDuringTheSwitch) {
  BringToSwitch();
  const v1::MetadataCommand late = To(Resharding::SWITCHED);
  EXPECT_EQ(Wish(v1::CANCEL_RESHARDING).delta.chunks_size(), 3);
  EXPECT_EQ(Code(late), absl::StatusCode::kAborted);
  EXPECT_EQ(state_.FindCollection(CollectionId(Named().resharding().target()))->record.state(),
            v1::Collection::DROPPING);
  EXPECT_EQ(Code(SplitCommand(source_, "c")), absl::StatusCode::kFailedPrecondition);
  ASSERT_EQ(Code(To(Resharding::CANCELLED)), absl::StatusCode::kOk);
  EXPECT_EQ(Code(SplitCommand(source_, "c")), absl::StatusCode::kOk);
}

TEST_F(ReshardingRecordTest, CancelsItselfWhenAShardIsRemovedWithItsChunks) {
  BringToSwitch();
  v1::MetadataCommand command;
  command.mutable_remove_shard()->set_name("s2");
  command.mutable_remove_shard()->set_dead(true);
  command.mutable_remove_shard()->set_lost_chunks(2);
  command.mutable_remove_shard()->add_heirs("s1");
  ASSERT_EQ(Code(command), absl::StatusCode::kOk);
  EXPECT_EQ(Named().resharding().stage(), Resharding::CANCELLING);
  EXPECT_EQ(state_.lost_chunks().size(), 1);
}

TEST_F(ReshardingRecordTest, KeepsTheOrderOfEachKeyInItsEntries) {
  std::vector<v1::Change> changes(60);
  for (size_t i = 0; i < changes.size(); ++i) {
    changes[i].set_shard_key(std::string(1, "zha"[i % 3]));
    changes[i].set_id(StrCat(100 + i));
  }
  auto entries = FillEntries(state_.FindCollection("shop.orders")->chunks, changes, /*entry_bytes=*/50);
  std::map<std::string, std::vector<std::string>> ids;
  for (const auto& [shard, list] : entries) {
    EXPECT_GT(list.size(), 2);
    for (const v1::ReshardEntry& entry : list) {
      for (const v1::WriteEntry& part : entry.parts()) {
        for (const v1::Change& change : part.changes()) {
          EXPECT_EQ(part.copy_id(), ChunkAt(source_, change.shard_key()).copy_id());
          EXPECT_EQ(shard, ChunkAt(source_, change.shard_key()).shard());
          ids[change.shard_key()].push_back(change.id());
        }
      }
    }
  }
  for (const char* key : {"a", "h", "z"}) EXPECT_TRUE(ids[key].size() == 20 && std::ranges::is_sorted(ids[key]));
}

TEST(ReshardPlanTest, MakesNoEmptyChunkWhenKeysRepeat) {
  EXPECT_THAT(SplitPointsOfSample({"b", "a", "a", "a", "a", "a", "b", "b"}, 4), ::testing::ElementsAre("b"));
  EXPECT_TRUE(SplitPointsOfSample({}, 4).empty());
}

TEST(ReshardPlanTest, SwitchesWhenRoundsAreShortAndNoLongerShrink) {
  using std::chrono::milliseconds;
  EXPECT_FALSE(IsTimeToSwitch(milliseconds(100), milliseconds(400), milliseconds(2000)));
  EXPECT_FALSE(IsTimeToSwitch(milliseconds(900), milliseconds(900), milliseconds(2000)));
  EXPECT_TRUE(IsTimeToSwitch(milliseconds(20), milliseconds(22), milliseconds(2000)));
}

}  // namespace
}  // namespace terrane::metadata
