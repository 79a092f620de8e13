#include <gtest/gtest.h>

#include "cluster/workload/blocks.h"
#include "metadata/server/event_parts.h"
#include "metadata/state/command_level.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class StoredBlocksTest : public StateFixture {
 protected:
  static v1::MetadataCommand Block(const std::string& id, const std::string& reason = "") {
    v1::MetadataCommand command;
    command.mutable_block_query()->mutable_block()->set_id(id);
    command.mutable_block_query()->mutable_block()->set_reason(reason);
    return command;
  }
  static v1::MetadataCommand Unblock(const std::string& id) {
    v1::MetadataCommand command;
    command.mutable_unblock_query()->set_id(id);
    return command;
  }
};

TEST_F(StoredBlocksTest, TellsProxiesAndSurvivesASnapshot) {
  EXPECT_FALSE(state_.Routes().has_query_blocks());
  Do(Block("a", "first"));
  const int64_t since_ms = state_.query_blocks().at("a").since_ms();
  EXPECT_GT(since_ms, 0);
  EXPECT_TRUE(Do(Block("a", "second")).HasRoutes());
  const auto routes = std::make_shared<const v1::WatchEvent>(State::FromProto(state_.ToProto()).value().Routes());
  const SharedEvent part = EventParts(routes).Next();
  ASSERT_EQ(part->query_blocks().blocks_size(), 1);
  EXPECT_EQ(part->query_blocks().blocks(0).reason(), "second");
  EXPECT_EQ(part->query_blocks().blocks(0).since_ms(), since_ms);

  const Applied last = Do(Unblock("a"));
  EXPECT_TRUE(last.HasRoutes()) << "proxies learn that there is none any more";
  EXPECT_EQ(last.delta.query_blocks().blocks_size(), 0);
  EXPECT_EQ(Code(Unblock("a")), absl::StatusCode::kNotFound);
}

TEST_F(StoredBlocksTest, HasALimitAndALevel) {
  v1::MetadataState full = state_.ToProto();
  for (size_t i = 0; i < workload::kMostBlocks; ++i) full.add_query_blocks()->set_id(StrCat(i));
  state_ = State::FromProto(full).value();
  EXPECT_EQ(Code(Block("more")), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(Code(Block("7", "another reason")), absl::StatusCode::kOk);
  EXPECT_EQ(Code(Unblock("7")), absl::StatusCode::kOk);
  EXPECT_EQ(Code(Block("more")), absl::StatusCode::kOk);
  EXPECT_EQ(LevelOf(Block("a")), kVersion02Level);
  EXPECT_EQ(LevelOf(Unblock("a")), kVersion02Level);
}

}  // namespace
}  // namespace terrane::metadata
