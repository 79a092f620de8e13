// Transactions of the C++ client and `terrane apply`, on real processes.
#include <gmock/gmock.h>
#include <grpcpp/channel.h>
#include <gtest/gtest.h>

#include <thread>

#include "client/transaction.h"
#include "net/rpc/channel.h"
#include "net/rpc/transaction_errors.h"
#include "replica_set.h"
#include "terrane/v1/transactions.stubs.h"

namespace terrane::testing {
namespace {

class TransactionsTest : public ReplicaSetTest {
 protected:
  static std::string Bson(std::string_view json) {
    return *document::DocumentFromJson(json, document::JsonMode::kQuery);
  }
  void Do(std::vector<std::string> arguments) {
    const CliResult result = cluster_->Terrane(std::move(arguments));
    EXPECT_EQ(result.exit, 0) << result.out << result.err;
  }
  // t.a and t.b get the document {_id: 1, n: 0}.
  void StartWithCounters(MiniClusterOptions options) {
    Start(std::move(options));
    for (const char* name : {"t.a", "t.b"}) {
      Do({"collection", "create", name, "--unsharded"});
      Do({"insert", name, R"({"_id": 1, "n": 0})"});
    }
  }
  template <typename Writer>
  static absl::Status Increment(Writer& writer, std::string_view collection) {
    return writer.Update(collection, Bson(R"({"_id": 1})"), Bson(R"({"$inc": {"n": 1}})")).status();
  }
  template <typename Reader>
  static int64_t CounterOf(Reader& reader, std::string_view collection) {
    const auto found = reader.FindOne(collection, Bson(R"({"_id": 1})"));
    return found.ok() && *found ? document::FindDirect(**found, "n")->AsInt64() : -1;
  }
  void MoveAway(const std::string& collection) {
    const bool on_first = cluster_->client().ListChunks(collection)->chunks(0).chunk().shard() == "s1";
    Do({"chunk", "move", collection, "--key", R"({"_id": 1})", "--to", on_first ? "s2" : "s1", "--wait"});
  }
  CliResult ApplyFile(std::string_view text, std::vector<std::string> options = {}) {
    const std::filesystem::path file = cluster_->directory() / "batch.json";
    std::ofstream(file) << text;
    options.insert(options.begin(), {"apply", file});
    return cluster_->Terrane(options);
  }
};

TEST_F(TransactionsTest, RunsEachKindOfStatementOverSeveralChunks) {
  Start({.shards = 1});
  Do({"collection", "create", "t.c"});
  std::vector<std::string> documents(20);
  for (size_t id = 0; id < documents.size(); ++id)
    documents[id] = Bson(StrCat(R"({"_id": )", id, R"(, "n": )", id, "}"));
  const auto transaction = *cluster_->client().BeginTransaction();
  EXPECT_EQ(transaction->Insert("t.c", documents).value().inserted, 20);
  EXPECT_EQ(transaction->Delete("t.c", Bson(R"({"n": {"$gte": 10}})"), /*multi=*/true).value(), 10);
  EXPECT_EQ(transaction->Update("t.c", "", Bson(R"({"$inc": {"n": 1}})"), {.multi = true}).value().modified, 10);
  EXPECT_EQ(transaction->Replace("t.c", Bson(R"({"n": 10})"), documents[9]).value().modified, 1);
  const client::DocumentChange removal{.kind = client::DocumentChange::Kind::kDelete};
  EXPECT_EQ(transaction->FindAndModify("t.c", "", removal, {.sort = Bson(R"({"_id": -1})")}).value().document,
            documents[9]);
  EXPECT_EQ(transaction->Find("t.c", {.limit = 1, .sort = Bson(R"({"n": -1})")}).value().at(0),
            Bson(R"({"_id": 8, "n": 9})"));
  EXPECT_EQ(transaction->Aggregate("t.c", Bson(R"({"0": {"$skip": 2}})")).value().size(), 7);
  for (const int limit : {0, 1, 5})
    EXPECT_EQ(transaction->Find("t.c", {.limit = limit}).value().size(), limit == 0 ? 9 : limit);
  EXPECT_EQ(transaction->Count("t.c").value(), 9);
  EXPECT_EQ(cluster_->client().Count("t.c").value(), 0);
  EXPECT_EQ(transaction->Commit(), absl::OkStatus());
  EXPECT_TRUE(absl::IsAlreadyExists(
      cluster_->client().RunTransaction([&](auto& one) { return one.Insert("t.c", documents).status(); })));
  ASSERT_TRUE(cluster_->processes().Kill("s1-a").ok());
  ASSERT_TRUE(cluster_->processes().Restart("s1-a").ok());
  EXPECT_EQ(cluster_->client().Count("t.c", "", {.deadline = std::chrono::seconds(30)}).value(), 9);
}

TEST_F(TransactionsTest, RefusesAFindWhoseResultsExceedOneAnswer) {
  Start({.shards = 1});
  CreateLoad();
  Load(18 << 20);
  for (const std::string& sort : {std::string(), Bson(R"({"_id": -1})")}) {
    const auto transaction = *cluster_->client().BeginTransaction({.deadline = std::chrono::seconds(60)});
    EXPECT_EQ(transaction->Find("test.load", {.limit = 500, .sort = sort}).value().size(), 500);
    EXPECT_TRUE(absl::IsResourceExhausted(transaction->Find("test.load", {.sort = sort}).status()));
  }
}

TEST_F(TransactionsTest, GetsThroughAgainstAWriterThatChangesTheDocumentDuringEachAttempt) {
  StartWithCounters({.shards = 1});
  int attempts = 0;
  const auto body = [&](client::Transaction& transaction) {
    ++attempts;
    TERRANE_RETURN_IF_ERROR(transaction.Count("t.a").status());
    // Without a claim, this write is done long before its deadline.
    const client::Client::UpdateOptions impatient{
        .call = {.deadline = std::chrono::milliseconds(attempts == 1 ? 30'000 : 40)}};
    cluster_->client().Update("t.a", Bson(R"({"_id": 1})"), Bson(R"({"$inc": {"other": 1}})"), impatient).IgnoreError();
    return Increment(transaction, "t.a");
  };
  EXPECT_EQ(cluster_->client().RunTransaction(body, {.patience = std::chrono::seconds(20)}), absl::OkStatus());
  EXPECT_GE(attempts, 2);
  EXPECT_EQ(CounterOf(cluster_->client(), "t.a"), 1);
}

TEST_F(TransactionsTest, CommitsOnceWhenTheAnswerIsLostAndTheProxyDies) {
  StartWithCounters({.shards = 1, .proxies = 2, .network = true});
  const auto second = *client::Client::Connect({.proxies = {cluster_->Endpoint("p2")}});
  const auto only_first = *client::Client::Connect({.proxies = {cluster_->Endpoint("p1")}});
  const auto transaction = *only_first->BeginTransaction();
  ASSERT_EQ(Increment(*transaction, "t.a"), absl::OkStatus());
  cluster_->network().Block("s1-a", "p1");
  EXPECT_EQ(rpc::ReasonOf(transaction->Commit()), v1::ErrorDetail::OUTCOME_UNKNOWN);
  ASSERT_TRUE(Await([&] { return CounterOf(*second, "t.a") == 1; }));
  ASSERT_TRUE(cluster_->processes().Kill("p1").ok());
  cluster_->network().Heal();
  ASSERT_TRUE(cluster_->processes().Restart("p1").ok());
  EXPECT_TRUE(Await([&] { return transaction->Commit().ok(); }));
  EXPECT_EQ(CounterOf(*second, "t.a"), 1);
}

TEST_F(TransactionsTest, ChangesTwoCollectionsTogetherAlsoAfterOneHasMovedAway) {
  StartWithCounters({.shards = 2});
  const auto both = [](client::Transaction& transaction) {
    TERRANE_RETURN_IF_ERROR(Increment(transaction, "t.a"));
    return Increment(transaction, "t.b");
  };
  std::atomic<int64_t> commits = 0;
  std::jthread writer([&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); ++commits) ASSERT_EQ(cluster_->client().RunTransaction(both), absl::OkStatus());
  });
  EXPECT_TRUE(Await([&] { return commits > 10; }));
  MoveAway("t.b");
  EXPECT_TRUE(Await([&, before = commits.load()] { return commits > before + 10; }));
  writer = {};
  const auto reader = *cluster_->client().BeginTransaction();
  EXPECT_EQ(CounterOf(*reader, "t.b"), commits);
  EXPECT_EQ(Increment(cluster_->client(), "t.a"), absl::OkStatus());
  EXPECT_EQ(CounterOf(*reader, "t.a"), commits);
}

TEST_F(TransactionsTest, AppliesAllOperationsOfAFileOnceOrNone) {
  StartWithCounters({.shards = 1});
  const std::string increment = R"({"collection": "t.a", "updateOne": {"filter": {}, "update": {"$inc": {"n": 1}}}})";
  const std::pair<const char*, const char*> refused[] = {
      {R"({"collection": "t.b", "insert": {"_id": 1}})", "nothing was written: line 3: a document with this _id"},
      {R"({"collection": "t.b", "mustMatch": true, "deleteOne": {"filter": {"n": 5}}})", "line 3: no document matches"},
      {R"({"collection": "t.x", "insert": {}})", "t.x"},
      {R"({"collection": 1, "insert": {}})", "collection must be a text"},
      {R"({"insert": {}})", "line 3: the operation has no \"collection\""}};
  for (const auto& [operation, error] : refused) {
    const CliResult result = ApplyFile(StrCat(increment, "\n\n", operation));
    EXPECT_NE(result.exit, 0);
    EXPECT_THAT(result.err, ::testing::HasSubstr(error));
  }
  EXPECT_EQ(CounterOf(cluster_->client(), "t.a"), 0);
  // Run again, the first file would succeed and the second would meet its own document.
  for (int time = 0; time < 2; ++time) {
    EXPECT_EQ(ApplyFile(increment, {"--retry-id", "11111111-1111-4111-8111-111111111111"}).exit, 0);
    EXPECT_EQ(ApplyFile(increment + "\n" + R"({"insert": {}})",
                        {"--collection", "t.b", "--retry-id", "21111111-1111-4111-8111-111111111111"})
                  .out,
              "committed 2 operations: inserted 1, matched 1, modified 1, deleted 0\n");
  }
  EXPECT_EQ(CounterOf(cluster_->client(), "t.a"), 2);
  EXPECT_EQ(cluster_->client().Count("t.b").value(), 2);
}

TEST_F(TransactionsTest, RepeatsBatchesAfterConflictsAndMovesWithoutTheClientsHelp) {
  StartWithCounters({.shards = 2});
  v1::ApplyOperation increment;
  increment.set_collection("t.a");
  increment.mutable_operation()->mutable_update()->set_update(Bson(R"({"$inc": {"n": 1}})"));
  std::atomic<int64_t> batches = 0;
  std::vector<std::jthread> writers(4);
  for (std::jthread& writer : writers) {
    writer = std::jthread([&](const std::stop_token& stop) {
      for (; !stop.stop_requested(); ++batches) {
        ASSERT_EQ(cluster_->client().Apply({increment, increment}, {.deadline = std::chrono::seconds(30)}).status(),
                  absl::OkStatus());
      }
    });
  }
  EXPECT_TRUE(Await([&] { return batches > 50; }));
  MoveAway("t.a");
  MoveAway("t.a");
  writers.clear();
  EXPECT_EQ(CounterOf(cluster_->client(), "t.a"), 2 * batches);
  Do({"check"});
}

TEST_F(TransactionsTest, RunsAllOperationsOfABulkThatTakesLongerThanOneStep) {
  StartWithCounters({.shards = 1, .network = true});
  constexpr int kOperations = 30;
  cluster_->network().SetDirection("p1", "s1-a", {.delay = std::chrono::milliseconds(50)});
  v1::StatementRequest statement;
  statement.mutable_transaction()->set_session(std::string(16, 's'));
  statement.mutable_bulk_write()->set_collection("t.a");
  for (int i = 0; i < kOperations; ++i)
    statement.mutable_bulk_write()->add_operations()->mutable_update()->set_update(Bson(R"({"$inc": {"n": 1}})"));
  const auto stub = v1::Transactions::NewStub(rpc::MakeChannel(cluster_->Endpoint("p1")));
  grpc::ClientContext run;
  v1::StatementResponse answer;
  ASSERT_EQ(stub->Run(&run, statement, &answer).error_message(), "");
  ASSERT_EQ(answer.bulk_write().results_size(), kOperations);
  EXPECT_EQ(answer.bulk_write().results(kOperations - 1).index(), kOperations - 1);
  v1::CommitRequest commit;
  *commit.mutable_transaction() = statement.transaction();
  commit.set_recovery_token(answer.recovery_token());
  grpc::ClientContext end;
  v1::CommitResponse committed;
  ASSERT_EQ(stub->Commit(&end, commit, &committed).error_message(), "");
  EXPECT_EQ(CounterOf(cluster_->client(), "t.a"), kOperations);
}

}  // namespace
}  // namespace terrane::testing
