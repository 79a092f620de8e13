// The outcome of a transaction at a proxy that does not know it, and what a refusal leaves of a session.
#include <future>

#include "common/limits/feature_level.h"
#include "transaction_fixture.h"

namespace terrane::mongo {
namespace {

class OutcomesTest : public DriverTransactionsTest {
 protected:
  // As drivers send them to a replica set.
  static constexpr const char* kCommit = "{'commitTransaction': 1, '$db': 'admin'}";
  static constexpr const char* kAbort = "{'abortTransaction': 1, '$db': 'admin'}";
  static constexpr const char* kUnknown = "'UnknownTransactionCommitResult'";

  void StartWithOtherProxy(testing::MiniClusterOptions options = {}) {
    options.proxies = 2;
    ASSERT_NO_FATAL_FAILURE(Start(std::move(options)));
    other_.emplace(Address("p2"));
  }
  void MoveTo(std::string_view shard, std::string_view collection = "c") {
    if (cluster_->client().ListChunks(StrCat("t.", collection))->chunks(0).chunk().shard() == shard) return;
    Do(StrCat("{'moveCollection': 't.", collection, "', '$db': 'admin', 'toShard': '", shard, "'}"));
  }
  WireTransaction Open(int id) {
    auto transaction = Begin();
    EXPECT_EQ(transaction.Try(Setting(id, ++changes_)), "ok");
    return transaction;
  }
  WireTransaction Committed(int id) {
    auto transaction = Open(id);
    EXPECT_EQ(transaction.Try(kCommit), "ok");
    return transaction;
  }
  void Terrane(std::vector<std::string> words) {
    const testing::CliResult result = cluster_->Terrane(std::move(words));
    EXPECT_EQ(result.exit, 0) << result.out << result.err;
  }

  std::optional<WireClient> other_;
  int changes_ = 0;
};

TEST_F(OutcomesTest, FindsACommitAndKeepsOutOneThatItHasCalledAborted) {
  StartWithOtherProxy();
  Do(Inserting("{}", "d"));
  auto committed = Committed(1);
  MoveTo("s1");
  MoveTo("s2", "d");
  auto wide = Open(2), late = Open(3), late_and_wide = Open(4), moved = Open(5), aborted = Open(6), reader = Begin();
  for (auto* one : {&wide, &late_and_wide}) EXPECT_EQ(one->Try(Inserting("{'wide': true}", "d")), "ok");
  EXPECT_EQ(reader.Try("{'find': 'c'}"), "ok");
  EXPECT_EQ(wide.Try(kCommit), "ok");
  for (auto* one : {&committed, &wide}) EXPECT_EQ(one->Try(kCommit, &*other_), "ok");
  EXPECT_EQ(committed.Try(kAbort, &*other_), "256");
  for (auto* one : {&late, &late_and_wide, &moved, &reader}) EXPECT_EQ(one->Try(kCommit, &*other_), kAborted);
  EXPECT_EQ(aborted.Try(kAbort, &*other_), kAborted);

  for (auto* one : {&late, &late_and_wide, &aborted}) EXPECT_EQ(one->Commit(), kNoSnapshot);
  // Only the log tells the next process of s2 about the refusal.
  ASSERT_EQ(cluster_->processes().Restart("s2-a"), absl::OkStatus());
  MoveTo("s2");
  EXPECT_THAT(Json(moved.Call(kCommit)), HasSubstr("another proxy has been asked"));
  EXPECT_EQ(committed.Try(kCommit, &*other_), "ok");
  EXPECT_EQ(Stored(), 2);
  EXPECT_EQ(NumberAt(client_->Call("{'count': 'd', 'query': {'wide': true}}"), "n"), 1);
}

TEST_F(OutcomesTest, OutlastsEachChangeOfTheCollection) {
  StartWithOtherProxy();
  ASSERT_EQ(cluster_->Terrane({"settings", "set", "resharding.transaction_wait_seconds", "0"}).exit, 0);
  for (const char* change :
       {"{'renameCollection': 't.c', 'to': 't.renamed', '$db': 'admin'}", "{'drop': 'c'}",
        "{'shardCollection': 't.c', 'key': {'_id': 'hashed'}, '$db': 'admin'}",
        "{'reshardCollection': 't.c', 'key': {'_id': 1}, '$db': 'admin'}", "{'dropDatabase': 1}"}) {
    SCOPED_TRACE(change);
    auto committed = Committed(1), forgotten = Open(2), with_token = Open(3);
    Do(change);
    EXPECT_EQ(committed.Try(kCommit, &*other_), "ok");
    EXPECT_EQ(committed.Commit(&*other_), "ok");
    EXPECT_EQ(forgotten.Try(kCommit, &*other_), kAborted);
    EXPECT_EQ(with_token.Commit(&*other_), kAborted);
    for (auto* one : {&forgotten, &with_token}) EXPECT_THAT(one->Commit(), HasSubstr("TransientTransactionError"));
  }
}

TEST_F(OutcomesTest, OutlastsTheRemovalOfAShardAndSendsNoCommitToALaterOne) {
  StartWithOtherProxy({.shards = 1});
  auto committed = Committed(1), late = Open(2);
  EXPECT_EQ(late.Try(kCommit, &*other_), kAborted);
  ASSERT_EQ(cluster_->processes().AddShard().value_or(""), "s2");
  MoveTo("s2");
  EXPECT_EQ(late.Commit(), kNoSnapshot);
  Terrane({"shard", "remove", "s1"});
  EXPECT_EQ(committed.Try(kCommit, &*other_), "ok");
  EXPECT_EQ(late.Try(kCommit, &*other_), kAborted);
  EXPECT_EQ(Stored(), 1);
}

TEST_F(OutcomesTest, IsUnknownIfItsDroppedCollectionHasGoneWithAShard) {
  StartWithOtherProxy({.shards = 1});
  auto committed = Committed(1), forgotten = Open(2);
  const auto insert = [this](int number) {
    return Json(
        other_->Call(StrCat("{'insert': 'c', 'documents': [{}], 'lsid': {'id': {'$uuid': "
                            "'00000000-0000-4000-8000-000000000087'}}, 'txnNumber': {'$numberLong': '",
                            number, "'}}")));
  };
  EXPECT_THAT(insert(1), HasSubstr("'n': 1"));
  Do("{'drop': 'c'}");
  ASSERT_EQ(cluster_->processes().AddShard().value_or(""), "s2");
  Terrane({"shard", "remove", "s1"});
  EXPECT_EQ(committed.Try(kCommit, &*other_), "251 UnknownTransactionCommitResult");
  EXPECT_EQ(committed.Commit(&*other_), "251 UnknownTransactionCommitResult");
  EXPECT_EQ(forgotten.Try(kCommit, &*other_), kAborted);
  EXPECT_THAT(insert(1), HasSubstr("on a shard that is removed"));
  EXPECT_THAT(insert(2), HasSubstr("'n': 1"));
  EXPECT_EQ(Stored(), 1);
}

TEST_F(OutcomesTest, NeedsADeadShardOnlyToSayAborted) {
  StartWithOtherProxy();
  auto committed = Committed(1);
  MoveTo("s1");
  auto open = Open(2);
  ASSERT_EQ(cluster_->processes().Kill("s2-a"), absl::OkStatus());
  EXPECT_EQ(committed.Try(kCommit, &*other_), "ok");
  const std::string answer = Json(open.Call("{'commitTransaction': 1, '$db': 'admin', 'maxTimeMS': 300}", &*other_));
  EXPECT_THAT(answer, ::testing::AllOf(HasSubstr(kUnknown), ::testing::Not(HasSubstr("Transient"))));
  ASSERT_EQ(cluster_->processes().StartProcess("s2-a"), absl::OkStatus());
  EXPECT_EQ(open.Try(kCommit, &*other_), kAborted);
}

TEST_F(OutcomesTest, IsUnknownInAReplicaSetUntilTheUpgradeIsFinished) {
  using local_cluster::Role;
  const std::string older = StrCat("--test-feature-level=", kVersion02Level);
  StartWithOtherProxy(
      {.shards = 1,
       .flags = {
           {Role::kMetadata, {older}}, {Role::kShard, {older}}, {Role::kProxy, {older, "--mongo-replica-set=rs"}}}});
  auto committed = Committed(1);
  EXPECT_EQ(committed.Try(kCommit, &*other_), "251 UnknownTransactionCommitResult");
  EXPECT_EQ(committed.Commit(&*other_), "ok");
}

TEST_F(OutcomesTest, OnlyADriversMissingTokenMeansNoChangeUntilTheUpgradeIsFinished) {
  using local_cluster::Role;
  const std::string older = StrCat("--test-feature-level=", kVersion02Level);
  StartWithOtherProxy(
      {.shards = 1, .flags = {{Role::kMetadata, {older}}, {Role::kShard, {older}}, {Role::kProxy, {older}}}});
  EXPECT_EQ(Committed(1).Try(kCommit, &*other_), "251 UnknownTransactionCommitResult");

  auto reader = Begin();
  EXPECT_EQ(reader.Try("{'find': 'c'}"), "ok");
  EXPECT_EQ(reader.Commit(&*other_), kAborted);
  EXPECT_THAT(other_->Run("{'hello': 1, 'client': {'driver': {'name': 'd', 'version': '1'}, 'os': {'type': 'Linux'}}}"),
              HasSubstr("'ok': 1"));
  EXPECT_EQ(reader.Try(kCommit, &*other_), kAborted);
}

TEST_F(OutcomesTest, RefusalsLeaveATransactionAsItWas) {
  Start();
  Fill(1);
  auto transaction = Open(1);
  EXPECT_EQ(transaction.Try("{'noSuchCommand': 1}"), "59");
  EXPECT_EQ(transaction.Try("{'drop': 'c'}"), "263");
  EXPECT_EQ(transaction.Try("{'find': 'c', 'readConcern': {'level': 'local'}}"), "72");
  EXPECT_EQ(transaction.Try("{'find': 'c', 'apiVersion': '7'}"), "322");
  EXPECT_EQ(transaction.Commit(), "ok");
  EXPECT_EQ(Stored(), 2);
}

TEST_F(OutcomesTest, OverloadChangesNoSessionAndSaysSo) {
  Start({.shards = 1, .disk_faults = true, .flags = {{local_cluster::Role::kProxy, {"--max-requests=1"}}}});
  Fill(1);
  const auto numbered = [](int number) {
    return StrCat("{'insert': 'c', 'documents': [{}], 'txnNumber': ", number,
                  ", 'lsid': {'id': {'$binary': {'base64': 'BBBBBBBBBBBBBBBBBBBBBA==', 'subType': '04'}}}}");
  };
  Do(numbered(1));
  auto open = Open(1), unbegun = Begin();
  cluster_->disk("s1-a").Stall();
  WireClient occupier(Address());
  auto stalled = std::async(std::launch::async, [&] {
    // The requests that look for the overload may take its place.
    while (NumberAt(occupier.Call(Inserting("{}")), "code") == 462) {
    }
  });
  EXPECT_TRUE(testing::Await([&] { return NumberAt(client_->Call("{'find': 'missing'}"), "code") == 462; }));
  EXPECT_THAT(Run(numbered(9)), ::testing::AllOf(HasSubstr("'code': 462"), HasSubstr("'NoWritesPerformed'")));
  EXPECT_EQ(open.Try(Setting(2, 1)), "462 TransientTransactionError");
  auto again = unbegun;
  EXPECT_EQ(unbegun.Try(Setting(3, 1)), "462 TransientTransactionError");
  cluster_->disk("s1-a").Heal();
  stalled.get();

  Do(numbered(2));
  EXPECT_EQ(open.Try(Setting(2, 1)), "ok");
  EXPECT_EQ(again.Try(Setting(3, 1)), "ok");
  for (auto* one : {&open, &again}) EXPECT_EQ(one->Commit(), "ok");
  EXPECT_EQ(Stored("{'n': 1}"), 3);
}

}  // namespace
}  // namespace terrane::mongo
