// The fixture checks the invariants after each command.
#include <gmock/gmock.h>

#include "metadata/state/command_level.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class FoldStateTest : public StateFixture {
 protected:
  static constexpr uint64_t kChunks = 6;

  void SetUp() override {
    v1::MetadataCommand raise;
    raise.mutable_raise_level()->set_level(kVersion02Level);
    Do(raise);
    for (const char* shard : {"s1", "s2"}) AddShard(shard);
    id_ = Do(CreateCommand("a.b", {"b", "c", "d", "e", "f"}, {"s1"})).result.collection().id();
    Do(Ready(id_));
  }
  v1::MetadataCommand FoldCommand() {
    v1::MetadataCommand command;
    command.mutable_fold_chunks()->set_collection_id(id_);
    command.mutable_fold_chunks()->set_shard("s1");
    for (const char* key : {"a", "b", "c", "d", "e", "f"})
      *command.mutable_fold_chunks()->add_ranges() = ChunkAt(id_, key).range();
    return command;
  }
  uint64_t Begin() { return Do(FoldCommand()).result.migration().id(); }
  std::string Waiting(uint64_t first) const {
    std::string marks;
    for (uint64_t id = first; id < first + kChunks; ++id) marks += state_.WaitsInBatch(Record(id)) ? 'w' : '.';
    return marks;
  }

  uint32_t id_ = 0;
};

TEST_F(FoldStateTest, AllCopyBeforeOneServesAndFourWorkAtOnce) {
  const uint64_t first = Begin();
  EXPECT_EQ(Waiting(first), "....ww");
  BringTo(first, migration::Stage::kCatchingUp);
  EXPECT_EQ(Waiting(first), "w....w");
  EXPECT_EQ(Code(AdvanceCommand(first, migration::Stage::kVerifying)), absl::StatusCode::kAborted);
  for (uint64_t id = first + 1; id < first + kChunks; ++id) BringTo(id, migration::Stage::kCatchingUp);
  EXPECT_EQ(Waiting(first), "....ww");
  BringTo(first, migration::Stage::kFencing);
  EXPECT_THAT(Do(CommitCommand(first, 1)).migrations, ::testing::Contains(first + 4));
  EXPECT_EQ(Waiting(first), ".....w");
  for (uint64_t id = first; id < first + kChunks; ++id) BringTo(id, migration::Stage::kDone);
  EXPECT_EQ(state_.chunk_count(), kChunks);
  EXPECT_EQ(ChunkAt(id_, "a").copy_id(), ChunkAt(id_, "f").copy_id());
  EXPECT_EQ(ChunkAt(id_, "a").moved_ms(), 0);
}

TEST_F(FoldStateTest, AnAbortEndsAllWhileOneStillCopies) {
  const uint64_t first = Begin();
  for (uint64_t id = first; id < first + kChunks - 1; ++id) BringTo(id, migration::Stage::kCatchingUp);
  Do(EndCommand(first + kChunks - 1, 1, /*abort=*/true));
  for (uint64_t id = first; id < first + kChunks; ++id) EXPECT_EQ(StageOf(id), migration::Stage::kAborting);
}

TEST_F(FoldStateTest, ALaterAbortEndsOnlyItsOwnMove) {
  const uint64_t first = Begin();
  for (uint64_t id = first; id < first + kChunks; ++id) BringTo(id, migration::Stage::kCatchingUp);
  Do(EndCommand(first, 1, /*abort=*/true));
  for (uint64_t id = first + 1; id < first + kChunks; ++id) BringTo(id, migration::Stage::kDone);
  EXPECT_NE(ChunkAt(id_, "a").copy_id(), ChunkAt(id_, "b").copy_id());
}

TEST_F(FoldStateTest, RefusesChunksThatMoveOrAreNamedTwice) {
  v1::MetadataCommand twice = FoldCommand();
  *twice.mutable_fold_chunks()->add_ranges() = ChunkAt(id_, "f").range();
  EXPECT_EQ(Code(twice), absl::StatusCode::kAborted);
  const uint64_t move = StartMove(id_, "c", "s2");
  EXPECT_EQ(Code(FoldCommand()), absl::StatusCode::kAborted);
  BringTo(move, migration::Stage::kDone);
  EXPECT_EQ(Code(FoldCommand()), absl::StatusCode::kAborted);
}

class BatchStateTest : public FoldStateTest {
 protected:
  void RaiseLevel() {
    v1::MetadataCommand raise;
    raise.mutable_raise_level()->set_level(kVersion03Level);
    Do(raise);
  }
  v1::MetadataCommand BatchCommand(const std::string& target = "s2") {
    v1::MetadataCommand command;
    v1::MetadataCommand::StartBatch& start = *command.mutable_start_batch();
    start.set_collection_id(id_);
    start.set_target(target);
    start.set_turns(2);
    for (const char* key : {"a", "b", "c", "d", "e", "f"}) {
      v1::MetadataCommand::StartBatch::Move& move = *start.add_moves();
      *move.mutable_range() = ChunkAt(id_, key).range();
      move.set_expected_token(ChunkAt(id_, key).token());
      move.set_cause("a test");
    }
    return command;
  }
};

TEST_F(BatchStateTest, FillsOneCopyFromTwoSourcesInItsTurns) {
  RaiseLevel();
  AddShard("s3");
  BringTo(StartMove(id_, "c", "s3"), migration::Stage::kDone);
  const uint64_t first = Do(BatchCommand()).result.migration().id();
  EXPECT_EQ(Waiting(first), "..wwww");
  BringTo(first, migration::Stage::kCatchingUp);
  EXPECT_EQ(Waiting(first), "w..www");
  EXPECT_EQ(Code(AdvanceCommand(first, migration::Stage::kVerifying)), absl::StatusCode::kAborted);
  for (uint64_t id = first + 1; id < first + kChunks; ++id) BringTo(id, migration::Stage::kCatchingUp);
  EXPECT_EQ(Waiting(first), "..wwww");
  BringTo(first, migration::Stage::kFencing);
  EXPECT_THAT(Do(CommitCommand(first, 1)).migrations, ::testing::Contains(first + 2));
  for (uint64_t id = first; id < first + kChunks; ++id) BringTo(id, migration::Stage::kDone);
  for (const char* key : {"a", "c", "f"}) {
    EXPECT_EQ(ChunkAt(id_, key).shard(), "s2");
    EXPECT_EQ(ChunkAt(id_, key).copy_id(), Record(first).target_copy());
    EXPECT_NE(ChunkAt(id_, key).moved_ms(), 0);
  }
}

TEST_F(BatchStateTest, OnlyTheChunkThatHasCausedAnAbortRests) {
  RaiseLevel();
  const uint64_t first = Do(BatchCommand()).result.migration().id();
  Do(EndCommand(first + 1, 1, /*abort=*/true));
  for (uint64_t id = first; id < first + kChunks; ++id) Do(AdvanceCommand(id, migration::Stage::kAborted));
  EXPECT_NE(ChunkAt(id_, "b").moved_ms(), 0);
  EXPECT_EQ(ChunkAt(id_, "a").moved_ms(), 0);
  EXPECT_EQ(ChunkAt(id_, "a").migration_id(), 0U);
}

TEST_F(BatchStateTest, RefusesOldTokensAndTheChunksOwnShard) {
  RaiseLevel();
  EXPECT_EQ(Code(BatchCommand("s1")), absl::StatusCode::kAborted);
  v1::MetadataCommand stale = BatchCommand();
  stale.mutable_start_batch()->mutable_moves(3)->set_expected_token(99);
  EXPECT_EQ(Code(stale), absl::StatusCode::kAborted);
}

TEST_F(BatchStateTest, NeedsLevel21) {
  EXPECT_EQ(LevelOf(BatchCommand()), kVersion03Level);
}

}  // namespace
}  // namespace terrane::metadata
