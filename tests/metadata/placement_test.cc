// The commands for merges, pins, zones, drains and removed shards.
#include <gmock/gmock.h>

#include "metadata/health/shard_warnings.h"
#include "metadata/server/event_parts.h"
#include "migration/ranges.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

using absl::StatusCode;

class PlacementTest : public StateFixture {
 protected:
  void SetUp() override {
    v1::MetadataCommand raise;
    raise.mutable_raise_level()->set_level(kPlacementLevel);
    Do(raise);
    for (const char* shard : {"s1", "s2", "s3"}) AddShard(shard);
    id_ = CreateReady("a.b");
  }
  void TearDown() override {
    const absl::StatusOr<State> again = State::FromProto(state_.ToProto());
    ASSERT_TRUE(again.ok()) << again.status();
    EXPECT_EQ(again->ChunksOfShards(), state_.ChunksOfShards());
    EXPECT_EQ(again->lost_chunks().size(), state_.lost_chunks().size());
    EXPECT_EQ(again->history().size(), state_.history().size());
  }

  v1::MetadataCommand MergeCommand(const std::string& key, const std::string& target = "s1") {
    v1::MetadataCommand command;
    command.mutable_merge_chunks()->set_collection_id(id_);
    *command.mutable_merge_chunks()->mutable_left() = ChunkAt(id_, key).range();
    *command.mutable_merge_chunks()->mutable_right() = ChunkAt(id_, ChunkAt(id_, key).range().max()).range();
    command.mutable_merge_chunks()->set_target(target);
    return command;
  }
  v1::MetadataCommand PlannedMove(const std::string& key, const std::string& target) {
    v1::MetadataCommand command = StartCommand(id_, key, target);
    command.set_note("a test");
    command.mutable_start_migration()->set_cause("a test");
    return command;
  }
  static v1::MetadataCommand RemoveCommand(const std::string& name, std::optional<int> lost = {}) {
    v1::MetadataCommand command;
    command.mutable_remove_shard()->set_name(name);
    command.mutable_remove_shard()->set_dead(lost.has_value());
    command.mutable_remove_shard()->set_lost_chunks(lost.value_or(0));
    command.mutable_remove_shard()->add_heirs(name == "s3" ? "s2" : "s3");
    return command;
  }
  StatusCode Replace(uint64_t lost) {
    v1::MetadataCommand command;
    command.mutable_replace_lost_chunk()->set_id(lost);
    command.mutable_replace_lost_chunk()->set_schema_revision(state_.FindCollection("a.b")->record.schema_revision());
    return Code(command);
  }

  uint32_t id_ = 0;
};

TEST_F(PlacementTest, MergesHalvesOfOneCopyAtOnceWithTheGreaterToken) {
  v1::MetadataCommand split;
  split.mutable_split_chunk()->set_collection_id(id_);
  *split.mutable_split_chunk()->mutable_range() = ChunkAt(id_, "a").range();
  split.mutable_split_chunk()->set_at("c");
  split.mutable_split_chunk()->set_expected_token(1);
  Do(split);
  const uint64_t move = StartMove(id_, "d", "s2");
  BringTo(move, Stage::kFencing);
  Do(EndCommand(move, 1, true));
  EXPECT_EQ(Code(MergeCommand("a")), StatusCode::kFailedPrecondition);
  Advance(move, Stage::kAborted);
  const Applied merged = Do(MergeCommand("a"));
  ASSERT_EQ(merged.delta.chunks_size(), 1);
  EXPECT_EQ(merged.delta.chunks(0).range().max(), "g");
  EXPECT_EQ(ChunkAt(id_, "a").token(), 2U);
}

TEST_F(PlacementTest, MergesOtherChunksByTwoMovesThatCopyBeforeEitherServes) {
  const uint64_t first = Do(MergeCommand("a")).result.migration().id();
  const uint64_t second = Record(first).partner();
  EXPECT_EQ(Record(first).target_copy(), Record(second).target_copy());
  BringTo(first, Stage::kCatchingUp);
  BringTo(second, Stage::kCopying);
  EXPECT_EQ(Code(AdvanceCommand(first, Stage::kVerifying)), StatusCode::kAborted);
  BringTo(second, Stage::kCatchingUp);
  BringTo(first, Stage::kDone);
  EXPECT_EQ(state_.chunk_count(), 3U);
  BringTo(second, Stage::kDone);
  EXPECT_EQ(ChunkAt(id_, "a").range().max(), "p");
  EXPECT_EQ(ChunkAt(id_, "h").shard(), "s1");
}

TEST_F(PlacementTest, AbortsBothHalvesOfAMerge) {
  const uint64_t first = Do(MergeCommand("a")).result.migration().id();
  Do(EndCommand(first, 1, true));
  EXPECT_EQ(StageOf(Record(first).partner()), Stage::kAborting);
}

TEST_F(PlacementTest, AMoveByHandPinsItsChunkAtTheCommit) {
  v1::MetadataCommand by_hand = StartCommand(id_, "a", "s3");
  by_hand.mutable_start_migration()->set_pins(true);
  const uint64_t move = Do(by_hand).result.migration().id();
  EXPECT_FALSE(ChunkAt(id_, "a").pinned());
  BringTo(move, Stage::kDone);
  EXPECT_EQ(Code(PlannedMove("a", "s1")), StatusCode::kFailedPrecondition);
  EXPECT_TRUE(state_.history().empty());
}

TEST_F(PlacementTest, ADrainingShardGetsNoChunkAndStaysDrainingWhenItsReplicasChange) {
  const uint64_t move = Do(PlannedMove("a", "s3")).result.migration().id();
  EXPECT_EQ(state_.history().back().migration_id(), move);
  v1::MetadataCommand drain;
  drain.mutable_drain_shards()->add_names("s3");
  Do(drain);
  EXPECT_EQ(StageOf(move), Stage::kAborting);
  v1::MetadataCommand members;
  members.mutable_register_shard()->set_name("s3");
  members.mutable_register_shard()->set_configuration(7);
  *members.mutable_register_shard()->mutable_replicas() = state_.FindShard("s3")->replicas();
  EXPECT_EQ(Code(members), StatusCode::kOk);
  EXPECT_EQ(Code(StartCommand(id_, "h", "s3")), StatusCode::kFailedPrecondition);
  drain.mutable_drain_shards()->add_names("s1");
  drain.mutable_drain_shards()->add_names("s2");
  EXPECT_EQ(Code(drain), StatusCode::kFailedPrecondition);
}

TEST_F(PlacementTest, RemovesOnlyAShardWithoutChunksAndMovesAndNeverTakesItBack) {
  EXPECT_EQ(Code(RemoveCommand("s1")), StatusCode::kFailedPrecondition);
  const uint64_t move = StartMove(id_, "a", "s3");
  EXPECT_EQ(Code(RemoveCommand("s3")), StatusCode::kFailedPrecondition);
  Do(EndCommand(move, 1, true));
  Advance(move, Stage::kAborted);
  v1::MetadataCommand again;
  again.mutable_register_shard()->set_name("s3");
  *again.mutable_register_shard()->mutable_replicas() = state_.FindShard("s3")->replicas();
  EXPECT_THAT(Do(RemoveCommand("s3")).delta.removed_shards(), ::testing::ElementsAre("s3"));
  state_ = *State::FromProto(state_.ToProto());
  EXPECT_EQ(Do(again).result.detail().reason(), v1::ErrorDetail::SHARD_REMOVED);
}

TEST_F(PlacementTest, GivesALostChunkANewCopyAndTokenAfterItsMoveHasEnded) {
  const uint64_t move = StartMove(id_, "h", "s1");
  BringTo(move, Stage::kFencing);
  const v1::Chunk before = ChunkAt(id_, "h");
  EXPECT_EQ(Code(RemoveCommand("s2", 0)), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Code(RemoveCommand("s2", 1)), StatusCode::kOk);
  EXPECT_NE(Code(CommitCommand(move, 1)), StatusCode::kOk);
  const uint64_t lost = state_.lost_chunks().begin()->first;
  EXPECT_EQ(Replace(lost), StatusCode::kAborted);
  Advance(move, Stage::kAborted);
  v1::MetadataCommand forget;
  forget.mutable_forget_migrations()->set_below(lost + 1);
  EXPECT_EQ(Code(forget), StatusCode::kFailedPrecondition) << "the heir would take the step for a late one";
  // The heir dies too.
  EXPECT_EQ(Code(RemoveCommand("s3")), StatusCode::kFailedPrecondition);
  v1::MetadataCommand heir_too = RemoveCommand("s3", 0);
  heir_too.mutable_remove_shard()->set_heirs(0, "s1");
  EXPECT_EQ(Code(heir_too), StatusCode::kOk);
  EXPECT_EQ(Replace(state_.lost_chunks().begin()->first), StatusCode::kOk);
  EXPECT_EQ(ChunkAt(id_, "h").shard(), "s1");
  EXPECT_EQ(ChunkAt(id_, "h").token(), before.token() + 2);
  EXPECT_NE(ChunkAt(id_, "h").copy_id(), before.copy_id());
}

TEST_F(PlacementTest, ANewZoneReplacesTheOldOnesInItsRange) {
  const auto set = [&](const std::string& name, const KeyRange& range) {
    v1::MetadataCommand command;
    command.mutable_set_zone()->set_collection("a.b");
    command.mutable_set_zone()->mutable_zone()->set_name(name);
    *command.mutable_set_zone()->mutable_zone()->mutable_range() = migration::ToProto(range);
    std::string text;
    const Applied applied = Do(command);
    for (const v1::Zone& zone : applied.result.collection().zones())
      StrAppend(&text, zone.range().min(), "-", zone.range().max(), ":", zone.name(), " ");
    return text;
  };
  EXPECT_EQ(set("eu", {"", std::nullopt}), "-:eu ");
  EXPECT_EQ(set("us", {"c", "f"}), "-c:eu c-f:us f-:eu ");
  EXPECT_EQ(set("", {"", "d"}), "d-f:us f-:eu ");
}

TEST(ShardWarningsTest, NamesAFailureDomainThatWouldStopTheShard) {
  v1::Shard shard;
  shard.set_name("s1");
  for (uint64_t id = 1; id <= 3; ++id) {
    shard.add_replicas()->set_replica_id(id);
    (*shard.mutable_failure_domains())[id] = StrCat("rack-", id);
  }
  EXPECT_THAT(WarningsAbout(shard, {}), ::testing::IsEmpty());
  (*shard.mutable_failure_domains())[3] = "rack-1";
  EXPECT_THAT(WarningsAbout(shard, {}), ::testing::ElementsAre(::testing::HasSubstr("stops if rack-1 fails")));
}

TEST(EventPartsTest, ThePartsAreTheEventAgain) {
  for (const int chunks : {1, kChunksInAPart, 2 * kChunksInAPart + 1}) {
    const auto event = std::make_shared<v1::WatchEvent>();
    event->set_revision(9);
    event->set_snapshot(true);
    event->add_collections()->set_id(1);
    event->add_dropped_collections(2);
    event->add_shards()->set_name("s1");
    event->add_removed_shards("s2");
    event->add_metadata("m:1");
    event->mutable_users();
    for (int i = 0; i < chunks; ++i) event->add_chunks()->set_copy_id(static_cast<uint32_t>(i));
    EventParts parts(event);
    v1::WatchEvent merged;
    while (const SharedEvent part = parts.Next()) {
      EXPECT_LE(part->chunks_size(), kChunksInAPart);
      merged.MergeFrom(*part);
      merged.set_more(part->more());
    }
    EXPECT_EQ(merged.SerializeAsString(), event->SerializeAsString());
  }
}

}  // namespace
}  // namespace terrane::metadata
