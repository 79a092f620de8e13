// The commands for the nodes of `terrane serve`.
#include <gmock/gmock.h>

#include "metadata/state/command_level.h"
#include "metadata/state/node_records.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class NodeRecordsTest : public StateFixture {
 protected:
  // 0: it is refused.
  uint64_t Announce(const std::string& id, uint64_t number, const std::string& address, bool registered = false) {
    v1::MetadataCommand command;
    command.mutable_announce_node()->set_registered(registered);
    command.mutable_announce_node()->set_numbers_in_use(3);
    v1::NodeRecord& node = *command.mutable_announce_node()->mutable_node();
    node.set_id(id);
    node.set_number(number);
    node.set_address(address);
    EXPECT_EQ(LevelOf(command), kNodesLevel);
    return Do(command).result.node().number();
  }
  void RemoveShard(const std::string& name, bool frees_nodes) {
    v1::MetadataCommand command;
    command.mutable_remove_shard()->set_name(name);
    command.mutable_remove_shard()->set_frees_nodes(frees_nodes);
    EXPECT_EQ(Code(command), absl::StatusCode::kOk);
  }
  void Drain(bool automatic, bool cancel) {
    v1::MetadataCommand command;
    command.mutable_drain_shards()->add_names("s1");
    command.mutable_drain_shards()->set_automatic(automatic);
    command.mutable_drain_shards()->set_cancel(cancel);
    Do(command);
  }
};

TEST_F(NodeRecordsTest, KnowsANodeByItsDirectoryAndANewDirectoryByItsAddress) {
  EXPECT_EQ(Announce("a", 0, "db4:1"), 4U);
  EXPECT_EQ(Announce("a", 0, "db4:1"), 4U);
  EXPECT_EQ(Announce("a", 4, "moved:1", true), 4U);
  EXPECT_EQ(Announce("b", 0, "db4:1"), 5U);
  EXPECT_EQ(Announce("c", 0, "moved:1"), 4U) << "it has lost its disk";
  EXPECT_EQ(Announce("a", 4, "elsewhere:1", true), 0U) << "the lost disk has turned up in another machine";
  EXPECT_EQ(Announce("a", 4, "moved:1", true), 4U) << "it was only not mounted";
  EXPECT_EQ(State::FromProto(state_.ToProto()).value().nodes().size(), 2U);
}

TEST_F(NodeRecordsTest, TellsOlderNodesWithOneNumberApart) {
  for (const char* shard : {"s1", "s2", "s3"}) AddShard(shard);
  EXPECT_EQ(Announce("a", 1, "s1:1"), 1U);
  EXPECT_EQ(Announce("b", 1, "s2:1"), 1U);
  EXPECT_EQ(NodeOf(state_, "s2", 1, "s2:1")->id(), "b");
  EXPECT_EQ(NodeOf(state_, "s3", 1, "s3:1"), nullptr);
  EXPECT_TRUE(absl::IsInvalidArgument(NodeNamed(state_, "1").status()));
  RemoveShard("s1", /*frees_nodes=*/true);
  RemoveShard("s2", /*frees_nodes=*/false);
  EXPECT_EQ(NodeNamed(state_, "1").value()->id(), "a");
  EXPECT_EQ(Announce("b", 1, "s2:1", true), 0U);
  EXPECT_EQ(Announce("c", 0, "s2:1"), 4U) << "the machine of a retired node is a new one";
}

TEST_F(NodeRecordsTest, OnlyAnOperatorCancelsTheDrainOfAnOperator) {
  for (const char* shard : {"s1", "s2"}) AddShard(shard);
  Drain(/*automatic=*/true, /*cancel=*/false);
  EXPECT_TRUE(state_.FindShard("s1")->drain().automatic());
  Drain(/*automatic=*/false, /*cancel=*/false);
  Drain(/*automatic=*/true, /*cancel=*/true);
  EXPECT_TRUE(state_.FindShard("s1")->has_drain());
  Drain(/*automatic=*/false, /*cancel=*/true);
  EXPECT_FALSE(state_.FindShard("s1")->has_drain());
}

}  // namespace
}  // namespace terrane::metadata
