// A shard's side of transactions over several shards. The test plays the proxy and the other shards.
#include <gmock/gmock.h>

#include "net/frames/methods.h"
#include "net/rpc/transaction_errors.h"
#include "shard/indexes_fixture.h"
#include "shard/jobs/collection_drop.h"
#include "shard/jobs/reshard_steps.h"
#include "shard/jobs/retention.h"
#include "shard/read/change_page.h"
#include "shard/server/statistics.h"
#include "shard/transaction/doubts.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace {

class PrepareTest : public IndexesTest {
 protected:
  using Reason = v1::ErrorDetail;

  void SetUp() override {
    IndexesTest::SetUp();
    RaiseLevel();
    CreateWholeChunk();
    ASSERT_EQ(Insert(R"({"_id": 1, "k": "a", "n": 0})"), absl::OkStatus());
    ASSERT_EQ(ReadAt(0), R"({"_id":1,"k":"a","n":0})");
  }

  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(void (TransactionPath::*method)(CallState, const Request*, Response*, DoneCallback),
                                const Request& request) {
    Response response;
    const auto done = std::make_shared<std::promise<absl::Status>>();
    (host_->core().transactions->*method)({}, &request, &response,
                                          [done](absl::Status status) { done->set_value(std::move(status)); });
    TERRANE_RETURN_IF_ERROR(done->get_future().get());
    return response;
  }
  static v1::RetryId Id(char session, int64_t number) {
    v1::RetryId id;
    id.set_session(std::string(16, session));
    id.set_statement(number);
    return id;
  }
  uint64_t Now() { return host_->proposer().ReadTime(0).value(); }

  // The document with the id 1, or the reason of the error.
  std::string ReadAt(uint64_t time, bool scan = false) {
    v1::ShardGetRequest get;
    *get.mutable_route() = RouteTo();
    get.mutable_key()->set_shard_key(KeyOf("a"));
    get.mutable_key()->set_id(IdOf(1));
    v1::ShardScanRequest all;
    *all.mutable_route() = RouteTo();
    v1::ShardEvaluateRequest request;
    request.set_time(time);
    request.set_method(scan ? frames::kMethodOf<v1::ShardScanRequest> : frames::kMethodOf<v1::ShardGetRequest>);
    request.set_request(scan ? all.SerializeAsString() : get.SerializeAsString());
    const auto answer = Call(&TransactionPath::Evaluate, request);
    if (!answer.ok()) return Reason::Reason_Name(rpc::ReasonOf(answer.status()));
    v1::ShardGetResponse one;
    v1::ShardScanResponse page;
    EXPECT_TRUE(scan ? page.ParseFromString(answer->response()) : one.ParseFromString(answer->response()));
    return ToJson(scan ? page.documents(0) : one.document());
  }
  // Returns the time of the lock.
  absl::StatusOr<uint64_t> Prepare(int64_t attempt, std::string_view json = R"({"_id": 1, "k": "a", "n": 1})",
                                   uint64_t snapshot = 0, uint64_t batch = 0, uint32_t delay = 0) {
    v1::ShardPrepareRequest request;
    *request.mutable_route() = RouteTo();
    request.set_time(snapshot != 0 ? snapshot : Now());
    request.set_lacks_tickets(lacks_tickets_);
    *request.mutable_entry()->mutable_attempt() = Id('p', attempt);
    *request.mutable_entry()->mutable_transaction() = Id('t', attempt);
    request.mutable_entry()->set_patience_ms(2000);
    v1::WriteEntry& part = *request.mutable_entry()->add_parts();
    part.set_collection_id(kCollection.value());
    part.set_copy_id(kCopy.value());
    part.set_token(kToken.value());
    *part.mutable_changes() = InsertOf({std::string(json)}, RouteTo()).documents();
    if (batch != 0) {
      v1::RetryRecord record;
      *record.mutable_id() = Id('c', attempt);
      record.set_inserted(1);
      part.set_longest_delay(delay);
      part.mutable_changes(0)->set_delay(delay);
      part.mutable_changes(0)->set_batch(batch);
      part.mutable_changes(0)->set_retry(record.SerializeAsString());
    }
    TERRANE_ASSIGN_OR_RETURN(const v1::ShardPrepareResponse response, Call(&TransactionPath::Prepare, request));
    return response.time();
  }
  void Resolve(int64_t attempt, uint64_t commit_time) {
    v1::ShardResolveRequest request;
    *request.mutable_entry()->mutable_attempt() = Id('p', attempt);
    request.mutable_entry()->set_commit_time(commit_time);
    ASSERT_EQ(Call(&TransactionPath::Resolve, request).status(), absl::OkStatus());
  }
  // These two concern the transaction 1, whose other part lies on s2.
  absl::StatusOr<v1::ShardCommitResponse> Commit(int64_t attempt, uint64_t prepare_time = 0) {
    v1::ShardCommitRequest request;
    *request.mutable_route() = RouteTo();
    request.mutable_primary()->set_shard_key(KeyOf("a"));
    request.mutable_primary()->set_id(IdOf(1));
    *request.mutable_transaction() = Id('t', 1);
    request.set_time(Now());
    request.set_prepare_time(prepare_time);
    request.mutable_outcome()->set_decision(v1::RetryRecord::COMMITTED);
    *request.mutable_outcome()->mutable_prepared()->mutable_attempt() = Id('p', attempt);
    request.mutable_outcome()->mutable_prepared()->add_shards("s2");
    return Call(&TransactionPath::Commit, request);
  }
  // nullopt: there is no outcome yet.
  std::optional<uint64_t> Ask(int64_t attempt, bool give_up) {
    v1::AskOutcomeRequest request;
    *request.mutable_route() = RouteTo();
    request.mutable_primary()->set_shard_key(KeyOf("a"));
    request.mutable_primary()->set_id(IdOf(1));
    *request.mutable_transaction() = Id('t', 1);
    *request.mutable_attempt() = Id('p', attempt);
    request.set_give_up(give_up);
    const v1::AskOutcomeResponse answer = Call(&TransactionPath::AskOutcome, request).value();
    return answer.has_resolve() ? std::optional(answer.resolve().commit_time()) : std::nullopt;
  }
  absl::StatusOr<EntryResult> FenceWholeChunk() {
    v1::ShardEntry entry;
    *entry.mutable_fence() = Fence();
    *entry.mutable_fence()->mutable_range() = RouteTo().range();
    const auto done = std::make_shared<std::promise<absl::StatusOr<EntryResult>>>();
    host_->core().transactions->Fence(
        entry, [done](absl::StatusOr<EntryResult> result) { done->set_value(std::move(result)); });
    return done->get_future().get();
  }
  // The ids of the changed documents in the order of a stream, which takes one change with each page.
  std::vector<int64_t> Streamed(uint64_t from, uint64_t until) {
    v1::ShardChangesRequest request;
    request.set_from(from);
    request.set_until(until);
    request.add_collections(kCollection.value());
    std::vector<int64_t> ids;
    for (v1::ShardChangesResponse page; request.from() != 0; page.Clear()) {
      EXPECT_EQ(ReadChangePage(*host_->store().View(), request, "s1", nullptr, &page), absl::OkStatus());
      for (const v1::ShardChange& change : page.changes())
        ids.push_back(document::FindDirect(change.key(), "_id")->AsInt64());
      request.set_from(page.next_time());
      request.set_skip(page.next_number());
    }
    return ids;
  }

  bool lacks_tickets_ = false;
};

TEST_F(PrepareTest, RefusesAnAttemptFromBeforeTheTickets) {
  lacks_tickets_ = true;
  EXPECT_EQ(rpc::ReasonOf(Prepare(1).status()), Reason::WRITE_CONFLICT);
  lacks_tickets_ = false;
  EXPECT_EQ(Prepare(2).status(), absl::OkStatus());
}

TEST_F(PrepareTest, NobodyMissesAnOrderedInsertThatMayBeCommitted) {
  EXPECT_EQ(rpc::ReasonOf(Prepare(1, R"({"_id": 1, "k": "a"})", 0, /*batch=*/7).status()), Reason::WRITE_CONFLICT);
  const uint64_t time = Prepare(2, R"({"_id": 2, "k": "b"})", 0, /*batch=*/7).value();
  EXPECT_EQ(Get("a", 1), R"({"_id":1,"k":"a","n":0})");
  EXPECT_EQ(Get("b", 2), MessageOf(rpc::DocumentLocked()));
  v1::ShardScanRequest scan;
  *scan.mutable_route() = RouteTo();
  v1::ShardScanResponse page;
  EXPECT_EQ(rpc::ReasonOf(Read(&ReadPath::Scan, scan, &page)), Reason::DOCUMENT_LOCKED);
  v1::ShardModifyRequest any = ModifyOf("b", 2, R"({"$set": {"n": 1}})");
  any.mutable_key()->clear_id();
  EXPECT_EQ(rpc::ReasonOf(Modify(any).status()), Reason::DOCUMENT_LOCKED);
  Resolve(2, time + 1);
  EXPECT_EQ(Get("b", 2), R"({"_id":2,"k":"b"})");
  ExpectSoundCopy();
}

TEST_F(PrepareTest, TheSearchOfAWriteWaitsForAPreparedDocumentThatMatches) {
  const uint64_t time = Prepare(1, R"({"_id": 2, "k": "b", "order": 7})").value();
  // For a change of all matches, of the first one, and the search that finds its shard: the matches, or the error's reason.
  const auto search = [this](std::string_view filter) {
    std::vector<std::string> results;
    const auto add = [&](const absl::Status& status, int64_t matches) {
      results.push_back(status.ok() ? StrCat(matches) : Reason::Reason_Name(rpc::ReasonOf(status)));
    };
    for (const int64_t limit : {0, 1}) {
      v1::ShardModifyManyRequest request;
      *request.mutable_route() = RouteTo();
      request.set_filter(Json(filter));
      request.set_update(Json(R"({"$inc": {"packed": 1}})"));
      request.set_limit(limit);
      v1::ShardModifyManyResponse response;
      const absl::Status status = Write(&WritePath::ModifyMany, request, &response);
      add(status, response.matched());
    }
    v1::ShardFindFirstRequest request;
    *request.mutable_route() = RouteTo();
    request.set_filter(Json(filter));
    request.set_sort(Json("{}"));
    v1::ShardFindFirstResponse response;
    const absl::Status status = Read(&ReadPath::FindFirst, request, &response);
    add(status, response.has_first() ? 1 : 0);
    return results;
  };
  EXPECT_THAT(search(R"({"order": 7})"), ::testing::Each("DOCUMENT_LOCKED"));
  EXPECT_THAT(search(R"({"order": 8})"), ::testing::Each("0"));
  Resolve(1, time + 1);
  EXPECT_THAT(search(R"({"order": 7})"), ::testing::Each("1"));
}

TEST_F(PrepareTest, AReadWaitsOnlyForAPreparedChangeOfItsResult) {
  const uint64_t time = Prepare(1).value();
  const auto await = [this](std::string_view filter) {
    v1::ShardScanRequest scan;
    *scan.mutable_route() = RouteTo();
    scan.set_filter(Json(filter));
    v1::ShardScanResponse page;
    return Read(&ReadPath::Scan, scan, &page);
  };
  EXPECT_EQ(rpc::ReasonOf(await(R"({"n": 1})")), Reason::DOCUMENT_LOCKED);
  EXPECT_EQ(rpc::ReasonOf(await(R"({"n": 0})")), Reason::DOCUMENT_LOCKED);
  EXPECT_EQ(await(R"({"n": 2})"), absl::OkStatus());
  Resolve(1, time + 1);
  EXPECT_EQ(await(R"({"n": 1})"), absl::OkStatus());
}

TEST_F(PrepareTest, ShowsALockInTheMetricsUntilItEnds) {
  const auto scrape = [this] {
    metrics::Page page;
    StatisticsCollector(&host_->core()).WriteMetrics(&page);
    return page.Text();
  };
  ASSERT_EQ(Prepare(1).status(), absl::OkStatus());
  EXPECT_THAT(scrape(), ::testing::ContainsRegex("\nterrane_shard_prepared_transactions[^\n]* 1\n"));
  Resolve(1, 0);
  EXPECT_THAT(scrape(), ::testing::ContainsRegex("\nterrane_shard_prepared_transactions[^\n]* 0\n"));
  EXPECT_THAT(scrape(), ::testing::ContainsRegex("\nterrane_shard_oldest_lock_seconds[^\n]* 0\n"));
}

TEST_F(PrepareTest, KeepsWritersAwayUntilTheOutcomeAlsoAfterARestart) {
  const uint64_t prepared = Prepare(1).value();
  EXPECT_EQ(Prepare(1).value(), prepared);
  EXPECT_EQ(rpc::ReasonOf(Prepare(2).status()), Reason::WRITE_CONFLICT);
  Restart();
  const v1::ShardModifyRequest increment = ModifyOf("a", 1, R"({"$inc": {"n": 10}})");
  EXPECT_EQ(rpc::ReasonOf(Modify(increment).status()), Reason::DOCUMENT_LOCKED);
  EXPECT_EQ(Get("a", 1), MessageOf(rpc::DocumentLocked()));
  EXPECT_EQ(Insert(R"({"_id": 2, "k": "a"})"), absl::OkStatus());
  Resolve(1, prepared + 1);
  Resolve(1, prepared + 1);
  EXPECT_TRUE(Modify(increment).ok());
  Restart();
  EXPECT_FALSE(host_->applier().locks().Any());
  EXPECT_EQ(Get("a", 1), R"({"_id":1,"k":"a","n":11})");
  ExpectSoundCopy();
}

TEST_F(PrepareTest, RefusesALatePrepareOfATransactionThatIsApplied) {
  const uint64_t snapshot = Now();
  Resolve(1, Prepare(1, R"({"_id": 1, "k": "a", "n": 1})", snapshot).value() + 1);
  EXPECT_EQ(rpc::ReasonOf(Prepare(1, R"({"_id": 1, "k": "a", "n": 1})", snapshot).status()), Reason::WRITE_CONFLICT);
}

TEST_F(PrepareTest, ShowsAChangeToSnapshotsFromTheTimeOfItsCommitOn) {
  const uint64_t prepared = Prepare(1).value();
  for (const bool scan : {false, true}) {
    EXPECT_EQ(ReadAt(prepared - 1, scan), R"({"_id":1,"k":"a","n":0})");
    EXPECT_EQ(ReadAt(prepared + 1, scan), "DOCUMENT_LOCKED");
  }
  Resolve(1, prepared + 5);
  for (const bool scan : {false, true}) {
    EXPECT_EQ(ReadAt(prepared + 4, scan), R"({"_id":1,"k":"a","n":0})");
    EXPECT_EQ(ReadAt(prepared + 5, scan), R"({"_id":1,"k":"a","n":1})");
  }
}

TEST_F(PrepareTest, GivesLaterTimesThanACommitThatIsFarAhead) {
  const uint64_t commit = Prepare(1).value() + HybridSpan(std::chrono::hours(1));
  Resolve(1, commit);
  EXPECT_GT(Now(), commit);
}

TEST_F(PrepareTest, KeepsTheUniqueValuesOfAPreparedDocumentFree) {
  Set({Definition(1, R"({"k": 1, "n": 1})", /*unique=*/true)});
  ASSERT_TRUE(Prepare(1).ok());
  builder_.reset();
  Restart();
  const std::string same = R"({"_id": 2, "k": "a", "n": 1})";
  EXPECT_EQ(rpc::ReasonOf(Insert(same)), Reason::DOCUMENT_LOCKED);
  EXPECT_EQ(rpc::ReasonOf(Prepare(2, same).status()), Reason::WRITE_CONFLICT);
  Resolve(1, 0);
  EXPECT_EQ(Insert(same), absl::OkStatus());
  EXPECT_EQ(rpc::ReasonOf(Prepare(3).status()), Reason::WRITE_CONFLICT);
}

TEST_F(PrepareTest, ReportsNoDuplicateWhenAPreparedChangeMayHaveFreedTheValue) {
  Set({Definition(1, R"({"k": 1, "n": 1})", /*unique=*/true)});
  const uint64_t prepared = Prepare(1).value();
  v1::ShardEvaluateRequest insert;
  insert.set_method(frames::kMethodOf<v1::ShardInsertRequest>);
  insert.set_request(InsertOf({R"({"_id": 2, "k": "a", "n": 0})"}, RouteTo()).SerializeAsString());
  EXPECT_EQ(rpc::ReasonOf(Call(&TransactionPath::Evaluate, insert).status()), Reason::WRITE_CONFLICT);
  Resolve(1, prepared + 1);
  EXPECT_EQ(Call(&TransactionPath::Evaluate, insert).value().changes_size(), 1);
}

TEST_F(PrepareTest, FailsANewUniqueIndexWhenAPreparedDocumentIsADuplicate) {
  const uint64_t prepared = Prepare(1).value();
  ASSERT_EQ(Insert(R"({"_id": 2, "k": "a", "n": 1})"), absl::OkStatus());
  auto built =
      std::async(std::launch::async, [&] { return Set({Definition(1, R"({"k": 1, "n": 1})", /*unique=*/true)}); });
  EXPECT_EQ(built.wait_for(std::chrono::milliseconds(200)), std::future_status::timeout);
  Resolve(1, prepared + 1);
  EXPECT_EQ(built.get().indexes(0).state(), v1::CopyIndex::FAILED);
}

TEST_F(PrepareTest, FencesOnlyWhenTheLocksHaveEndedAndLetsNoNewOneIn) {
  const uint64_t prepared = Prepare(1).value();
  EXPECT_EQ(FenceWholeChunk().value().outcome, Outcome::kLocked);
  const MonotonicTime now = clock_->Now();
  host_->core().transactions->closures().AwaitFence({{kCopy, KeyRange()}}, now, now + std::chrono::hours(1));
  EXPECT_EQ(rpc::ReasonOf(Prepare(2, R"({"_id": 2, "k": "b"})").status()), Reason::CHUNK_MOVING);
  EXPECT_EQ(Insert(R"({"_id": 3, "k": "b"})"), absl::OkStatus());
  Resolve(1, prepared + 1);
  EXPECT_EQ(FenceWholeChunk().value().outcome, Outcome::kApplied);
  EXPECT_EQ(rpc::ReasonOf(Prepare(2, R"({"_id": 2, "k": "b"})").status()), Reason::CHUNK_MOVING);
}

TEST_F(PrepareTest, TellsAReshardingTheAgeOfTheOldestLock) {
  const uint64_t prepared = Prepare(1).value();
  Resolve(99, prepared + HybridSpan(std::chrono::minutes(1)));  // moves the clock
  v1::ReadRekeyedRequest request;
  request.set_kind(v1::ReadRekeyedRequest::CHANGES);
  *request.mutable_route() = RouteTo();
  request.set_new_key(document::Builder().Append("n", 1).Finish());
  request.set_after(host_->store().AppliedPosition().value());
  v1::RekeyedPage page;
  ASSERT_EQ(ReadRekeyed(host_->core(), request, &page), absl::OkStatus());
  EXPECT_GE(page.locked_ms(), 60'000);
}

TEST_F(PrepareTest, DropsACollectionOnlyWhenItsPreparedChangesAreInTheOplog) {
  const uint64_t from = Now();
  const uint64_t prepared = Prepare(1).value();
  v1::ShardEntry drop;
  *drop.mutable_drop_copy() = OnSource<v1::DropCopy>({});
  *drop.mutable_drop_copy()->mutable_range() = RouteTo().range();
  EXPECT_EQ(Propose(drop).outcome, Outcome::kLocked);
  Resolve(1, prepared + 1);
  EXPECT_EQ(Propose(drop).outcome, Outcome::kApplied);
  EXPECT_THAT(Streamed(from, Now()), ::testing::ElementsAre(1));
}

TEST_F(PrepareTest, CommitsOnlyAnAttemptThatNoShardHasGivenUp) {
  EXPECT_EQ(Ask(1, /*give_up=*/false), std::nullopt);
  EXPECT_EQ(Ask(1, /*give_up=*/true), 0);
  EXPECT_EQ(rpc::ReasonOf(Commit(1).status()), Reason::SNAPSHOT_UNAVAILABLE);
  const uint64_t prepared = Now() + HybridSpan(std::chrono::milliseconds(300));
  const uint64_t commit = Commit(2, prepared).value().outcome().prepared().commit_time();
  EXPECT_GT(commit, prepared);
  EXPECT_EQ(Ask(2, /*give_up=*/true), commit);
  EXPECT_EQ(Ask(3, /*give_up=*/false), 0);
  EXPECT_EQ(Commit(3).value().outcome().prepared().commit_time(), commit);
  ExpectSoundCopy();
}

TEST_F(PrepareTest, RefusesToCommitWithAWrongClock) {
  EXPECT_EQ(rpc::ReasonOf(Commit(1, Now() + HybridSpan(std::chrono::hours(1))).status()), Reason::CLOCK_AHEAD);
  host_->proposer().SetClockIsAhead(true);
  EXPECT_EQ(rpc::ReasonOf(Commit(1).status()), Reason::CLOCK_AHEAD);
}

TEST_F(PrepareTest, KeepsAnOutcomeWhileAnotherShardMayNeedIt) {
  ASSERT_TRUE(Commit(1).ok());
  absl::StatusOr<v1::ListPreparedResponse> answer = Unavailable("away");
  host_->mutable_core()->list_prepared = [&answer](const std::string&) { return answer; };
  const auto expire = [&] {
    return Retention(&host_->core(), {}).ExpireRetries(clock_->Wall() + std::chrono::hours(1));
  };
  v1::DropCopy drop = OnSource<v1::DropCopy>({});
  *drop.mutable_range() = RouteTo().range();
  EXPECT_EQ(expire(), 0);
  answer = v1::ListPreparedResponse();
  *answer->add_attempts() = Id('p', 1);
  EXPECT_EQ(expire(), 0);
  EXPECT_THAT(DropWithOutcomes(host_->core(), drop).status().ToString(),
              ::testing::HasSubstr("shard s2 has not applied"));
  *answer->mutable_attempts(0) = Id('p', 2);
  EXPECT_EQ(expire(), 1);
  EXPECT_THAT(Commit(2).status().ToString(), ::testing::HasSubstr("being dropped"));
  EXPECT_EQ(DropWithOutcomes(host_->core(), drop).value().outcome, Outcome::kApplied);
}

TEST_F(PrepareTest, StreamsChangesInTheOrderOfTheirCommits) {
  const uint64_t from = Now();
  for (const int64_t id : {2, 3, 4}) ASSERT_TRUE(Prepare(id, StrCat(R"({"k": "a", "_id": )", id, "}")).ok());
  const uint64_t first = Now();
  ASSERT_EQ(Insert(R"({"_id": 5, "k": "a"})"), absl::OkStatus());
  const uint64_t second = Now();
  Resolve(2, second);
  Resolve(3, second);  // another shard has given the same time
  ASSERT_EQ(Insert(R"({"_id": 6, "k": "a"})"), absl::OkStatus());
  Resolve(4, first);
  EXPECT_THAT(Streamed(from, Now()), ::testing::ElementsAre(4, 5, 2, 3, 6));
  EXPECT_THAT(Streamed(from, first), ::testing::ElementsAre(4));
  EXPECT_THAT(Streamed(second, second), ::testing::ElementsAre(2, 3));
}

TEST_F(PrepareTest, StreamsATransactionThatWasInDoubtForLongAtItsPlace) {
  const uint64_t from = Now();
  const uint64_t commit = Prepare(1).value() + 1;
  Resolve(99, commit + HybridSpan(std::chrono::minutes(1)));  // moves the clock
  ASSERT_EQ(Insert(R"({"_id": 2, "k": "a"})"), absl::OkStatus());
  Resolve(1, commit);
  Restart();
  EXPECT_THAT(Streamed(from, Now()), ::testing::ElementsAre(1, 2));
  EXPECT_THAT(Streamed(from, commit), ::testing::ElementsAre(1));
  EXPECT_THAT(Streamed(commit + 1, Now()), ::testing::ElementsAre(2));
}

TEST_F(PrepareTest, StreamsAStatementOfABulkAtItsOwnTime) {
  constexpr uint32_t kDelay = 1000;
  for (const int64_t id : {2, 4}) {
    const uint64_t commit = Prepare(id, StrCat(R"({"k": "a", "_id": )", id, "}"), 0, /*batch=*/7, kDelay).value() + 1;
    if (id == 4) Resolve(99, commit + HybridSpan(std::chrono::minutes(1)));  // so it was in doubt for long
    Resolve(id, commit);
    ASSERT_EQ(Insert(StrCat(R"({"k": "a", "_id": )", id + 1, "}")), absl::OkStatus());
    EXPECT_THAT(Streamed(commit, commit + kDelay - 1), ::testing::IsEmpty());
    EXPECT_THAT(Streamed(commit + kDelay, Now()), ::testing::ElementsAre(id, id + 1));
  }
}

TEST_F(PrepareTest, AsksAndGivesUpByEitherClock) {
  using std::chrono::milliseconds;
  const WallTime prepared = WallOfHybrid(Prepare(1).value());
  const PreparedList list = *host_->applier().locks().All();
  Doubts doubts;
  EXPECT_TRUE(doubts.Due(list, milliseconds(0), prepared).empty());
  EXPECT_FALSE(doubts.Due(list, milliseconds(1999), prepared).at(0).give_up);
  EXPECT_TRUE(doubts.Due(list, milliseconds(2000), prepared).at(0).give_up);
  EXPECT_TRUE(Doubts().Due(list, milliseconds(0), prepared + milliseconds(2000)).at(0).give_up);
}

}  // namespace
}  // namespace terrane::shard
