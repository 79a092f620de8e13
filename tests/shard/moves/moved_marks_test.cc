// The target of a move refuses the statements whose records the source has ended.
#include "common/limits/feature_level.h"
#include "migration/ownership/session_marks.h"
#include "shard/moves/move_fixture.h"

namespace terrane::shard {
namespace {

class MovedMarksTest : public MoveFixture {
 protected:
  static constexpr int kSessions = 2500;  // more than a page

  void SetUp() override {
    MoveFixture::SetUp();
    v1::ShardEntry raise;
    raise.mutable_raise_level()->set_level(kFeatureLevel);
    ASSERT_TRUE(source_->Propose(raise).ok() && target_->Propose(raise).ok());
    CreateChunk();
  }

  static std::string Session(int number) { return Key(0) + Key(static_cast<uint64_t>(number)); }

  // Each session writes this statement, and then ends it.
  void WriteAndEnd(int64_t statement) {
    v1::ShardEntry entry;
    v1::ExpireRetries& expire = *entry.mutable_expire_retries();
    expire.set_copy_id(kSourceCopy.value());
    *expire.add_buckets() = ToProto(range_);
    std::vector<v1::Change> changes;
    for (int number = 0; number < kSessions; ++number) {
      v1::RetryRecord record;
      record.mutable_id()->set_session(Session(number));
      record.mutable_id()->set_statement(statement);
      record.set_expires_ms(1000);
      changes.emplace_back(Put(static_cast<uint64_t>(number), "document")).set_retry(record.SerializeAsString());
      (*expire.add_first_open() = record.id()).set_statement(statement + 1);
    }
    ASSERT_TRUE(Write(std::move(changes)).ok());
    ASSERT_TRUE(source_->Propose(std::move(entry)).ok());
  }

  void ExpectMarksOnTarget(int64_t first_open) {
    for (int number = 0; number < kSessions; ++number)
      ASSERT_EQ(MarkOf(*target_->store().View(), Session(number))->first_open(), first_open) << number;
  }
};

TEST_F(MovedMarksTest, ComeWithTheVerificationAndThenWithTheOplog) {
  WriteAndEnd(5);
  PinAndPrepare();
  ImportUntilCopied();
  ASSERT_TRUE(VerifyUntilDone().equal());
  ExpectMarksOnTarget(6);
  WriteAndEnd(9);
  Switch();
  ExpectMarksOnTarget(10);
  EXPECT_EQ(Scan(*target_, kTargetCopy).retries.count, 0);
}

}  // namespace
}  // namespace terrane::shard
