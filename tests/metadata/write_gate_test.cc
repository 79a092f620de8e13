// The record of a collection's write gate.
#include <gtest/gtest.h>

#include "document/builder.h"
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

}  // namespace
}  // namespace terrane::metadata
