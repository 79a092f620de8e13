// The state machine by itself: entries that it cannot take.
#include "shard/state/applier.h"

#include <gtest/gtest.h>

#include "shard/shard_fixture.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;

class ApplierTest : public ShardFixture {
 protected:
  void SetUp() override {
    ShardFixture::SetUp();
    CreateWholeChunk();
    host_->proposer().log()->Stop();  // this test is the apply thread now
  }
  absl::Status Apply(const std::string& data) {
    const Position next(host_->store().AppliedPosition().value() + 1);
    const replication::CommittedEntry entry{.position = next, .term = Term(1), .data = data};
    replication::ApplyResult result;
    return host_->applier().Apply({&entry, 1}, {&result, 1});
  }
};

// The log is compared with its checksums, so such an entry stands on every replica of the group: if it were taken for
// damage, each of them would set its data aside to get it from another one (rejoin.h).
TEST_F(ApplierTest, AnEntryOfANewerVersionIsNoDamage) {
  std::string unknown = "\x08\x05";       // hybrid_time
  unknown += "\xfa\xff\x03\x02\x08\x01";  // field 8191, a message
  const Position before = host_->store().AppliedPosition();
  absl::Status status = Apply(unknown);
  EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
  EXPECT_TRUE(absl::IsFailedPrecondition(Apply("\xff"))) << "not an entry at all";

  v1::ShardEntry write;
  write.mutable_write()->set_collection_id(kCollection.value());
  write.mutable_write()->set_copy_id(kCopy.value());
  write.mutable_write()->set_token(kToken.value());
  v1::Change* change = write.mutable_write()->add_changes();
  change->set_shard_key(KeyOf("a"));
  change->set_id(IdOf(1));
  change->set_retry("\xff");
  status = Apply(write.SerializeAsString());
  EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
  EXPECT_EQ(host_->store().AppliedPosition(), before);
}

// Otherwise the process would end at each start, and its group would have one replica less.
TEST_F(ApplierTest, T77_WaitsForANewerProgramAfterApplyingWhatItKnows) {
  v1::ShardEntry known;
  known.set_hybrid_time(5);
  known.mutable_forget_moves()->set_below(7);
  v1::ShardEntry unknown;
  unknown.set_hybrid_time(6);
  v1::ShardEntry raise;
  raise.mutable_raise_level()->set_level(kFeatureLevel + 1);
  for (const v1::ShardEntry& newer : {unknown, raise}) {
    const std::string data[] = {known.SerializeAsString(), newer.SerializeAsString()};
    const uint64_t before = host_->store().AppliedPosition().value();
    std::vector<replication::CommittedEntry> batch;
    for (const std::string& bytes : data) {
      batch.push_back({.position = Position(before + 1 + batch.size()), .term = Term(1), .data = bytes});
    }
    std::vector<replication::ApplyResult> results(batch.size());
    const absl::Status status = host_->applier().Apply(batch, results);
    EXPECT_TRUE(replication::IsNewerProgramNeeded(status)) << status;
    EXPECT_EQ(host_->store().AppliedPosition(), Position(before + 1));
    EXPECT_EQ(host_->applier().feature_level(), kFirstFeatureLevel);
  }
}

TEST_F(ApplierTest, ARaisedLevelIsKeptAndRefusesOlderPrograms) {
  v1::ShardEntry raise;
  raise.mutable_raise_level()->set_level(kFeatureLevel);
  ASSERT_TRUE(Apply(raise.SerializeAsString()).ok());
  EXPECT_EQ(host_->applier().feature_level(), kFeatureLevel);
  HybridClock hybrid(Clock::System());
  const auto same = Applier::Open({.shard = "s1"}, &host_->store(), &hybrid);
  ASSERT_TRUE(same.ok()) << same.status();
  EXPECT_EQ((*same)->feature_level(), kFeatureLevel);
  const auto older = Applier::Open({.shard = "s1", .feature_level = kFeatureLevel - 1}, &host_->store(), &hybrid);
  EXPECT_TRUE(absl::IsFailedPrecondition(older.status())) << older.status();
}

}  // namespace
}  // namespace terrane::shard
