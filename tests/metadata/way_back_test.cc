// The records of a reversible move and of its way back. The fixture checks all invariants and receipts after each command.
#include <gtest/gtest.h>

#include "common/limits/feature_level.h"
#include "migration/next_step.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class WayBackTest : public StateFixture {
 protected:
  static constexpr auto kOk = absl::StatusCode::kOk;
  static constexpr auto kRefused = absl::StatusCode::kFailedPrecondition;

  void SetUp() override { BeginAt(kWayBackLevel); }
  void BeginAt(uint32_t level) {
    v1::MetadataCommand raise;
    raise.mutable_raise_level()->set_level(level);
    Do(raise);
    for (const char* shard : {"s1", "s2", "s3"}) AddShard(shard);
    collection_ = CreateReady("a.b");
    v1::MetadataCommand start = StartCommand(collection_, "a", "s2");
    start.mutable_start_migration()->set_reversible_ms(1000);
    move_ = Do(start).result.migration().id();
    Reach(move_, Stage::kFencing);
    ASSERT_EQ(Commit(move_), kOk);
  }
  void Reach(uint64_t id, Stage stage) {
    while (StageOf(id) != stage && !HasFailure()) Advance(id, static_cast<Stage>(Record(id).stage() + 1));
  }
  absl::StatusCode Commit(uint64_t id) {
    v1::MetadataCommand command;
    auto* commit = command.mutable_commit_migration();
    commit->set_id(id);
    commit->set_attempt(Record(id).attempt());
    commit->set_fence(10);
    commit->set_read_fence(11);
    commit->set_complete(7);
    commit->set_schema_revision(Record(id).schema_revision());
    return Code(command);
  }
  absl::StatusCode Wish(v1::Migration::Wish wish) {
    v1::MetadataCommand command;
    command.mutable_wish_way_back()->set_id(move_);
    command.mutable_wish_way_back()->set_wish(wish);
    return Code(command);
  }
  uint64_t OpenWindow() {
    Advance(move_, Stage::kReversible);
    Reach(Record(move_).way_back(), Stage::kVerifying);
    return Record(move_).way_back();
  }
  const v1::Chunk& Chunk() const { return ChunkAt(collection_, "a"); }

  uint32_t collection_ = 0;
  uint64_t move_ = 0;
};

class ForcedWayBackTest : public WayBackTest {
 protected:
  void SetUp() override { BeginAt(kVersion03Level); }
  absl::StatusCode Change(const std::function<void(v1::LossChange&)>& fill) {
    v1::MetadataCommand command;
    fill(*command.mutable_change_loss());
    return Code(command);
  }
};

TEST_F(ForcedWayBackTest, KeepsTheChunkClosedUntilItIsChecked) {
  OpenWindow();
  for (int repeated = 0; repeated < 2; ++repeated)
    ASSERT_EQ(Change([this](auto& change) { change.mutable_force_rollback()->set_move(move_); }), kOk);
  ASSERT_EQ(state_.lost_chunks().size(), 1U);
  const v1::LostChunk lost = state_.lost_chunks().begin()->second;
  v1::MetadataCommand open;
  open.mutable_replace_lost_chunk()->set_id(lost.id());
  open.mutable_replace_lost_chunk()->set_schema_revision(
      state_.FindCollection(CollectionId(collection_))->record.schema_revision());
  const auto advance = [&](v1::LostChunk::Stage from) {
    return Change([&](v1::LossChange& change) {
      change.mutable_advance()->add_ids(lost.id());
      change.mutable_advance()->set_from(from);
    });
  };
  advance(v1::LostChunk::INDEXING);
  EXPECT_EQ(state_.lost_chunks().at(lost.id()).stage(), v1::LostChunk::INDEXING) << "the lease may still hold";
  Change([&](v1::LossChange& change) {
    change.mutable_prepared()->set_id(lost.id());
    change.mutable_prepared()->set_complete_ms(5);
  });
  advance(v1::LostChunk::INDEXING);
  EXPECT_NE(Code(open), kOk);
  EXPECT_NE(Code(StartCommand(collection_, "a", "s3")), kOk);
  EXPECT_EQ(Change([](auto& change) { change.set_dismiss("s2"); }), kRefused);
  advance(v1::LostChunk::CHECKING);
  ASSERT_EQ(Code(open), kOk);
  EXPECT_EQ(Chunk().shard(), "s1");
  EXPECT_EQ(Chunk().copy_id(), Record(move_).source_copy());
  EXPECT_GT(Chunk().token(), lost.hidden_token());
  EXPECT_EQ(state_.losses().at("s2").complete_ms(), 5);
  EXPECT_EQ(Change([](auto& change) { change.set_dismiss("s2"); }), kOk);
}

TEST_F(WayBackTest, GivesTheChunkBackToItsOldCopyWithAGreaterToken) {
  EXPECT_EQ(Wish(v1::Migration::ROLLBACK), kRefused) << "the window is not open yet";
  const uint64_t back = OpenWindow();
  const uint64_t token = Chunk().token();
  EXPECT_NE(Code(AdvanceCommand(back, Stage::kFencing)), kOk) << "there is no wish";
  EXPECT_NE(Code(AdvanceCommand(move_, Stage::kCleaning)), kOk);
  ASSERT_EQ(Wish(v1::Migration::ROLLBACK), kOk);
  EXPECT_EQ(StageOf(move_), Stage::kRollingBack);
  EXPECT_EQ(Wish(v1::Migration::NO_WISH), kRefused) << "a rollback is not cancelled by the way";
  Advance(back, Stage::kFencing);
  ASSERT_EQ(Commit(back), kOk);
  EXPECT_EQ(Wish(v1::Migration::NO_WISH), kRefused);
  Reach(back, Stage::kDone);
  EXPECT_EQ(StageOf(move_), Stage::kRolledBack);
  EXPECT_EQ(Chunk().shard(), "s1");
  EXPECT_EQ(Chunk().copy_id(), Record(move_).source_copy());
  EXPECT_EQ(Chunk().token(), token + 1);
  EXPECT_EQ(Chunk().migration_id(), 0);
}

TEST_F(WayBackTest, CommitsNoRehearsal) {
  const uint64_t back = OpenWindow();
  ASSERT_EQ(Wish(v1::Migration::REHEARSAL), kOk);
  Advance(back, Stage::kFencing);
  EXPECT_NE(Commit(back), kOk);
  v1::MetadataCommand end = EndCommand(back, 1, /*abort=*/false);
  end.mutable_end_attempt()->mutable_rehearsal()->set_attempt(1);
  ASSERT_EQ(Code(end), kOk);
  EXPECT_TRUE(migration::WaitsForWish(Record(back)));
  EXPECT_EQ(Record(move_).rehearsal().attempt(), 1);
  EXPECT_EQ(Chunk().shard(), "s2");
}

TEST_F(WayBackTest, KeepsTheWindowOpenWhenARollbackFails) {
  const uint64_t back = OpenWindow();
  ASSERT_EQ(Wish(v1::Migration::ROLLBACK), kOk);
  for (uint32_t attempt = 1; attempt <= migration::kMaxAttempts; ++attempt) {
    EXPECT_EQ(StageOf(move_), Stage::kRollingBack);
    Reach(back, Stage::kFencing);
    ASSERT_EQ(Code(EndCommand(back, attempt, /*abort=*/false)), kOk);
  }
  EXPECT_EQ(StageOf(move_), Stage::kReversible);
  EXPECT_EQ(Wish(v1::Migration::ROLLBACK), kOk);
}

TEST_F(WayBackTest, ClosesTheWindowWhenTheCollectionIsDroppedDuringARollback) {
  const uint64_t back = OpenWindow();
  ASSERT_EQ(Wish(v1::Migration::ROLLBACK), kOk);
  Advance(back, Stage::kFencing);
  v1::MetadataCommand drop;
  drop.mutable_drop_collection()->set_name("a.b");
  ASSERT_EQ(Code(drop), kOk);
  EXPECT_NE(Commit(back), kOk);
  EXPECT_EQ(StageOf(move_), Stage::kCleaning);
}

TEST_F(WayBackTest, EndsBothRecordsWhenTheCollectionIsDroppedAfterARollback) {
  const uint64_t back = OpenWindow();
  ASSERT_EQ(Wish(v1::Migration::ROLLBACK), kOk);
  Advance(back, Stage::kFencing);
  ASSERT_EQ(Commit(back), kOk);
  Advance(back, Stage::kReversible);
  v1::MetadataCommand drop;
  drop.mutable_drop_collection()->set_name("a.b");
  ASSERT_EQ(Code(drop), kOk);
  EXPECT_EQ(StageOf(move_), Stage::kRolledBack);
}

TEST_F(WayBackTest, FreesTheChunkOfAGoneSourceForAllOtherShards) {
  v1::MetadataCommand free;
  free.mutable_free_chunk()->set_id(move_);
  free.mutable_free_chunk()->set_stage(v1::Migration::COMMITTED);
  ASSERT_EQ(Code(free), kOk);
  EXPECT_EQ(Code(StartCommand(collection_, "a", "s1")), kRefused);
  const uint64_t next = StartMove(collection_, "a", "s3");
  Reach(move_, Stage::kDone);
  EXPECT_EQ(Record(move_).way_back(), 0);
  EXPECT_EQ(Chunk().migration_id(), next);
}

}  // namespace
}  // namespace terrane::metadata
