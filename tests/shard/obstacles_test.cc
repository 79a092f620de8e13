#include "shard/state/obstacles.h"

#include <gtest/gtest.h>

#include "migration/ownership/convert.h"

namespace terrane::shard {
namespace {

// Each step returns whether the obstacles are gone.
class ObstaclesTest : public ::testing::Test {
 protected:
  bool Note(const v1::ShardEntry& entry, bool fits = true) {
    obstacles_.Note(entry, fits, Ownership());
    return obstacles_.AreGone();
  }
  bool SetSchema(uint32_t copy, uint64_t revision, bool fits) {
    v1::ShardEntry entry;
    entry.mutable_set_indexes()->set_copy_id(copy);
    entry.mutable_set_indexes()->set_schema_revision(revision);
    return Note(entry, fits);
  }
  bool Drop(uint32_t copy, const KeyRange& range) {
    v1::ShardEntry entry;
    entry.mutable_drop_copy()->set_copy_id(copy);
    *entry.mutable_drop_copy()->mutable_range() = ToProto(range);
    return Note(entry);
  }

 private:
  Obstacles obstacles_;
};

TEST_F(ObstaclesTest, EndWhenEachCopyHasALaterSchemaThatFits) {
  EXPECT_FALSE(SetSchema(1, 5, false));
  EXPECT_FALSE(SetSchema(2, 5, false));
  EXPECT_FALSE(SetSchema(1, 6, true));
  EXPECT_FALSE(SetSchema(2, 4, true));
  EXPECT_TRUE(SetSchema(2, 6, true));
}

TEST_F(ObstaclesTest, EndWhenTheLastChunkOfTheCopyIsDropped) {
  v1::ShardEntry entry;
  entry.mutable_prepare_copy()->set_copy_id(1);
  *entry.mutable_prepare_copy()->mutable_range() = ToProto(KeyRange{"a", std::nullopt});
  Note(entry);
  EXPECT_FALSE(SetSchema(1, 5, false));
  EXPECT_FALSE(Drop(1, {"b", "c"}));
  EXPECT_FALSE(Drop(1, {"c", std::nullopt}));
  EXPECT_TRUE(Drop(1, {"a", "b"}));
}

TEST_F(ObstaclesTest, StayAfterAnEntryOfANewerVersion) {
  EXPECT_FALSE(Note(v1::ShardEntry(), false));
  EXPECT_FALSE(SetSchema(1, 6, true));
}

}  // namespace
}  // namespace terrane::shard
