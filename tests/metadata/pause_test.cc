// The command that pauses and resumes moves.
#include <gmock/gmock.h>

#include "migration/receipt.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class PauseRecordTest : public StateFixture {
 protected:
  void SetUp() override {
    v1::MetadataCommand raise;
    raise.mutable_raise_level()->set_level(kPausedMovesLevel);
    Do(raise);
    AddShard("s1");
    AddShard("s2");
    collection_ = CreateReady("db.c");
  }
  absl::StatusCode Pause(uint64_t id, bool resume = false) {
    v1::MetadataCommand command;
    command.mutable_pause_migration()->set_id(id);
    command.mutable_pause_migration()->set_resume(resume);
    return Code(command);
  }
  uint32_t collection_ = 0;
};

TEST_F(PauseRecordTest, GivesUpTheSwitchAndKeepsTheReceiptValid) {
  const uint64_t move = StartMove(collection_, "a", "s2");
  BringTo(move, Stage::kFencing);
  const uint64_t token = Record(move).token();
  for (int time = 0; time < 2; ++time) EXPECT_EQ(Pause(move), absl::StatusCode::kOk);
  EXPECT_EQ(StageOf(move), Stage::kCatchingUp);
  EXPECT_EQ(ChunkAt(collection_, "a").token(), token + 1);
  EXPECT_EQ(migration::TriesOf(Record(move)), 1);
  EXPECT_EQ(Code(CommitCommand(move, 1)), absl::StatusCode::kAborted);
  EXPECT_EQ(Code(AdvanceCommand(move, Stage::kVerifying)), absl::StatusCode::kAborted);
  EXPECT_EQ(Pause(move, /*resume=*/true), absl::StatusCode::kOk);
  BringTo(move, Stage::kCommitted);
  EXPECT_EQ(Pause(move), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(Pause(move + 1), absl::StatusCode::kNotFound);
  EXPECT_THAT(migration::BrokenRules(Record(move)), ::testing::IsEmpty());
}

TEST_F(PauseRecordTest, PausesBothHalvesOfAMergeUntilTheyAreAborted) {
  v1::MetadataCommand command;
  auto* merge = command.mutable_merge_chunks();
  merge->set_collection_id(collection_);
  *merge->mutable_left() = ChunkAt(collection_, "a").range();
  *merge->mutable_right() = ChunkAt(collection_, "h").range();
  merge->set_target("s1");
  const v1::Migration first = Do(command).result.migration();
  ASSERT_EQ(Pause(first.id()), absl::StatusCode::kOk);
  EXPECT_TRUE(Record(first.partner()).paused());
  Do(DropCommand("db.c"));
  for (const uint64_t move : {first.id(), first.partner()}) Advance(move, Stage::kAborted);
}

TEST_F(PauseRecordTest, RefusesAWayBack) {
  v1::MetadataCommand start = StartCommand(collection_, "a", "s2");
  start.mutable_start_migration()->set_reversible_ms(1000);
  const uint64_t move = Do(start).result.migration().id();
  BringTo(move, Stage::kReversible);
  EXPECT_EQ(Pause(Record(move).way_back()), absl::StatusCode::kFailedPrecondition);
}

}  // namespace
}  // namespace terrane::metadata
