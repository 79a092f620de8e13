// A later write of a session ends its earlier retry records, and a mark refuses their statements.
#include "migration/ownership/session_marks.h"

#include <gmock/gmock.h>

#include "migration/transfer/long_scan.h"
#include "net/rpc/status.h"
#include "shard/indexes_fixture.h"
#include "shard/jobs/retention.h"
#include "shard/state/carried_retries.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;

class SessionMarksTest : public IndexesTest {
 protected:
  static constexpr std::string_view kDriver = "0123456789abcdef";
  static constexpr int kWrites = 20;

  void SetUp() override {
    IndexesTest::SetUp();
    CreateWholeChunk();
    RaiseLevel();
    ASSERT_EQ(Insert(R"({"_id": 1, "k": "a", "n": 0})"), absl::OkStatus());
  }

  static v1::ShardWriteRequest Increment(int64_t number, v1::WriteStatement::Scope scope = v1::WriteStatement::NAMED) {
    v1::ShardWriteRequest request;
    *request.mutable_route() = RouteTo();
    request.mutable_session()->assign(kDriver);
    request.set_first_open(number);
    v1::WriteStatement& statement = *request.add_statements();
    statement.set_scope(scope);
    statement.set_number(number);
    statement.set_update(Json(R"({"$inc": {"n": 1}})"));
    *statement.mutable_range() = ToProto(KeyRange());
    if (scope != v1::WriteStatement::NAMED) return request;
    statement.set_shard_key(KeyOf("a"));
    statement.set_id(IdOf(1));
    return request;
  }
  absl::StatusOr<v1::WriteResult> Send(const v1::ShardWriteRequest& request) {
    v1::ShardWriteResponse response;
    TERRANE_RETURN_IF_ERROR(Write(&WritePath::Write, request, &response));
    return response.results(0);
  }
  void SendAll(v1::WriteStatement::Scope scope = v1::WriteStatement::NAMED) {
    for (int number = 1; number <= kWrites; ++number)
      ASSERT_EQ(Send(Increment(number, scope)).status(), absl::OkStatus());
  }
  size_t Expire(std::chrono::minutes later = {}) {
    return Retention(&host_->core(), {.least_retries_to_end = 1}).ExpireRetries(Clock::System()->Wall() + later);
  }
  ChunkDigest Digest() { return LoadOwnership(*host_->store().View())->OfCopy(kCopy)[0]->digest; }
  static bool IsTooOld(const absl::Status& status) { return rpc::ReasonOf(status) == v1::ErrorDetail::WRITE_TOO_OLD; }
};

TEST_F(SessionMarksTest, OnlyTheLastWriteKeepsItsRecordAndNoneRunsTwice) {
  SendAll();
  EXPECT_EQ(Expire(), kWrites - 1);
  EXPECT_EQ(Digest().retries.count, 1);
  ExpectSoundCopy();
  Restart();
  EXPECT_TRUE(Send(Increment(kWrites)).value().repeated());
  for (const auto scope : {v1::WriteStatement::NAMED, v1::WriteStatement::FIRST_OF_RANGE, v1::WriteStatement::ALL})
    EXPECT_TRUE(IsTooOld(Send(Increment(kWrites - 1, scope)).status())) << scope;
  EXPECT_THAT(Get("a", 1), ::testing::HasSubstr(StrCat(R"("n":)", kWrites, "}")));
}

TEST_F(SessionMarksTest, ASearchWithoutAMatchIsRefusedToo) {
  SendAll(v1::WriteStatement::FIRST_OF_RANGE);
  Expire();
  v1::ShardFindFirstRequest search;
  *search.mutable_route() = RouteTo();
  *search.mutable_range() = ToProto(KeyRange());
  search.set_filter(Json(R"({"n": -1})"));
  search.set_sort(Json("{}"));
  search.mutable_retry()->mutable_session()->assign(kDriver);
  search.mutable_retry()->set_statement(1);
  v1::ShardFindFirstResponse found;
  EXPECT_TRUE(IsTooOld(Read(&ReadPath::FindFirst, search, &found)));

  v1::FindRecordsRequest records;
  records.set_collection_id(kCollection.value());
  records.mutable_session()->assign(kDriver);
  records.add_statements()->set_number(1);
  v1::FindRecordsResponse answer;
  EXPECT_TRUE(IsTooOld(Write(&WritePath::FindRecords, records, &answer)));
}

TEST_F(SessionMarksTest, ASessionThatMayRepeatAnyStatementKeepsAllRecords) {
  for (int number = 1; number <= kWrites; ++number) {
    v1::ShardWriteRequest request = Increment(number);
    request.clear_first_open();
    ASSERT_EQ(Send(request).status(), absl::OkStatus());
  }
  EXPECT_EQ(Expire(), 0U);
  EXPECT_TRUE(Send(Increment(1)).value().repeated());
}

TEST_F(SessionMarksTest, TheOutcomeOfATransactionStays) {
  v1::ShardEntry entry;
  entry.mutable_write()->set_collection_id(kCollection.value());
  entry.mutable_write()->set_copy_id(kCopy.value());
  entry.mutable_write()->set_token(kToken.value());
  v1::RetryRecord outcome;
  outcome.mutable_id()->mutable_session()->assign(kDriver);
  outcome.set_expires_ms((Clock::System()->Wall() + std::chrono::minutes(30)).count());
  outcome.set_decision(v1::RetryRecord::COMMITTED);
  v1::Change& change = *entry.mutable_write()->add_changes();
  change.set_shard_key(KeyOf("a"));
  change.set_id(IdOf(1));
  change.set_retry(outcome.SerializeAsString());
  Propose(std::move(entry));
  SendAll();
  EXPECT_EQ(Expire(), kWrites - 1);
  EXPECT_EQ(Digest().retries.count, 2);
}

TEST_F(SessionMarksTest, AMarkLastsAsLongAsItsRecordsWouldHave) {
  SendAll();
  Expire();
  Expire(std::chrono::minutes(29));
  EXPECT_EQ(MarkOf(*host_->store().View(), kDriver)->first_open(), kWrites);
  Expire(std::chrono::minutes(31));
  EXPECT_EQ(ReadMarks(*host_->store().View(), "")->marks_size(), 0);
}

TEST_F(SessionMarksTest, ADocumentWithANewKeySendsRetriesToItsFormerShard) {
  v1::Change document;
  document.set_shard_key(KeyOf("b"));
  document.set_id(IdOf(2));
  const auto carried = [&] {
    return CarriedRetries(**host_->store().View(kCopy), kCopy, document, kFeatureLevel)->size();
  };
  SendAll();
  EXPECT_EQ(carried(), 0U);
  Expire();
  EXPECT_EQ(carried(), 1U);
}

TEST_F(SessionMarksTest, ALongScanLearnsOfEndedRecords) {
  SendAll();
  LongScan scan(kCopy, KeyRange());
  for (const KeyRange& part : {KeyRange{"", KeyOf("b")}, KeyRange{KeyOf("b"), std::nullopt}}) {
    ASSERT_TRUE(scan.Continue(*host_->store().View(kCopy), [] { return absl::OkStatus(); }).ok());
    scan.Add(part, *storage::ScanDigest(*scan.view(), kCopy, part));
    Expire();
  }
  EXPECT_EQ(scan.total().retries.count, 1);
  EXPECT_EQ(scan.total(), Digest());
}

TEST_F(SessionMarksTest, SearchesBecomeRareWhileTheyFindNothing) {
  Retention retention(&host_->core(), {.least_retries_to_end = 1});
  const WallTime began = Clock::System()->Wall();
  v1::ShardWriteRequest bulk = Increment(1);
  for (int number = 1; number <= kWrites; ++number) {
    bulk.mutable_statements(0)->set_number(number);
    ASSERT_EQ(Send(bulk).status(), absl::OkStatus());
  }
  EXPECT_EQ(retention.ExpireRetries(began), 0U);
  ASSERT_EQ(Send(Increment(100)).status(), absl::OkStatus());
  EXPECT_EQ(retention.ExpireRetries(began), 0U) << "it pauses";
  EXPECT_EQ(retention.ExpireRetries(began + std::chrono::seconds(3)), kWrites);
}

TEST_F(SessionMarksTest, ALargeWriteThatIsReleasedEndsThePauseOfTheSearches) {
  constexpr int kDocuments = OpenSessions::kRecordsOfALargeWrite;
  std::vector<std::string> documents;
  for (int id = 2; id <= kDocuments; ++id) documents.push_back(StrCat(R"({"k": "a", "_id": )", id, "}"));
  v1::ShardInsertResponse inserted;
  ASSERT_EQ(Insert(InsertOf(documents, RouteTo()), &inserted), absl::OkStatus());
  ASSERT_EQ(Send(Increment(1, v1::WriteStatement::ALL)).value().counts().modified(), kDocuments);
  ASSERT_EQ(Send(Increment(1)).status(), absl::OkStatus()) << "the page is applied after this";
  Retention retention(&host_->core(), {.least_retries_to_end = 1});
  const WallTime now = Clock::System()->Wall();
  EXPECT_EQ(retention.ExpireRetries(now), 0U);

  v1::ShardWriteRequest release = Increment(2);
  release.clear_statements();
  v1::ShardWriteResponse response;
  ASSERT_EQ(Write(&WritePath::Write, release, &response), absl::OkStatus());
  EXPECT_EQ(retention.ExpireRetries(now), kDocuments);
}

}  // namespace
}  // namespace terrane::shard
