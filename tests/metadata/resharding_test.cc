// The record of a resharding, and the decisions that need no shard.
#include "metadata/state/resharding.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "document/builder.h"
#include "metadata/reshard/reshard_layout.h"
#include "metadata/reshard/reshard_places.h"
#include "metadata/reshard/reshard_plan.h"
#include "net/rpc/reshard_entries.h"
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

TEST_F(ReshardingRecordTest, CutsAtTheBordersOfZonesAndGivesThemToTheirShards) {
  Resharding record;
  v1::Zone& zone = *record.add_zones();
  zone.set_name("eu");
  zone.mutable_range()->set_min("c");
  zone.mutable_range()->set_max("f");
  EXPECT_TRUE(absl::IsInvalidArgument(CheckPlacesOfResharding(state_, record)));
  v1::MetadataCommand tag;
  tag.mutable_tag_shard()->set_name("s2");
  tag.mutable_tag_shard()->add_add("eu");
  Do(tag);
  EXPECT_TRUE(CheckPlacesOfResharding(state_, record).ok());
  v1::MetadataCommand::AdvanceResharding target;
  EXPECT_TRUE(absl::IsUnavailable(LayOutChunks(state_, record.zones(), {}, {"s1"}, &target)));
  ASSERT_TRUE(LayOutChunks(state_, record.zones(), {"b", "c", "d"}, {"s1", "s2"}, &target).ok());
  EXPECT_THAT(target.split_points(), ::testing::ElementsAre("b", "c", "d", "f"));
  EXPECT_THAT(target.shards(), ::testing::ElementsAre("s1", "s2", "s2", "s2", "s1"));
  record.add_shards("s1");
  EXPECT_TRUE(absl::IsInvalidArgument(CheckPlacesOfResharding(state_, record)));
}

TEST(ReshardLayoutTest, AddsAnIndexOnIdOnlyForAGlobalIndex) {
  const auto key = [](const char* field) { return document::Builder().Append(field, 1).Finish(); };
  v1::Collection source;
  const auto adds = [&](const char* field) {
    return IdIndexOfTarget(source, *document::ShardKeyPattern::Parse(key(field))).has_value();
  };
  source.add_indexes()->set_key(key("mail"));
  EXPECT_FALSE(adds("k"));
  source.mutable_indexes(0)->set_unique(true);
  EXPECT_TRUE(adds("k"));
  EXPECT_FALSE(adds("mail"));
  EXPECT_FALSE(adds("_id"));
  source.add_indexes()->set_name("_id_");
  EXPECT_FALSE(adds("k"));
}

TEST_F(ReshardingRecordTest, KeepsTheOrderOfEachKeyInItsEntries) {
  google::protobuf::RepeatedPtrField<v1::Change> changes;
  for (int i = 0; i < 60; ++i) {
    changes.Add()->set_shard_key(std::string(1, "zha"[i % 3]));
    changes[i].set_id(StrCat(100 + i));
  }
  google::protobuf::RepeatedPtrField<v1::Route> routes;
  for (const auto& [min, chunk] : state_.FindCollection("shop.orders")->chunks) {
    v1::Route& route = *routes.Add();
    route.set_shard(chunk.shard());
    route.set_copy_id(chunk.copy_id());
    *route.mutable_range() = chunk.range();
  }
  auto entries = rpc::FillEntries(routes, {}, changes, /*entry_bytes=*/50);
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

TEST(ReshardPlanTest, GivesEachShardItsPlaceWhenAnOlderVersionHasBegunTheCopy) {
  ChunkTable chunks;
  for (const auto& [min, shard] : {std::pair("", "s1"), {"b", "s2"}, {"c", "s3"}, {"d", "s3"}, {"e", "s2"}}) {
    v1::Chunk chunk;
    chunk.mutable_range()->set_min(min);
    chunk.set_shard(shard);
    chunks.Add(chunk);
  }
  v1::ReshardingProgress progress;
  progress.set_chunk("c");
  progress.set_resume("half");
  SetPlacesOfCopy(PlacesOfCopy(progress, chunks), &progress);
  EXPECT_EQ(PlacesOfCopy(progress, chunks).ShortDebugString(),
            R"(places { shard: "s3" chunk: "c" resume: "half" } places { shard: "s2" chunk: "e" })");
  EXPECT_FALSE(progress.has_retries());
  SetPlacesOfCopy({}, &progress);
  EXPECT_TRUE(progress.has_retries());
  EXPECT_EQ(PlacesOfCopy(progress, chunks).ShortDebugString(),
            R"(places { shard: "s1" } places { shard: "s2" chunk: "b" } places { shard: "s3" chunk: "c" })");
}

TEST(ReshardPlanTest, SharesTheLimitsAmongTheSenders) {
  EXPECT_EQ(PaceOfSenders({}, 4, 4).most_mb_per_s(), 0);
  EXPECT_EQ(PaceOfSenders({.shard_mb_per_s = 8}, 1, 4).most_mb_per_s(), 8);
  EXPECT_EQ(PaceOfSenders({.shard_mb_per_s = 8}, 4, 1).most_mb_per_s(), 2);
  EXPECT_EQ(PaceOfSenders({.shard_mb_per_s = 8, .cluster_mb_per_s = 12}, 4, 4).most_mb_per_s(), 3);
  EXPECT_EQ(PaceOfSenders({.least_mb_per_s = 7}, 4, 4).least_mb_per_s(), 7);
}

TEST(ReshardPlanTest, BuildsWithoutUniquenessUnderAnEarlierRevision) {
  v1::SetIndexesStep last;
  last.mutable_entry()->set_schema_revision(9);
  last.mutable_entry()->add_indexes()->set_unique(true);
  const v1::SetIndexes build = BuildStepBefore(last).entry();
  EXPECT_LT(build.schema_revision(), 9);
  EXPECT_FALSE(build.indexes(0).unique());
}

TEST(ReshardPlanTest, GivesUpWhenABuildFailsUnlessTheIndexHadFailedBefore) {
  v1::IndexesStatus status;
  v1::CopyIndex& index = *status.add_indexes();
  index.mutable_definition()->set_name("n_1");
  EXPECT_EQ(CheckNoBuildFailed("s2", status), absl::OkStatus());
  index.set_state(v1::CopyIndex::FAILED);
  index.set_problem("no space");
  EXPECT_EQ(CheckNoBuildFailed("s2", status), absl::InvalidArgumentError("shard s2 cannot build index n_1: no space"));
  index.mutable_definition()->set_state(v1::Index::FAILED);
  EXPECT_EQ(CheckNoBuildFailed("s2", status), absl::OkStatus());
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
