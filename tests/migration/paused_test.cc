// Paused moves, the queue of moves, and moves that wait for their indexes.
#include <gmock/gmock.h>

#include "conversation.h"
#include "migration/move_queue.h"

namespace terrane::migration {
namespace {

class PausedMoveTest : public ::testing::Test {
 protected:
  void SetPaused(bool paused) {
    move_.record().set_paused(paused);
    move_.Commit();
  }
  Conversation move_;
};

TEST_F(PausedMoveTest, ProposesNothingButItsAbort) {
  for (const Stage stage :
       {Stage::kPlanned, Stage::kPreparing, Stage::kCopying, Stage::kCatchingUp, Stage::kVerifying}) {
    move_ = Conversation();
    move_.Enter(stage);
    SetPaused(true);
    move_.NewCoordinator();
    if (stage >= Stage::kCopying) {
      EXPECT_TRUE(move_.Asked<v1::ImportStep>(StepKind::kImport).pace().paused());
      move_.AnswerImport(true);
    }
    EXPECT_EQ(move_.InFlight(), "");
    EXPECT_EQ(move_.Proposes(), "");
    move_.record().set_abort_requested(true);
    move_.Commit();
    EXPECT_EQ(move_.Proposes(), "abort");
  }
}

TEST_F(PausedMoveTest, CountsSilenceOnlyFromItsResumption) {
  const auto after_silent_hour = [&] {
    move_.Fail(StepKind::kImport, absl::UnavailableError("away"));
    move_.Pass(3'600'000);
    return move_.Proposes();
  };
  move_.Enter(Stage::kCopying);
  SetPaused(true);
  EXPECT_EQ(after_silent_hour(), "");
  SetPaused(false);
  EXPECT_EQ(move_.Proposes(), "");
  EXPECT_FALSE(move_.Asked<v1::ImportStep>(StepKind::kImport).pace().paused());
  EXPECT_EQ(after_silent_hour(), "abort");
}

TEST_F(PausedMoveTest, OpensTheFenceAndKeepsItsAttempts) {
  move_.record().set_attempt(kMaxAttempts);
  move_.record().set_paused_attempts(1);
  move_.Enter(Stage::kCatchingUp);
  SetPaused(true);
  EXPECT_EQ(move_.InFlight(), "import@s2 end attempt (source)@s1 end attempt (target)@s2");
  SetPaused(false);
  move_.Enter(Stage::kFencing);  // its deadline has passed
  EXPECT_EQ(move_.Proposes(), "end attempt");
}

TEST_F(PausedMoveTest, PacesAndShowsTheBuildOfIndexes) {
  move_.seen().context.indexes.emplace_back();
  move_.seen().pace.set_least_mb_per_s(30);
  move_.Enter(Stage::kVerifying);
  EXPECT_EQ(move_.Asked<v1::SetIndexesStep>(StepKind::kSetIndexes).pace().least_mb_per_s(), 30);
  move_.Pass(1000);
  move_.AnswerIndexes(2, /*settled=*/false);
  v1::IndexesStatus& told = move_.seen().indexes.emplace();
  told.set_left_ms(7000);
  told.set_waiting("requests suffer");
  move_.Pass(30);
  EXPECT_THAT(move_.InFlight(), ::testing::HasSubstr("set indexes")) << "asks again within 3 % of the time";
  EXPECT_EQ(move_.Progress().seconds_left(), 7);
  EXPECT_EQ(move_.Progress().pace(), "the target builds the indexes; requests suffer");
  SetPaused(true);
  for (int time = 0; time < 2; ++time) {
    EXPECT_TRUE(move_.Asked<v1::SetIndexesStep>(StepKind::kSetIndexes).pace().paused());
    move_.AnswerIndexes(2, /*settled=*/false);
    move_.Pass(1000);
  }
}

TEST(FailedIndexTest, WaitsForTheOutcomeOfTheBuildOnTheOwners) {
  for (const v1::Index::State outcome : {v1::Index::READY, v1::Index::FAILED}) {
    Conversation move;
    v1::Index& index = move.seen().context.indexes.emplace_back();
    move.Accept();
    move.Enter(Stage::kVerifying);
    v1::IndexesStatus& told = move.seen().indexes.emplace();
    told.set_schema_revision(2);
    told.set_settled(true);
    told.add_indexes()->set_state(v1::CopyIndex::FAILED);
    move.AnswerImport(true);
    move.AnswerVerify(true, true);
    EXPECT_EQ(move.Proposes(), "");
    index.set_state(outcome);
    move.Pass(1);
    EXPECT_EQ(move.Proposes(), outcome == v1::Index::READY ? "abort" : "fencing");
  }
}

TEST(MoveQueueTest, PassesAPausedMoveOnlyIfThatHasNotBegun) {
  const Limits limits{.moves_per_shard = 1};
  v1::Migration first = Conversation().record();
  v1::Migration second = first;
  second.set_id(first.id() + 1);
  MoveQueue queue;
  queue.Note(second, /*proposing=*/false);
  const auto second_waits = [&] {
    queue.Note(first, /*proposing=*/false);
    return !queue.WhyWaits(limits, second).empty();
  };
  EXPECT_TRUE(second_waits());
  EXPECT_THAT(queue.FirstOfEachLine(), ::testing::ElementsAre(first.id()));
  EXPECT_EQ(queue.NextInLine(first), second.id());
  first.set_paused(true);
  EXPECT_FALSE(second_waits());
  first.set_stage(v1::Migration::COPYING);
  EXPECT_TRUE(second_waits());
  EXPECT_EQ(queue.Copying().total(), 0);
  first.set_stage(v1::Migration::ABORTING);
  EXPECT_FALSE(second_waits());
}

}  // namespace
}  // namespace terrane::migration
