// The record of a collection's write gate.
#include <gtest/gtest.h>

#include "document/builder.h"
#include "metadata/catalog/collection_steps.h"
#include "metadata/state/command_level.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class WriteGateRecordTest : public StateFixture {
 protected:
  WriteGateRecordTest() {
    v1::MetadataCommand command;
    command.mutable_raise_level()->set_level(kWriteGateLevel);
    Do(command);
    AddShard("s1");
    AddShard("s2");
    collection_ = CreateReady("shop.orders");
  }
  absl::StatusCode SetGate(uint64_t number, bool closed) {
    v1::MetadataCommand command;
    command.mutable_set_write_gate()->set_collection("shop.orders");
    command.mutable_set_write_gate()->mutable_gate()->set_number(number);
    command.mutable_set_write_gate()->mutable_gate()->set_closed(closed);
    return Code(command);
  }
  absl::StatusCode Reshard() {
    v1::MetadataCommand command;
    command.mutable_start_resharding()->set_collection("shop.orders");
    command.mutable_start_resharding()->mutable_wanted()->set_new_key(document::Builder().Append("k", 1).Finish());
    return Code(command);
  }
  const v1::WriteGate& Gate() const { return state_.FindCollection("shop.orders")->record.write_gate(); }

  uint32_t collection_ = 0;
};

TEST_F(WriteGateRecordTest, RefusesASmallerNumber) {
  EXPECT_EQ(SetGate(5, /*closed=*/true), absl::StatusCode::kOk);
  EXPECT_EQ(SetGate(4, /*closed=*/false), absl::StatusCode::kAborted);
  EXPECT_TRUE(Gate().closed());
  EXPECT_EQ(SetGate(0, /*closed=*/false), absl::StatusCode::kOk);
  EXPECT_EQ(Gate().number(), 6);
  EXPECT_EQ(SetGate(5, /*closed=*/true), absl::StatusCode::kAborted);
}

TEST_F(WriteGateRecordTest, RefusesTheCommitOfAMoveWhoseTargetLacksTheGate) {
  const uint64_t move = StartMove(collection_, "", ChunkAt(collection_, "").shard() == "s1" ? "s2" : "s1");
  BringTo(move, migration::Stage::kFencing);
  const v1::MetadataCommand commit = CommitCommand(move, Record(move).attempt());
  ASSERT_EQ(SetGate(1, /*closed=*/true), absl::StatusCode::kOk);
  EXPECT_EQ(Code(commit), absl::StatusCode::kFailedPrecondition);
}

TEST_F(WriteGateRecordTest, NeverReshardsAClosedCollection) {
  ASSERT_EQ(SetGate(1, /*closed=*/true), absl::StatusCode::kOk);
  EXPECT_EQ(Reshard(), absl::StatusCode::kFailedPrecondition);
  ASSERT_EQ(SetGate(1, /*closed=*/false), absl::StatusCode::kOk);
  EXPECT_EQ(Reshard(), absl::StatusCode::kOk);
  EXPECT_EQ(SetGate(2, /*closed=*/true), absl::StatusCode::kFailedPrecondition);
}

class DatabaseGateTest : public StateFixture {
 protected:
  using Command = v1::MetadataCommand;

  DatabaseGateTest() {
    Command command;
    command.mutable_raise_level()->set_level(kDatabaseGateLevel);
    Do(command);
    AddShard("s1");
  }
  Command Sharded(const std::string& name, uint64_t writer) {
    Command command = CreateCommand(name, {}, {"s1"});
    command.mutable_create_collection()->set_writer(writer);
    return command;
  }
  static Command Unsharded(const std::string& name, uint64_t writer) {
    Command command;
    command.mutable_create_unsharded()->set_name(name);
    command.mutable_create_unsharded()->set_shard("s1");
    command.mutable_create_unsharded()->set_writer(writer);
    return command;
  }
  static Command Renaming(const std::string& name, const std::string& to, uint64_t writer) {
    Command command;
    command.mutable_rename_collection()->set_name(name);
    command.mutable_rename_collection()->set_to(to);
    command.mutable_rename_collection()->set_replace(true);
    command.mutable_rename_collection()->set_writer(writer);
    return command;
  }
  static Command Dropping(const std::string& name, uint64_t writer) {
    Command command;
    command.mutable_drop_collection()->set_name(name);
    command.mutable_drop_collection()->set_writer(writer);
    return command;
  }
  static Command Configuring(const std::string& name, uint64_t writer) {
    Command command;
    command.mutable_configure_collection()->set_name(name);
    command.mutable_configure_collection()->mutable_options()->set_pre_images(true);
    command.mutable_configure_collection()->set_writer(writer);
    return command;
  }
  static Command Gating(const std::string& name, uint64_t number, bool closed, bool covers) {
    Command command;
    command.mutable_set_write_gate()->set_collection(name);
    v1::WriteGate& gate = *command.mutable_set_write_gate()->mutable_gate();
    gate.set_number(number);
    gate.set_closed(closed);
    gate.set_covers_database(covers);
    return command;
  }
  bool Passes(const Command& command) { return Code(command) == absl::StatusCode::kOk; }
  bool IsRefused(const Command& command) {
    return Do(command).result.detail().reason() == v1::ErrorDetail::WRITES_CLOSED;
  }
  void Make(const Command& command) { ASSERT_TRUE(Passes(Ready(Do(command).result.collection().id()))); }
  std::string GateOf(const std::string& name) const {
    return state_.FindCollection(name)->record.write_gate().ShortDebugString();
  }
};

TEST_F(DatabaseGateTest, RefusesNewNamesOnlyWhileAClosedGateCoversTheirDatabase) {
  for (const char* name : {"shop.a", "shop.b", "shops.a"}) Make(Unsharded(name, 0));
  ASSERT_TRUE(Passes(Gating("shop.a", 5, /*closed=*/true, /*covers=*/false)));
  EXPECT_TRUE(Passes(Unsharded("shop.c", 0)));
  ASSERT_TRUE(Passes(Gating("shop.a", 5, /*closed=*/true, /*covers=*/true)));
  EXPECT_TRUE(IsRefused(Unsharded("shop.d", 0)));
  EXPECT_TRUE(IsRefused(Sharded("shop.d", 0)));
  EXPECT_TRUE(IsRefused(Renaming("shop.b", "shop.d", 0)));
  EXPECT_TRUE(IsRefused(Renaming("shops.a", "shop.d", 0)));
  EXPECT_EQ(Code(Unsharded("shop.a", 0)), absl::StatusCode::kAlreadyExists);
  EXPECT_TRUE(Passes(Unsharded("shops.d", 0)));
  EXPECT_TRUE(Passes(Unsharded("sho.d", 0)));
  ASSERT_TRUE(Passes(Gating("shop.a", 5, /*closed=*/false, /*covers=*/true)));
  EXPECT_TRUE(Passes(Unsharded("shop.d", 0)));
}

TEST_F(DatabaseGateTest, ClosesTheCollectionOfAWriterBeforeItIsReady) {
  for (const Command& command : {Sharded("shop.a", 5), Unsharded("shop.a", 5)}) {
    ASSERT_TRUE(Passes(command));
    EXPECT_EQ(GateOf("shop.a"), "number: 5 closed: true covers_database: true");
    const v1::CreateChunkStep step = CreateStep(state_.FindCollection("shop.a")->record, {});
    EXPECT_EQ(step.entry().schema().write_gate().ShortDebugString(), GateOf("shop.a"));
    EXPECT_TRUE(IsRefused(Unsharded("shop.b", 0)));
    // The service gives the creation up.
    EXPECT_TRUE(Passes(Dropping("shop.a", 0)));
  }
  EXPECT_TRUE(Passes(Unsharded("shop.b", 0)));
}

TEST_F(DatabaseGateTest, RefusesTheCreationsOfAStaleWriter) {
  Make(Unsharded("shop.a", 5));
  Make(Unsharded("other.a", 4));
  EXPECT_TRUE(IsRefused(Sharded("shop.b", 4)));
  EXPECT_TRUE(IsRefused(Unsharded("shop.a", 4)));
  EXPECT_TRUE(IsRefused(Renaming("other.a", "shop.b", 4)));
  EXPECT_EQ(Code(Unsharded("shop.a", 5)), absl::StatusCode::kAlreadyExists);
  EXPECT_TRUE(Passes(Sharded("shop.b", 5)));
  ASSERT_TRUE(Passes(Gating("shop.a", 5, /*closed=*/false, /*covers=*/false)));
  EXPECT_TRUE(IsRefused(Unsharded("shop.c", 5)));
  EXPECT_TRUE(Passes(Unsharded("shop.c", 6)));
}

TEST_F(DatabaseGateTest, LetsOnlyItsWriterChangeACollection) {
  Make(Unsharded("shop.open", 0));
  for (const char* name : {"shop.a", "other.b"}) Make(Unsharded(name, 5));
  for (const uint64_t writer : {0, 4, 6}) {
    EXPECT_TRUE(IsRefused(Dropping("shop.a", writer)));
    EXPECT_TRUE(IsRefused(Renaming("shop.a", "third.a", writer)));
    EXPECT_EQ(IsRefused(Configuring("shop.a", writer)), writer != 0);
  }
  for (const Command& command : {Dropping("shop.open", 5), Configuring("shop.open", 5),
                                 Renaming("shop.open", "shop.b", 5), Renaming("shop.a", "shop.open", 5)})
    EXPECT_TRUE(IsRefused(command)) << command.ShortDebugString();
  EXPECT_TRUE(Passes(Configuring("shop.a", 5)));
  ASSERT_TRUE(Passes(Renaming("shop.a", "other.b", 5)));
  EXPECT_EQ(GateOf("other.b"), "number: 5 closed: true covers_database: true");
  EXPECT_TRUE(Passes(Dropping("other.b", 5)));
}

TEST_F(DatabaseGateTest, NeedsItsFeatureLevel) {
  for (const uint64_t writer : {0, 5}) {
    for (const Command& command :
         {Sharded("a.b", writer), Unsharded("a.b", writer), Renaming("a.b", "a.c", writer), Dropping("a.b", writer),
          Configuring("a.b", writer), Gating("a.b", 5, true, writer != 0)})
      EXPECT_EQ(LevelOf(command) == kDatabaseGateLevel, writer != 0) << command.ShortDebugString();
  }
}

}  // namespace
}  // namespace terrane::metadata
