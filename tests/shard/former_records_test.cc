// The retry records that a repeated write does not meet by itself: in a collection that has lost its name, and under an
// earlier shard key.
#include <gmock/gmock.h>

#include "cluster/routing/retry_records.h"
#include "shard/indexes_fixture.h"
#include "shard/jobs/retention.h"
#include "shard/state/carried_retries.h"
#include "support/await.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;

class FormerRecordsTest : public IndexesTest {
 protected:
  static constexpr std::string_view kWriter = "0123456789abcdef";
  static constexpr uint64_t kLostNameAt = 50;

  void SetUp() override {
    IndexesTest::SetUp();
    CreateWholeChunk();
    RaiseLevel();
    ASSERT_EQ(Insert(R"({"_id": 1, "k": "a"})"), absl::OkStatus());
  }

  static int64_t NowMs() { return Clock::System()->Wall().count(); }

  // For the statements from `first` on, beside the document.
  void AddRecords(int first, int count, bool of_one) {
    v1::ShardEntry entry;
    v1::WriteEntry& write = *entry.mutable_write();
    write.set_collection_id(kCollection.value());
    write.set_copy_id(kCopy.value());
    write.set_token(kToken.value());
    v1::RetryRecord record;
    record.mutable_id()->mutable_session()->assign(kWriter);
    record.set_expires_ms(NowMs() + 600'000);
    record.set_matched(1);
    record.set_of_one(of_one);
    for (int i = first; i < first + count; ++i) {
      record.mutable_id()->set_statement(i);
      v1::Change& change = *write.add_changes();
      change.set_shard_key(KeyOf("a"));
      change.set_id(IdOf(1));
      change.set_retry(record.SerializeAsString());
      change.set_added(true);
    }
    Propose(std::move(entry));
  }

  void DropCollection(int64_t retries_until_ms) {
    v1::ShardEntry entry;
    v1::DropCopy& drop = *entry.mutable_drop_copy();
    drop.set_collection_id(kCollection.value());
    drop.set_copy_id(kCopy.value());
    drop.mutable_range()->set_unbounded(true);
    drop.set_retries_until_ms(retries_until_ms);
    ASSERT_EQ(Propose(std::move(entry)).outcome, Outcome::kApplied);
  }

  // Asks for statement 0 by its document, and for 1 and -1 by their numbers.
  absl::StatusOr<v1::FindRecordsResponse> Find() {
    v1::FindRecordsRequest request;
    request.set_collection_id(kCollection.value());
    request.set_lost_name_at(kLostNameAt);
    request.mutable_session()->assign(kWriter);
    request.set_wants_sessions(true);
    v1::DocumentId& named = *request.add_statements()->mutable_named();
    named.set_shard_key(KeyOf("a"));
    named.set_id(IdOf(1));
    for (const int number : {1, -1}) request.add_statements()->set_number(number);
    v1::FindRecordsResponse response;
    TERRANE_RETURN_IF_ERROR(Write(&WritePath::FindRecords, request, &response));
    return response;
  }

  bool IsOnDisk() {
    return std::ranges::count(host_->store().ListCopies().value(), kCopy, &storage::CopyOnDisk::copy) > 0;
  }
  bool HasNoPendingDrop() {
    return testing::Await([this] { return host_->store().Statistics().pending_drops == 0; });
  }
  absl::StatusOr<std::vector<v1::RetryRecord>> Carried(uint32_t level) {
    v1::Change document;
    document.set_shard_key(KeyOf("a"));
    document.set_id(IdOf(1));
    return CarriedRetries(**host_->store().View(kCopy), kCopy, document, level);
  }
};

TEST_F(FormerRecordsTest, AreNotReportedWhileAWriteUnderTheOldNameCanArrive) {
  AddRecords(0, 2, /*of_one=*/true);
  v1::ShardEntry entry;
  v1::SetIndexes& schema = *entry.mutable_set_indexes();
  schema.set_collection_id(kCollection.value());
  schema.set_copy_id(kCopy.value());
  for (const uint64_t revision : {kLostNameAt - 1, kLostNameAt}) {
    EXPECT_EQ(Find().status().code(), absl::StatusCode::kUnavailable);
    schema.set_schema_revision(revision);
    schema.set_name_revision(revision);
    Propose(entry);
  }
  const v1::FindRecordsResponse found = Find().value();
  EXPECT_EQ(found.records_size(), 2);
  EXPECT_EQ(found.searched_size(), 1);
}

TEST_F(FormerRecordsTest, OutlastTheirCollectionAndARestartUntilTheyExpire) {
  AddRecords(0, 1000, /*of_one=*/true);
  const int64_t until_ms = NowMs() - 1;
  DropCollection(until_ms);
  for (int restarts = 0; restarts < 2; ++restarts, Restart()) {
    ASSERT_TRUE(HasNoPendingDrop());
    EXPECT_EQ(Find().value().records_size(), 2);
  }
  EXPECT_TRUE(IsOnDisk());
  EXPECT_FALSE(host_->applier().dropped_records().HasExpired(until_ms));
  Retention(&host_->core(), {}).ExpireRetries(Clock::System()->Wall());
  EXPECT_EQ(Find().value().records_size(), 0);
  Restart();
  EXPECT_TRUE(testing::Await([this] { return !IsOnDisk(); }));
  EXPECT_THAT(host_->applier().dropped_records().Copies(), ::testing::IsEmpty());
}

TEST_F(FormerRecordsTest, AreNotKeptForACopyThatHasNone) {
  DropCollection(NowMs() + 600'000);
  EXPECT_TRUE(testing::Await([this] { return !IsOnDisk(); }));
  EXPECT_THAT(host_->applier().dropped_records().Copies(), ::testing::IsEmpty());
}

TEST_F(FormerRecordsTest, HaveTheirSessionsListedInSteps) {
  AddRecords(0, 30'000, /*of_one=*/true);
  DropCollection(NowMs() + 600'000);
  EXPECT_FALSE(Find().value().has_sessions());
  const v1::SessionList sessions = Find().value().sessions();
  EXPECT_THAT(sessions.names(), ::testing::ElementsAre(routing::NameOfSession(kWriter)));
  EXPECT_THAT(sessions.last_numbers(), ::testing::ElementsAre(29'999));
}

TEST_F(FormerRecordsTest, StayUnderTheOldKeyWhenADocumentHasTooMany) {
  AddRecords(0, 3, /*of_one=*/false);
  AddRecords(3, 5, /*of_one=*/true);
  EXPECT_EQ(Carried(kVersion03Level).value().size(), 8U);
  AddRecords(8, static_cast<int>(kMostCarriedRetries), /*of_one=*/true);
  EXPECT_EQ(Carried(kVersion02Level).status().code(), absl::StatusCode::kInvalidArgument);
  const std::vector<v1::RetryRecord> carried = Carried(kVersion03Level).value();
  ASSERT_EQ(carried.size(), 4U) << "those of the changes of many, and the mark";
  EXPECT_NE(carried.back().id().session(), kWriter);
  EXPECT_GT(carried.back().expires_ms(), NowMs());
}

}  // namespace
}  // namespace terrane::shard
