#include "metadata/range_text.h"

#include <gtest/gtest.h>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/shard_key.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

class RangeTextTest : public ::testing::Test {
 protected:
  RangeTextTest() {
    collection_.set_shard_key(document::Builder().Append("k", 1).Finish());
    const auto pattern = document::ShardKeyPattern::Parse(collection_.shard_key()).value();
    range_.set_max(pattern.EncodeFromDocument(document::Builder().Append("k", 10).Finish()).value());
  }
  v1::Collection collection_;
  v1::KeyRange range_;  // up to 10
};

TEST_F(RangeTextTest, WritesKeysInMessages) {
  const absl::Status refused = rpc::WithReason(FailedPrecondition("chunk [-inf, 1340240000000000..) is on s1 already"),
                                               v1::ErrorDetail::MIGRATION_CONFLICT);
  const absl::Status readable = WithRangeText(refused, collection_, range_);
  EXPECT_EQ(MessageOf(readable), "chunk [-inf, {\"k\": 10}) is on s1 already");
  EXPECT_EQ(readable.code(), refused.code());
  EXPECT_EQ(rpc::ReasonOf(readable), v1::ErrorDetail::MIGRATION_CONFLICT);
  EXPECT_TRUE(WithRangeText(absl::OkStatus(), collection_, range_).ok());
}

TEST_F(RangeTextTest, WritesKeysInMigrations) {
  v1::Migration migration;
  *migration.mutable_range() = range_;
  migration.set_reason("s2: copy 7 does not hold all of [-inf, 1340240000000000..) here");
  migration.add_attempts()->set_why("[-inf, 1340240000000000..) is open");
  WriteRangeText(collection_, &migration);
  EXPECT_EQ(migration.reason(), "s2: copy 7 does not hold all of [-inf, {\"k\": 10}) here");
  EXPECT_EQ(migration.attempts(0).why(), "[-inf, {\"k\": 10}) is open");
}

}  // namespace
}  // namespace terrane::metadata
