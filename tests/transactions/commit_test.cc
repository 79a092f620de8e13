// Commits over two shards, and what becomes of them when a process dies between the steps.
#include "common/limits/feature_level.h"
#include "transactions/shards_fixture.h"

namespace terrane::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST_F(SeveralShardsTest, ChangesBothShardsOrNone) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  ASSERT_EQ(first_->RunTransaction(IncrementBoth), absl::OkStatus());
  for (const char* changed_by_another : {"t.a", "t.b"}) {
    ASSERT_NO_FATAL_FAILURE(BeginIncrements());
    ASSERT_EQ(Increment(*second_, changed_by_another), absl::OkStatus());
    EXPECT_EQ(rpc::ReasonOf(transaction_->Commit()), v1::ErrorDetail::WRITE_CONFLICT);
    EXPECT_FALSE(IsLocked("t.b"));
  }
  EXPECT_EQ(CounterOf(*second_, "t.a"), 2);
  EXPECT_EQ(CounterOf(*second_, "t.b"), 2);
  EXPECT_FALSE(LogSays("s2-a", "without its proxy"));
  Run({"check"});
}

TEST_F(SeveralShardsTest, LocksWhatItWritesOnRequest) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  const auto body = [this](client::Transaction& transaction) {
    TERRANE_RETURN_IF_ERROR(IncrementBoth(transaction));
    const auto other = second_->BeginTransaction().value();
    EXPECT_EQ(rpc::ReasonOf(Increment(*other, "t.b")), v1::ErrorDetail::WRITE_CONFLICT);
    return absl::OkStatus();
  };
  EXPECT_EQ(first_->RunTransaction(body, {.locks = true}), absl::OkStatus());
  EXPECT_EQ(second_->RunTransaction(IncrementBoth), absl::OkStatus());
  EXPECT_EQ(CounterOf(*second_, "t.b"), 2);
}

TEST_F(SeveralShardsTest, AbortsWhenTheProxyDiesBeforeTheCommit) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  ASSERT_NO_FATAL_FAILURE(StopBeforeTheCommit());
  ASSERT_EQ(cluster_->processes().Restart("s2-a"), absl::OkStatus());
  EXPECT_TRUE(Await([&] { return IsLocked("t.b"); }));
  // Only the dead shard knows whether the commit has happened, so a read of the locked document waits.
  const auto read = [this](const char* filter) {
    return second_->FindOne("t.b", Bson(filter), {.deadline = std::chrono::milliseconds(700)}).status();
  };
  EXPECT_FALSE(read(R"({"_id": 1})").ok());
  EXPECT_TRUE(second_->Insert("t.b", {Bson(R"({"_id": 2})")}).ok());
  EXPECT_TRUE(Await([&] { return read(R"({"_id": 2})").ok(); }));
  StartProcess("s1-a");
  EXPECT_EQ(Increment(*second_, "t.b"), absl::OkStatus());
  StartProcess("p1");
  EXPECT_EQ(rpc::ReasonOf(transaction_->Commit()), v1::ErrorDetail::NO_SUCH_TRANSACTION);
  EXPECT_EQ(CounterOf(*second_, "t.a"), 0);
  EXPECT_EQ(CounterOf(*second_, "t.b"), 1);
}

TEST_F(SeveralShardsTest, AppliesThePreparedPartWhenTheProxyDiesAfterTheCommitAndThePrimaryDocumentMoves) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters({.shards = 3}));
  ASSERT_NO_FATAL_FAILURE(StopAfterTheCommit());
  MoveTo("t.a", "s3");
  StartProcess("s2-a");
  EXPECT_EQ(Increment(*second_, "t.b"), absl::OkStatus());
  EXPECT_EQ(CounterOf(*second_, "t.b"), 2);
  StartProcess("p1");
  EXPECT_EQ(transaction_->Commit(), absl::OkStatus());
  EXPECT_EQ(CounterOf(*second_, "t.b"), 2);
  Run({"check"});
}

TEST_F(SeveralShardsTest, KeepsTheOutcomeOfADroppedCollectionUntilAllShardsHaveIt) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  ASSERT_NO_FATAL_FAILURE(StopAfterTheCommit());
  // The name is free at once, whatever the command says about the rest.
  (void)second_->DropCollection("t.a", {.deadline = std::chrono::seconds(2)});
  ASSERT_TRUE(Eventually([&] { return LogSays("m1", "shard s2 may need the outcome"); }));
  StartProcess("s2-a");
  EXPECT_TRUE(Await([&] { return CounterOf(*second_, "t.b") == 1; }));
}

TEST_F(SeveralShardsTest, AbortsWhenTheCollectionOfThePrimaryDocumentIsDroppedBeforeTheCommit) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  ASSERT_NO_FATAL_FAILURE(StopBeforeTheCommit());
  ASSERT_EQ(cluster_->processes().Kill("s2-a"), absl::OkStatus());
  StartProcess("s1-a");
  ASSERT_EQ(second_->DropCollection("t.a"), absl::OkStatus());
  StartProcess("s2-a");
  EXPECT_EQ(Increment(*second_, "t.b"), absl::OkStatus());
  EXPECT_EQ(CounterOf(*second_, "t.b"), 1);
}

// The drop of a collection waits for a lock, and that lock waits for a primary document of the same collection.
class DropOfBothPartsTest : public SeveralShardsTest {
 protected:
  // t.b has a chunk on s1 and one on s2. s2 has prepared its part. s1 and p1 are dead, and no commit is stored.
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(StartWithCounters());
    for (const char* name : {"t.a", "t.b"}) ASSERT_EQ(second_->DropCollection(name), absl::OkStatus());
    Run({"collection", "create", "t.b", "--shard-key", R"({"_id": 1})"});
    Run({"chunk", "split", "t.b", "--at", R"({"_id": 1})"});
    if (Chunks("t.b")[0].shard() != "s1") MoveTo("t.b", "s1", R"({"_id": 0})");
    if (Chunks("t.b")[1].shard() != "s2") MoveTo("t.b", "s2");
    for (const char* document : {R"({"_id": -1})", R"({"_id": 1, "n": 0})"}) Run({"insert", "t.b", document});
    transaction_ = first_->BeginTransaction({.cancelled = [this] { return giving_up_.load(); }}).value();
    ASSERT_TRUE(transaction_->Insert("t.b", {Bson(R"({"_id": 0})")}).ok());
    ASSERT_EQ(Increment(*transaction_, "t.b"), absl::OkStatus());
    ASSERT_TRUE(Eventually([&] { return ReportedDocumentsOfS1() == 1; }));
    ASSERT_EQ(cluster_->processes().Kill("s1-a"), absl::OkStatus());
    ASSERT_NO_FATAL_FAILURE(CommitUntilLocked());
    ASSERT_NO_FATAL_FAILURE(KillFirstProxy());
    (void)second_->DropCollection("t.b", {.deadline = std::chrono::seconds(2)});
  }
  int64_t ReportedDocumentsOfS1() { return second_->ListShards().value().shards(0).statistics().documents(); }
  bool EndsTheLock() {
    return Eventually([&] { return LogSays("s2-a", "without its proxy"); });
  }
};

TEST_F(DropOfBothPartsTest, EndsTheLockWhenThePrimaryDocumentIsDroppedFirst) {
  ASSERT_EQ(cluster_->processes().Kill("s2-a"), absl::OkStatus());
  StartProcess("s1-a");
  ASSERT_TRUE(Eventually([&] { return ReportedDocumentsOfS1() == 0; }));
  StartProcess("s2-a");
  EXPECT_TRUE(EndsTheLock());
}

TEST_F(DropOfBothPartsTest, EndsTheLockWhenTheShardOfThePrimaryDocumentIsRemoved) {
  v1::RemoveShardRequest remove;
  remove.set_shard("s1");
  remove.set_dead(true);
  remove.set_lose_chunks(1);
  v1::RemoveShardResponse removed;
  ASSERT_EQ(second_->Administer(remove, &removed), absl::OkStatus());
  EXPECT_TRUE(EndsTheLock());
}

TEST_F(SeveralShardsTest, ShowsAStuckLockInTheStatus) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  ASSERT_NO_FATAL_FAILURE(StopBeforeTheCommit());
  const auto is_shown = [&] {
    const v1::StatusResponse status = second_->Status().value();
    return ::testing::Value(status.problems(), ::testing::Contains(HasSubstr("locked documents on shard s2")));
  };
  EXPECT_TRUE(Eventually(is_shown));
  StartProcess("s1-a");
  EXPECT_TRUE(Eventually([&] { return !is_shown(); }));
}

TEST_F(SeveralShardsTest, LetsAMoveWaitForALockWithoutUsingAnAttempt) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters({.shards = 3}));
  ASSERT_NO_FATAL_FAILURE(StopBeforeTheCommit());
  Run({"chunk", "move", "t.b", "--key", R"({"_id": 1})", "--to", "s3"});
  const auto last = [&] { return std::ranges::max(Moves(), {}, &v1::Migration::id); };
  ASSERT_TRUE(Eventually([&] { return last().reason().find("has locked a document") != std::string::npos; }));
  EXPECT_EQ(last().stage(), v1::Migration::VERIFYING);
  EXPECT_TRUE(second_->Insert("t.b", {Bson(R"({"_id": 2})")}).ok());
  StartProcess("s1-a");
  ASSERT_TRUE(Eventually([&] { return last().stage() == v1::Migration::DONE; }));
  EXPECT_EQ(last().attempt(), 1);
  EXPECT_EQ(CounterOf(*second_, "t.b"), 0);
}

TEST_F(SeveralShardsTest, ContinuesAnOpenTransactionAtTheNewOwners) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  Run({"insert", "t.b", R"({"_id": 2, "n": 0})"});
  ASSERT_NO_FATAL_FAILURE(BeginIncrements());
  const auto loser = second_->BeginTransaction().value();
  const std::string other = Bson(R"({"_id": 2})");
  const std::string increment = Bson(R"({"$inc": {"n": 1}})");
  ASSERT_TRUE(loser->Update("t.b", other, increment).ok());
  ASSERT_TRUE(second_->Update("t.b", other, increment).ok());
  MoveTo("t.b", "s1");
  MoveTo("t.a", "s2");
  ASSERT_TRUE(second_->Update("t.b", other, increment).ok());
  EXPECT_THAT(transaction_->Find("t.b").value(),
              ElementsAre(Bson(R"({"_id": 1, "n": 1})"), Bson(R"({"_id": 2, "n": 0})")));
  EXPECT_EQ(transaction_->Commit(), absl::OkStatus());
  EXPECT_EQ(rpc::ReasonOf(loser->Commit()), v1::ErrorDetail::WRITE_CONFLICT);
  EXPECT_EQ(CounterOf(*second_, "t.a"), 1);
  EXPECT_EQ(CounterOf(*second_, "t.b"), 1);
}

TEST_F(SeveralShardsTest, T78_HoldsAChangeStreamUntilThePreparedPartIsApplied) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  v1::ReadChangesRequest stream = Open("t.b");
  ASSERT_NO_FATAL_FAILURE(StopAfterTheCommit());
  ASSERT_EQ(cluster_->processes().Pause("s1-a"), absl::OkStatus());
  StartProcess("s2-a");
  ASSERT_TRUE(second_->Insert("t.b", {Bson(R"({"_id": 2})")}).ok());
  auto events = std::async(std::launch::async, [&] { return Kinds(&stream); });
  EXPECT_TRUE(Await([&] { return IsLocked("t.b"); }));
  ASSERT_EQ(cluster_->processes().Resume("s1-a"), absl::OkStatus());
  EXPECT_THAT(events.get(), ElementsAre("update t.b", "insert t.b"));
}

TEST_F(SeveralShardsTest, ClosesACollectionOnlyWhenItsPreparedChangesAreApplied) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  ASSERT_NO_FATAL_FAILURE(StopAfterTheCommit());
  ASSERT_EQ(cluster_->processes().Pause("s1-a"), absl::OkStatus());
  StartProcess("s2-a");
  v1::SetWriteGateRequest close;
  close.set_name("t.b");
  close.mutable_gate()->set_closed(true);
  v1::SetWriteGateResponse closed;
  EXPECT_NE(second_->Administer(close, &closed, {.deadline = std::chrono::seconds(2)}), absl::OkStatus());
  ASSERT_EQ(cluster_->processes().Resume("s1-a"), absl::OkStatus());
  ASSERT_EQ(second_->Administer(close, &closed), absl::OkStatus());
  EXPECT_EQ(CounterOf(*second_, "t.b"), 1);
  EXPECT_EQ(rpc::ReasonOf(second_->RunTransaction(IncrementBoth)), v1::ErrorDetail::WRITES_CLOSED);
  EXPECT_EQ(CounterOf(*second_, "t.a"), 1);
}

TEST_F(SeveralShardsTest, WithdrawsTheLocksOfABatchThatHasCommittedBefore) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  std::vector<v1::ApplyOperation> batch(2);
  batch[0].set_collection("t.a");
  batch[1].set_collection("t.b");
  for (v1::ApplyOperation& operation : batch) {
    operation.mutable_operation()->mutable_update()->set_filter(Bson(R"({"_id": 1})"));
    operation.mutable_operation()->mutable_update()->set_update(Bson(R"({"$inc": {"n": 1}})"));
  }
  v1::RetryId id;
  id.set_session(std::string(16, 'b'));
  ASSERT_EQ(second_->Apply(batch, {.retry = id}).value().modified(), 2);
  ASSERT_EQ(first_->Apply(batch, {.retry = id}).value().modified(), 2);
  EXPECT_FALSE(IsLocked("t.b"));
  EXPECT_EQ(CounterOf(*second_, "t.a"), 1);
  EXPECT_EQ(CounterOf(*second_, "t.b"), 1);
}

TEST_F(SeveralShardsTest, ReshardsACollectionThatTransactionsChangeAllTheTime) {
  ASSERT_NO_FATAL_FAILURE(StartWithCounters());
  Run({"collection", "create", "t.c"});
  constexpr int kDocuments = 8;
  for (int id = 0; id < kDocuments; ++id)
    Run({"insert", "t.c", StrCat(R"({"_id": )", id, R"(, "g": )", id, R"(, "n": 0})")});
  std::atomic<int64_t> commits = 0;
  std::jthread writer([&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); ++commits) {
      ASSERT_EQ(first_->RunTransaction([](client::Transaction& transaction) {
        return transaction.Update("t.c", "", Bson(R"({"$inc": {"n": 1}})"), {.multi = true}).status();
      }),
                absl::OkStatus());
    }
  });
  ASSERT_TRUE(Await([&] { return commits > 10; }));
  Run({"collection", "reshard", "t.c", "--shard-key", R"({"g": "hashed"})"});
  EXPECT_TRUE(Await([&, before = commits.load()] { return commits > before + 10; }));
  writer = {};
  EXPECT_EQ(second_->Count("t.c", Bson(StrCat(R"({"n": )", commits.load(), "}"))).value(), kDocuments);
}

TEST_F(SeveralShardsTest, RefusesTwoShardsUntilTheUpgradeIsFinished) {
  const std::vector<std::string> older = {StrCat("--test-feature-level=", kPrepareLevel - 1)};
  using local_cluster::Role;
  ASSERT_NO_FATAL_FAILURE(StartWithCounters({.flags = {{Role::kMetadata, older}}}));
  const absl::Status refused = first_->RunTransaction(IncrementBoth);
  EXPECT_EQ(rpc::ReasonOf(refused), v1::ErrorDetail::NOT_IN_TRANSACTION);
  EXPECT_THAT(refused.ToString(), HasSubstr("terrane upgrade finish"));
  EXPECT_EQ(CounterOf(*second_, "t.a"), 0);
  EXPECT_EQ(first_->RunTransaction([](client::Transaction& one) { return Increment(one, "t.b"); }), absl::OkStatus());
}

}  // namespace
}  // namespace terrane::testing
