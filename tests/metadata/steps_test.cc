// Steps that close collections or half make them: their records, and their leases.
#include <gtest/gtest.h>

#include "common/limits/request_settings.h"
#include "document/builder.h"
#include "metadata/catalog/collection_steps.h"
#include "metadata/catalog/step_leases.h"
#include "metadata/state/command_level.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class StepsTest : public StateFixture {
 protected:
  using Command = v1::MetadataCommand;
  using Step = v1::CatalogStep;
  using Change = v1::StepChange;
  using enum absl::StatusCode;

  StepsTest() {
    Command command;
    command.mutable_raise_level()->set_level(kVersion03Level);
    Do(command);
    AddShard("s1");
  }

  static Command ChangeOf(Change::Action action, uint64_t step, uint32_t collection = 0) {
    Command command;
    command.mutable_change_step()->set_action(action);
    command.mutable_change_step()->mutable_step()->set_id(step);
    command.mutable_change_step()->set_collection_id(collection);
    return command;
  }
  static v1::RetryId TransactionOf(uint64_t step) {
    v1::RetryId id;
    id.set_session("0123456789abcdef");
    id.set_statement(static_cast<int64_t>(step));
    return id;
  }
  void Begin(uint64_t id, Step::Kind kind) {
    Command command = ChangeOf(Change::BEGIN, id);
    Step& step = *command.mutable_change_step()->mutable_step();
    step.set_kind(kind);
    step.set_what("the work");
    if (kind == Step::RESTORE) step.set_writer(1);
    if (kind == Step::TRANSACTION) *step.mutable_transaction() = TransactionOf(id);
    ASSERT_EQ(Code(command), kOk);
  }
  static Command Creation(const std::string& name, uint64_t step) {
    Command command;
    command.mutable_create_unsharded()->set_name(name);
    command.mutable_create_unsharded()->set_shard("s1");
    command.mutable_create_unsharded()->set_step(step);
    return command;
  }
  uint32_t Create(const std::string& name, uint64_t step, bool validates = false) {
    Command command = Creation(name, step);
    if (validates)
      command.mutable_create_unsharded()->mutable_options()->set_validator(document::Builder().Append("n", 1).Finish());
    const uint32_t id = Do(command).result.collection().id();
    EXPECT_EQ(Code(Ready(id)), kOk);
    return id;
  }
  absl::StatusCode Index(const std::string& collection, const std::string& field, uint64_t step) {
    Command command;
    command.mutable_create_index()->set_collection(collection);
    command.mutable_create_index()->set_step(step);
    command.mutable_create_index()->mutable_index()->set_name(field);
    command.mutable_create_index()->mutable_index()->set_key(document::Builder().Append(field, 1).Finish());
    return Code(command);
  }
  absl::StatusCode Rename(const std::string& name, const std::string& to, uint64_t step) {
    Command command;
    command.mutable_rename_collection()->set_name(name);
    command.mutable_rename_collection()->set_to(to);
    command.mutable_rename_collection()->set_replace(true);
    command.mutable_rename_collection()->set_step(step);
    return Code(command);
  }
  absl::StatusCode Commit(uint64_t step) {
    Command command = ChangeOf(Change::COMMIT, step);
    command.mutable_change_step()->mutable_step()->set_primary_collection(1);
    return Code(command);
  }
  void Undo(uint64_t step, Step::Stage stage = Step::RUNNING) {
    Command command = ChangeOf(Change::UNDO, step);
    command.mutable_change_step()->mutable_step()->set_stage(stage);
    ASSERT_EQ(Code(command), kOk);
  }
  void EndUndo(uint64_t step, const std::vector<uint32_t>& empty) {
    Command command = ChangeOf(Change::END_UNDO, step);
    command.mutable_change_step()->mutable_empty()->Add(empty.begin(), empty.end());
    ASSERT_EQ(Code(command), kOk);
  }
  void Open(const std::string& name) {
    Command command;
    command.mutable_set_write_gate()->set_collection(name);
    ASSERT_EQ(Code(command), kOk);
  }
  void Mark(const std::string& value) {
    Command command;
    command.mutable_set_setting()->set_name(kRestoreSetting);
    command.mutable_set_setting()->set_value(value);
    ASSERT_EQ(Code(command), kOk);
  }

  bool Exists(const std::string& name) const { return state_.FindCollection(name) != nullptr; }
  const v1::Collection& Named(const std::string& name) const { return state_.FindCollection(name)->record; }
  const v1::WriteGate& Gate(const std::string& name) const { return Named(name).write_gate(); }
  std::string IndexNames(const std::string& name) const {
    std::string names;
    for (const v1::Index& index : Named(name).indexes()) names += index.name();
    return names;
  }

  // Step 1 has closed shop.log, and fills shop.tmp.
  void BeginConversion() {
    const uint32_t source = Create("shop.log", 0);
    Begin(1, Step::REPLACEMENT);
    ASSERT_EQ(Code(ChangeOf(Change::CLOSE, 1, source)), kOk);
    Create("shop.tmp", 1);
  }
};

TEST_F(StepsTest, NeedTheirFeatureLevel) {
  EXPECT_EQ(LevelOf(ChangeOf(Change::BEGIN, 1)), kVersion03Level);
  EXPECT_EQ(LevelOf(Creation("shop.log", 1)), kVersion03Level);
  EXPECT_LT(LevelOf(Creation("shop.log", 0)), kVersion02Level);
}

TEST_F(StepsTest, RenameOpensTheCollectionAndEndsTheStep) {
  BeginConversion();
  EXPECT_TRUE(Gate("shop.log").closed() && Gate("shop.log").holds_writes() && Named("shop.tmp").temporary());
  ASSERT_EQ(Rename("shop.tmp", "shop.log", 1), kOk);
  EXPECT_FALSE(Gate("shop.log").closed() || Named("shop.log").temporary());
  EXPECT_EQ(Gate("shop.log").number(), 1);
  EXPECT_TRUE(state_.steps().open().empty());
  Undo(1);  // its owner has not got the answer
  EXPECT_TRUE(Exists("shop.log"));
}

TEST_F(StepsTest, UndoOpensTheSourceAndFencesTheOwner) {
  BeginConversion();
  const uint32_t source = Named("shop.log").id();
  Undo(1);
  EXPECT_FALSE(Gate("shop.log").closed() || Exists("shop.tmp"));
  EXPECT_EQ(Code(Creation("shop.tmp", 1)), kAborted);
  EXPECT_EQ(Code(ChangeOf(Change::CLOSE, 1, source)), kAborted);
  Create("shop.tmp", 0);
  EXPECT_EQ(Rename("shop.tmp", "shop.log", 1), kAborted);
  EXPECT_EQ(Named("shop.log").id(), source);
}

TEST_F(StepsTest, OwnerCannotReplaceWhatAnOperatorHasOpened) {
  BeginConversion();
  Open("shop.log");
  EXPECT_EQ(Rename("shop.tmp", "shop.log", 1), kAborted);
  EndUndo(1, {});
  EXPECT_FALSE(Exists("shop.tmp"));
}

TEST_F(StepsTest, OtherChangesOfAClosedCollectionWait) {
  BeginConversion();
  Create("shop.other", 0);
  Begin(2, Step::REPLACEMENT);
  EXPECT_EQ(Code(ChangeOf(Change::CLOSE, 2, Named("shop.log").id())), kUnavailable);
  EXPECT_EQ(Code(DropCommand("shop.log")), kUnavailable);
  EXPECT_EQ(Index("shop.log", "a", 0), kUnavailable);
  EXPECT_EQ(Rename("shop.log", "shop.away", 0), kUnavailable);
  EXPECT_EQ(Rename("shop.other", "shop.log", 0), kUnavailable);
  EXPECT_EQ(Rename("shop.tmp", "shop.away", 0), kFailedPrecondition);
  Undo(1);
  EXPECT_EQ(Code(DropCommand("shop.log")), kOk);
}

TEST_F(StepsTest, OutlastASnapshot) {
  BeginConversion();
  Begin(2, Step::TRANSACTION);
  Undo(2);
  state_ = *State::FromProto(state_.ToProto());
  EXPECT_EQ(state_.steps().OfTransaction(TransactionOf(2))->stage(), Step::UNDONE);
  EXPECT_EQ(state_.steps().open().size(), 1);
  Undo(1);
  EXPECT_FALSE(Gate("shop.log").closed() || Exists("shop.tmp"));
}

TEST_F(StepsTest, AbortDropsOnlyWhatIsEmptyBehindAClosedGate) {
  Begin(1, Step::TRANSACTION);
  const uint32_t empty = Create("shop.empty", 1);
  Create("shop.filled", 1, /*validates=*/true);
  ASSERT_EQ(Index("shop.filled", "a", 1), kOk);
  EndUndo(1, {empty});  // too early
  Undo(1);
  ASSERT_TRUE(Exists("shop.empty") && Gate("shop.empty").closed() && Gate("shop.filled").holds_writes());
  EXPECT_EQ(Commit(1), kAborted);
  EndUndo(1, {empty});
  EXPECT_FALSE(Exists("shop.empty"));
  EXPECT_FALSE(Gate("shop.filled").closed() || Named("shop.filled").options().has_validator());
  EXPECT_EQ(IndexNames("shop.filled"), "");
  EXPECT_EQ(Named("shop.filled").unlisted_until_ms(), 0);
}

TEST_F(StepsTest, AbortKeepsACollectionThatWasOpenedAfterItsShardHadCounted) {
  Begin(1, Step::TRANSACTION);
  const uint32_t id = Create("shop.new", 1);
  Undo(1);
  Open("shop.new");
  EndUndo(1, {id});
  EXPECT_TRUE(Exists("shop.new"));
}

TEST_F(StepsTest, OnlyTheOutcomeUndoesACommitThatHasBegun) {
  Begin(1, Step::TRANSACTION);
  const uint32_t id = Create("shop.new", 1);
  ASSERT_EQ(Commit(1), kOk);
  Undo(1, Step::RUNNING);
  EXPECT_FALSE(Gate("shop.new").closed());
  Undo(1, Step::COMMITTING);
  EndUndo(1, {id});
  EXPECT_FALSE(Exists("shop.new"));
}

TEST_F(StepsTest, TransactionThatHasLostACollectionCannotCommit) {
  Begin(1, Step::TRANSACTION);
  Create("shop.new", 1);
  ASSERT_EQ(Code(DropCommand("shop.new")), kOk);
  EXPECT_EQ(Commit(1), kAborted);
  EXPECT_EQ(Code(ChangeOf(Change::KEEP, 1)), kAborted);
}

TEST_F(StepsTest, SharedCollectionGoesWithTheLastAbortAndStaysWithAnyCommit) {
  for (const uint64_t step : {1U, 2U, 3U}) Begin(step, Step::TRANSACTION);
  const uint32_t lost = Create("shop.lost", 1);
  const uint32_t kept = Create("shop.kept", 1);
  ASSERT_EQ(Code(ChangeOf(Change::SHARE, 2, lost)), kOk);
  ASSERT_EQ(Code(ChangeOf(Change::SHARE, 3, kept)), kOk);
  ASSERT_EQ(Index("shop.kept", "a", 1), kOk);
  ASSERT_EQ(Commit(3), kOk);
  ASSERT_EQ(Code(ChangeOf(Change::KEEP, 3)), kOk);
  Undo(1);
  EXPECT_FALSE(Gate("shop.lost").closed() || Gate("shop.kept").closed());
  EXPECT_EQ(IndexNames("shop.kept"), "");
  Undo(2);
  EndUndo(2, {lost});
  EXPECT_FALSE(Exists("shop.lost"));
  EXPECT_TRUE(Exists("shop.kept") && state_.steps().open().empty());
}

TEST_F(StepsTest, NobodyElseGetsTheOptionsOrIndexesOfATransaction) {
  Begin(1, Step::TRANSACTION);
  Begin(2, Step::TRANSACTION);
  const uint32_t id = Create("shop.new", 1, /*validates=*/true);
  EXPECT_EQ(Code(ChangeOf(Change::RELEASE, 0, id)), kUnavailable);
  EXPECT_EQ(Code(ChangeOf(Change::SHARE, 2, id)), kUnavailable);
  EXPECT_EQ(Index("shop.new", "a", 0), kNotFound);
  EXPECT_EQ(Rename("shop.new", "shop.away", 0), kNotFound);
}

TEST_F(StepsTest, AbortSparesWhatAnotherClientHasAskedFor) {
  Create("shop.old", 0);
  ASSERT_EQ(Index("shop.old", "a", 0), kOk);
  Begin(1, Step::TRANSACTION);
  Begin(2, Step::TRANSACTION);
  Create("shop.new", 1);
  for (const char* field : {"a", "b", "c", "d"}) ASSERT_EQ(Index("shop.old", field, 1), kOk);
  ASSERT_EQ(Index("shop.old", "b", 0), kOk);
  ASSERT_EQ(Index("shop.old", "c", 2), kOk);
  ASSERT_EQ(Index("shop.new", "e", 0), kOk);
  Undo(1);
  EXPECT_EQ(IndexNames("shop.old"), "abc");
  EXPECT_EQ(IndexNames("shop.new"), "e");
  Undo(2);
  EXPECT_EQ(IndexNames("shop.old"), "ab");
}

TEST_F(StepsTest, StreamsHearOnlyOfCollectionsWhoseCommitBegins) {
  Begin(1, Step::TRANSACTION);
  Begin(2, Step::TRANSACTION);
  const uint32_t lost = Create("shop.lost", 1);
  Create("shop.kept", 2);
  Undo(1);
  EndUndo(1, {lost});
  EXPECT_TRUE(state_.schema_changes().empty() && state_.name_changes().empty());
  ASSERT_EQ(Commit(2), kOk);
  ASSERT_EQ(Code(ChangeOf(Change::KEEP, 2)), kOk);
  ASSERT_EQ(state_.schema_changes().size(), 1);
  EXPECT_EQ(state_.schema_changes().front().name(), "shop.kept");
}

TEST_F(StepsTest, RestoredCollectionIsClosedFromItsFirstChunkUntilTheEnd) {
  Begin(1, Step::RESTORE);
  Mark("a backup");
  const v1::Collection made = Do(Creation("shop.users", 1)).result.collection();
  const v1::WriteGate first = CreateStep(made, ChunkAt(made.id(), "")).entry().schema().write_gate();
  EXPECT_TRUE(first.closed() && !first.holds_writes());
  ASSERT_EQ(Code(Ready(made.id())), kOk);
  EXPECT_EQ(Code(DropCommand("shop.users")), kFailedPrecondition);
  Undo(1);
  EXPECT_EQ(state_.steps().OfRestore()->stage(), Step::INTERRUPTED);
  EXPECT_TRUE(Gate("shop.users").closed());

  Begin(2, Step::RESTORE);
  EXPECT_TRUE(Gate("shop.users").closed());
  EXPECT_GT(Gate("shop.users").number(), first.number());
  EXPECT_EQ(Code(ChangeOf(Change::REVIVE, 1)), kAborted);
  EXPECT_EQ(Code(ChangeOf(Change::KEEP, 1)), kAborted);
  EXPECT_EQ(Index("shop.users", "a", 1), kAborted);
  ASSERT_EQ(Code(ChangeOf(Change::KEEP, 2)), kOk);
  EXPECT_FALSE(Gate("shop.users").closed());
}

TEST_F(StepsTest, OperatorEndsAnInterruptedRestore) {
  Begin(1, Step::RESTORE);
  Mark("a backup");
  for (const char* name : {"shop.dropped", "shop.opened", "shop.rest"}) Create(name, 1);
  Undo(1);
  EXPECT_EQ(Code(DropCommand("shop.dropped")), kOk);
  Open("shop.opened");
  EXPECT_EQ(state_.steps().OfRestore()->parts_size(), 1);
  Mark("");
  EXPECT_FALSE(Gate("shop.rest").closed());
  EXPECT_EQ(state_.steps().OfRestore(), nullptr);
}

class StepLeasesTest : public ::testing::Test {
 protected:
  StepLeasesTest() {
    step_.set_id(1);
    step_.set_kind(v1::CatalogStep::TRANSACTION);
    Pass(std::chrono::seconds(1));  // the first sight
  }
  // In rounds of a second.
  void Pass(std::chrono::seconds time) {
    for (; time.count() > 0; --time) leases_.Pass(std::chrono::seconds(1), {{1, step_}});
  }

  v1::CatalogStep step_;
  StepLeases leases_;
};

TEST_F(StepLeasesTest, EndsOnlyAfterSilence) {
  Pass(StepLeases::kShortLease - std::chrono::seconds(1));
  leases_.Renew(step_);
  Pass(StepLeases::kShortLease - std::chrono::seconds(1));
  EXPECT_FALSE(leases_.HasEnded(step_));
  Pass(std::chrono::seconds(1));
  EXPECT_TRUE(leases_.HasEnded(step_));
}

TEST_F(StepLeasesTest, PauseOfTheLeaderDoesNotCount) {
  leases_.Pass(std::chrono::hours(1), {{1, step_}});
  EXPECT_FALSE(leases_.HasEnded(step_));
}

TEST_F(StepLeasesTest, IsLongWhileNoWriteWaits) {
  step_.set_kind(v1::CatalogStep::REPLACEMENT);
  Pass(StepLeases::kShortLease);
  EXPECT_FALSE(leases_.HasEnded(step_));
  step_.add_parts()->set_role(v1::CatalogStep::Part::CLOSED);
  EXPECT_TRUE(leases_.HasEnded(step_));
}

TEST_F(StepLeasesTest, OnlyALaterRenewalRevivesARestore) {
  leases_.Renew(step_);
  step_.set_stage(v1::CatalogStep::INTERRUPTED);
  EXPECT_FALSE(leases_.HasComeBack(step_));
  leases_.Renew(step_);
  EXPECT_TRUE(leases_.HasComeBack(step_));
}

}  // namespace
}  // namespace terrane::metadata
