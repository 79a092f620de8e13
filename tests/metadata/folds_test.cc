// The fixture checks the invariants after each command.
#include <gmock/gmock.h>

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
    for (uint64_t id = first; id < first + kChunks; ++id) marks += state_.WaitsInFold(Record(id)) ? 'w' : '.';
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

}  // namespace
}  // namespace terrane::metadata
