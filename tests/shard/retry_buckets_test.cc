// Retry records expire by the bucket, and digests stay exact.
#include <gmock/gmock.h>

#include "migration/transfer/long_scan.h"
#include "shard/indexes_fixture.h"
#include "shard/jobs/retention.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;

class RetryBucketsTest : public IndexesTest {
 protected:
  static constexpr int kRecords = 9000;
  static constexpr int kExpired = kRecords / 3 * 2;

  // Each third record lives on, and one of those is the outcome of a commit that another shard may need.
  void SetUp() override {
    IndexesTest::SetUp();
    CreateWholeChunk();
    RaiseLevel();
    v1::ShardEntry entry;
    v1::WriteEntry& write = *entry.mutable_write();
    write.set_collection_id(kCollection.value());
    write.set_copy_id(kCopy.value());
    write.set_token(kToken.value());
    for (int i = 0; i < kRecords; ++i) {
      v1::RetryRecord record;
      record.mutable_id()->set_session("0123456789abcdef");
      record.mutable_id()->set_statement(i);
      record.set_expires_ms(i % 3 == 0 && i != 300 ? (Now() + std::chrono::minutes(1)).count() : 1);
      if (i == 300) record.mutable_prepared()->add_shards("s2");
      v1::Change& change = *write.add_changes();
      change.set_shard_key(KeyOf(StrCat("k", i % 7)));
      change.set_id(IdOf(i % 1000));
      change.set_retry(record.SerializeAsString());
    }
    Propose(std::move(entry));
  }

  static WallTime Now() { return Clock::System()->Wall(); }
  ChunkDigest Digest() { return LoadOwnership(*host_->store().View())->OfCopy(kCopy)[0]->digest; }
  v1::OplogEntry LastOplogEntry() {
    v1::OplogEntry oplog;
    EXPECT_TRUE(oplog.ParseFromString(host_->store().View()->GetOplog(host_->store().AppliedPosition())->value_or("")));
    return oplog;
  }
};

TEST_F(RetryBucketsTest, OneSmallEntryRemovesThousands) {
  const uint64_t before = host_->proposer().log()->Statistics().bytes_written;
  EXPECT_EQ(Retention(&host_->core(), {}).ExpireRetries(Now()), kExpired);
  EXPECT_LE(host_->proposer().log()->Statistics().bytes_written - before, 8192U);
  EXPECT_LT(LastOplogEntry().ByteSizeLong(), 1000U);
  EXPECT_EQ(Digest().retries.count, kRecords - kExpired);
  ExpectSoundCopy();
  EXPECT_THAT(*(*host_->store().View(kCopy))->FindRetry({&kCopy, 1}, "0123456789abcdef", kRecords - 1),
              ::testing::IsEmpty());
}

TEST_F(RetryBucketsTest, TheNextRoundLetsABucketFill) {
  Retention retention(&host_->core(), {});
  EXPECT_EQ(retention.ExpireRetries(Now()), kExpired);
  EXPECT_EQ(retention.ExpireRetries(Now() + std::chrono::minutes(7)), 0U);
  EXPECT_EQ(retention.ExpireRetries(Now() + std::chrono::minutes(8)), kRecords - kExpired - 1);
  EXPECT_EQ(Digest().retries.count, 1) << "the outcome";
  ExpectSoundCopy();
}

TEST_F(RetryBucketsTest, ALongScanLearnsOfThem) {
  const auto wanted = [] { return absl::OkStatus(); };
  LongScan scan(kCopy, KeyRange());
  for (const KeyRange& part : {KeyRange{"", KeyOf("k3")}, KeyRange{KeyOf("k3"), std::nullopt}}) {
    ASSERT_TRUE(scan.Continue(*host_->store().View(kCopy), wanted).ok());
    scan.Add(part, *storage::ScanDigest(*scan.view(), kCopy, part));
    Retention(&host_->core(), {}).ExpireRetries(Now());
  }
  EXPECT_EQ(scan.total().retries.count, kRecords - kExpired);
  EXPECT_EQ(scan.total(), Digest());
}

TEST_F(RetryBucketsTest, TheTargetOfAMoveGetsTheirNames) {
  v1::ShardEntry pin;
  pin.mutable_pin()->mutable_move()->set_migration_id(7);
  pin.mutable_pin()->mutable_move()->set_attempt(1);
  pin.mutable_pin()->set_collection_id(kCollection.value());
  pin.mutable_pin()->set_copy_id(kCopy.value());
  *pin.mutable_pin()->mutable_range() = ToProto(KeyRange());
  ASSERT_EQ(Propose(std::move(pin)).outcome, Outcome::kApplied);
  EXPECT_EQ(Retention(&host_->core(), {}).ExpireRetries(Now()), kExpired);
  EXPECT_EQ(LastOplogEntry().changes_size(), kExpired);
  ExpectSoundCopy();
}

}  // namespace
}  // namespace terrane::shard
