#include <thread>

#include "transaction_fixture.h"

namespace terrane::mongo {
namespace {

TEST_F(DriverTransactionsTest, LetsOnlyTheFirstOfTwoWritersOfADocumentCommit) {
  Start({.shards = 1, .proxies = 2});
  Fill(3);
  WireClient other(Address("p2"));
  auto first = Begin(), second = WireTransaction(&other), third = Begin();
  EXPECT_EQ(first.Try(Setting(0, 5)), "ok");
  EXPECT_EQ(second.Try(Setting(1, 7)), "ok");
  EXPECT_EQ(second.Try(Setting(0, 7)), kConflict);
  EXPECT_EQ(third.Try("{'find': 'c'}"), "ok");
  EXPECT_EQ(first.Commit(), "ok");
  EXPECT_EQ(second.Commit(), kAborted);
  EXPECT_EQ(third.Try(Setting(0, 7)), kConflict);
  EXPECT_EQ(third.Commit(), kAborted);
  EXPECT_EQ(Stored("{'n': 7}"), 0);
}

TEST_F(DriverTransactionsTest, InAnUpgradedClusterFailsASecondWriterOnlyUntilTheFirstSeemsForgotten) {
  Start();
  ASSERT_EQ(cluster_->Terrane({"settings", "set", "compatibility", "0.1"}).exit, 0);
  auto first = Begin();
  EXPECT_TRUE(
      testing::Await([&] { return first.Try(Setting(0, 1)) == "ok" && Begin().Try(Setting(0, 2)) == kConflict; }));
  EXPECT_EQ(first.Try("{'abortTransaction': 1, '$db': 'admin'}"), "ok");
  EXPECT_EQ(Begin().Try(Setting(0, 3)), "ok");
  EXPECT_TRUE(testing::Await([&] { return Begin().Try(Setting(0, 4)) == "ok"; }));
}

TEST_F(DriverTransactionsTest, TellsDuplicatesInTheSnapshotFromConflictsAboutUniqueValues) {
  Start();
  Fill(3);
  Do("{'createIndexes': 'c', 'indexes': [{'key': {'n': 1}, 'name': 'n', 'unique': true}]}");
  auto swap = Begin(), stored = Begin(), own = Begin(), early = Begin(), late = Begin();
  for (const auto& [id, n] : {std::pair(1, 9), {2, -1}, {1, -2}, {5, 9}}) EXPECT_EQ(swap.Try(Setting(id, n)), "ok");
  EXPECT_EQ(stored.Try(Setting(6, 0)), "writeError 11000");
  EXPECT_EQ(stored.Commit(), kAborted);
  EXPECT_EQ(own.Try(Inserting("{'n': 4}")), "ok");
  EXPECT_EQ(own.Try(Inserting("{'n': 5}, {'n': 4}")), "writeError 11000");
  EXPECT_EQ(early.Try(Inserting("{'n': 9}")), kConflict);
  EXPECT_EQ(late.Try("{'find': 'c'}"), "ok");
  EXPECT_EQ(swap.Commit(), "ok");
  EXPECT_EQ(early.Commit(), kAborted);
  EXPECT_EQ(late.Try(Inserting("{'n': 9}")), kConflict);
  EXPECT_EQ(Stored(), 4);
  EXPECT_EQ(cluster_->Terrane({"check"}).exit, 0);
}

TEST_F(DriverTransactionsTest, FindsTheOutcomeAtAnotherProxyAfterItsCollectionHasMoved) {
  Start({.shards = 2, .proxies = 2});
  WireClient other(Address("p2"));
  auto committed = Begin(), open = Begin(), overtaken = Begin();
  EXPECT_EQ(committed.Try(Setting(1, 1)), "ok");
  EXPECT_EQ(committed.Commit(), "ok");
  EXPECT_EQ(open.Try(Setting(2, 1)), "ok");
  EXPECT_EQ(open.Commit(&other), kAborted);
  EXPECT_EQ(open.Commit(), kAborted);
  EXPECT_EQ(overtaken.Try(Setting(3, 1)), "ok");
  const bool on_first = cluster_->client().ListChunks("t.c")->chunks(0).chunk().shard() == "s1";
  Do(StrCat("{'moveCollection': 't.c', '$db': 'admin', 'toShard': '", on_first ? "s2" : "s1", "'}"));
  EXPECT_EQ(committed.Commit(&other), "ok");
  EXPECT_EQ(overtaken.Commit(), "ok");  // it continues at the new owner
  EXPECT_EQ(Stored(), 2);
  EXPECT_EQ(NumberAt(other.Call("{'drop': 'c'}"), "ok"), 1);
  EXPECT_EQ(committed.Commit(&other), "ok");
}

TEST_F(DriverTransactionsTest, ShowsOwnChangesInTheLaterBatchesOfAFindUnlessItHasSortedAll) {
  Start();
  Fill(8);
  const auto ids = [this](std::string_view options, int first_batch = 2) {
    auto transaction = Begin();
    std::string answer = transaction.Call(StrCat("{'find': 'c', 'batchSize': ", first_batch, options, "}"));
    EXPECT_EQ(transaction.Try("{'delete': 'c', 'deletes': [{'q': {'_id': {'$in': [2, 5]}}, 'limit': 0}]}"), "ok");
    EXPECT_EQ(transaction.Try(Setting(9, 9)), "ok");
    std::string all;
    for (const char* batch = "cursor.firstBatch";; batch = "cursor.nextBatch") {
      for (const Field& one : Fields(document::FindField(answer, batch).value().bytes()))
        StrAppend(&all, NumberAt(one.value.bytes(), "_id"));
      const int64_t cursor = NumberAt(answer, "cursor.id");
      if (cursor == 0) break;
      answer =
          transaction.Call(StrCat("{'getMore': {'$numberLong': '", cursor, "'}, 'collection': 'c', 'batchSize': 2}"));
    }
    EXPECT_EQ(transaction.Try("{'abortTransaction': 1, '$db': 'admin'}"), "ok");
    return all;
  };
  EXPECT_EQ(ids(""), "0134679");
  EXPECT_EQ(ids(", 'sort': {'_id': -1}"), "764310");
  EXPECT_EQ(ids(", 'sort': {'_id': 1}, 'skip': 1, 'limit': 5"), "12346");
  for (const int first_batch : {0, 2}) EXPECT_EQ(ids(", 'sort': {'absent': 1, '_id': 1}", first_batch), "01234567");
  EXPECT_EQ(ids(", 'sort': {'absent': 1, '_id': 1}, 'skip': 1, 'limit': 5"), "12345");
}

TEST_F(DriverTransactionsTest, InAnUpgradedClusterHidesLaterOwnChangesFromACursorAndClosesItAtTheEnd) {
  Start();
  Fill(10);
  ASSERT_EQ(cluster_->Terrane({"settings", "set", "compatibility", "0.1"}).exit, 0);
  EXPECT_TRUE(testing::Await([&] {
    auto transaction = Begin();
    EXPECT_EQ(transaction.Try(Setting(5, 111)), "ok");
    const int64_t cursor = NumberAt(transaction.Call("{'find': 'c', 'batchSize': 1}"), "cursor.id");
    const std::string more = StrCat("{'getMore': {'$numberLong': '", cursor, "'}, 'collection': 'c', 'batchSize': 6}");
    EXPECT_EQ(transaction.Try(Setting(5, 222)), "ok");
    EXPECT_EQ(NumberAt(client_->Call(more), "code"), 72);
    const bool hides = Json(transaction.Call(more)).find("'n': 111") != std::string::npos;
    EXPECT_EQ(transaction.Commit(), "ok");
    EXPECT_EQ(NumberAt(client_->Call(more), "code"), 43);
    return hides;
  }));
  EXPECT_EQ(Stored("{'n': 222}"), 1);
}

TEST_F(DriverTransactionsTest, TakesItsSnapshotAtAFirstStatementThatNeedsNoShard) {
  Start();
  for (const char* first : {"{'find': 'missing'}", "{'find': 'c', 'filter': {'_id': {'$in': []}}}"}) {
    Do(Setting(1, 111));
    auto transaction = Begin();
    EXPECT_EQ(transaction.Try(first), "ok");
    Do(Setting(1, 222));
    EXPECT_THAT(Json(transaction.Call("{'find': 'c'}")), HasSubstr("'n': 111")) << first;
    EXPECT_EQ(transaction.Commit(), "ok");
  }
}

TEST_F(DriverTransactionsTest, ConflictsWhenACollectionThatItHasReadAsMissingGetsItsDocument) {
  Start();
  auto first = Begin(), second = Begin(), third = Begin();
  for (auto* transaction : {&first, &second, &third}) EXPECT_EQ(transaction->Try("{'find': 'c'}"), "ok");
  EXPECT_EQ(first.Try(Setting(1, 1)), "ok");
  EXPECT_EQ(first.Commit(), "ok");
  EXPECT_THAT(Json(second.Call("{'find': 'c'}")), HasSubstr("'firstBatch': []"));
  EXPECT_EQ(second.Try(Setting(1, 2)), kConflict);
  EXPECT_EQ(third.Try(Inserting("{'_id': 1}")), kConflict);
}

TEST_F(DriverTransactionsTest, AbortsWhenACollectionIsDroppedOrRenamedAfterTheSnapshot) {
  Start();
  for (const char* name : {"c", "dropped", "renamed"}) Do(Inserting("{}", name));
  auto reader = Begin(), other_reader = Begin(), writer = Begin();
  for (auto* transaction : {&reader, &other_reader, &writer}) EXPECT_EQ(transaction->Try(Inserting("{}")), "ok");
  EXPECT_EQ(writer.Try(Inserting("{}", "dropped")), "ok");
  Do("{'drop': 'dropped'}");
  Do("{'renameCollection': 't.renamed', 'to': 't.new', '$db': 'admin'}");
  EXPECT_EQ(reader.Try("{'find': 'dropped'}"), kNoSnapshot);
  EXPECT_EQ(other_reader.Try("{'find': 'new'}"), kNoSnapshot);
  EXPECT_EQ(writer.Commit(), kNoSnapshot);
  EXPECT_EQ(Stored(), 1);
}

TEST_F(DriverTransactionsTest, RefusesWithoutALabelWhatNoRepetitionCanDo) {
  Start({.shards = 1, .flags = {{local_cluster::Role::kProxy, {"--max-transaction-bytes=30MiB"}}}});
  Fill(10'001);
  const auto updating = [](int documents, size_t bytes) {
    return StrCat("{'update': 'c', 'updates': [{'q': {'_id': {'$lt': ", documents, "}}, 'u': {'$set': {'x': '",
                  std::string(bytes, 'x'), "'}}, 'multi': true}]}");
  };
  EXPECT_EQ(Begin().Try(updating(10'001, 3200)), "257");
  EXPECT_EQ(Begin().Try(updating(31, 1 << 20)), "257");
  EXPECT_EQ(Begin().Try("{'drop': 'c'}"), "263");
  EXPECT_EQ(Stored("{'x': {'$exists': true}}"), 0);
  auto largest = Begin();
  EXPECT_EQ(largest.Try(updating(10'000, 2000)), "ok");
  EXPECT_EQ(largest.Commit(), "ok");
  EXPECT_EQ(Stored("{'x': {'$exists': true}}"), 10'000);
}

TEST_F(DriverTransactionsTest, CountsOnlyTheDocumentsThatItChangesAgainstItsLimit) {
  Start({.shards = 1, .flags = {{local_cluster::Role::kProxy, {"--max-transaction-bytes=30MiB"}}}});
  Fill(70);
  Do(StrCat("{'update': 'c', 'updates': [{'q': {}, 'multi': true, 'u': {'$set': {'x': '", std::string(1 << 20, 'x'),
            "'}}}]}"));
  for (const int added : {0, 1}) {
    std::string updates;
    for (int id = 0; id < 70; ++id)
      StrAppend(&updates, id == 0 ? "" : ", ", "{'q': {'_id': ", id, "}, 'u': {'$inc': {'n': ", added, "}}}");
    EXPECT_EQ(Begin().Try(StrCat("{'update': 'c', 'updates': [", updates, "]}")), added == 0 ? "ok" : "257");
  }
}

TEST_F(DriverTransactionsTest, ReadsAtTheTimeOfAWriteAlthoughNoSnapshotWasInUse) {
  Start({.shards = 2});
  Fill(3);
  const std::string written = client_->Call(
      "{'update': 'c', 'updates': [{'q': {'_id': 1}, 'u': {'n': 111}}], "
      "'lsid': {'id': {'$binary': {'base64': 'AAAAAAAAAAAAAAAAAAAAAA==', 'subType': '04'}}}}");
  const std::string concern =
      Json(Object("level", "snapshot").Append("atClusterTime", FindDirect(written, "operationTime").value()).Finish());
  Do(Setting(1, 222));
  const bool on_first = cluster_->client().ListChunks("t.c")->chunks(0).chunk().shard() == "s1";
  for (const bool moves : {false, true}) {
    if (moves) Do(StrCat("{'moveCollection': 't.c', '$db': 'admin', 'toShard': '", on_first ? "s2" : "s1", "'}"));
    for (const char* filter : {"{'_id': 1}", "{'n': {'$gt': 100}}"})
      EXPECT_THAT(Run(StrCat("{'find': 'c', 'filter': ", filter, ", 'readConcern': ", concern, "}")),
                  HasSubstr("'n': 111"));
  }
}

TEST_F(DriverTransactionsTest, ReadsAtTheTimeOfAnEarlierSnapshot) {
  Start();
  Do(Setting(1, 111));
  const std::string first = client_->Call("{'find': 'c', 'readConcern': {'level': 'snapshot'}}");
  const auto time = document::FindField(first, "cursor.atClusterTime");
  ASSERT_TRUE(time) << Json(first);
  Do(Setting(1, 222));
  const auto at = [this](ValueView when) {
    return Run(StrCat("{'find': 'c', 'readConcern': ",
                      Json(Object("level", "snapshot").Append("atClusterTime", when).Finish()), "}"));
  };
  EXPECT_THAT(at(*time), HasSubstr("'n': 111"));
  EXPECT_THAT(at(Value::Timestamp(1, 1)), HasSubstr("SnapshotTooOld"));
  Do("{'drop': 'c'}");
  EXPECT_THAT(at(*time), HasSubstr("dropped, renamed or resharded"));
  Do(Setting(1, 333));
  EXPECT_THAT(at(*time), HasSubstr("dropped, renamed or resharded"));
}

TEST_F(DriverTransactionsTest, RefusesASnapshotFromBeforeADropWhenTheShardsClockIsAhead) {
  Start({.shards = 1, .proxies = 2, .process_flags = {{"s1-a", {"--test-clock-offset=300ms"}}}});
  Do(Setting(1, 111));
  const std::string first = client_->Call("{'find': 'c', 'readConcern': {'level': 'snapshot'}}");
  const auto time = document::FindField(first, "cursor.atClusterTime");
  ASSERT_TRUE(time) << Json(first);
  const std::string again = StrCat(
      "{'find': 'c', 'readConcern': ", Json(Object("level", "snapshot").Append("atClusterTime", *time).Finish()), "}");
  Do("{'drop': 'c'}");
  for (const char* proxy : {"p1", "p2"})
    EXPECT_THAT(WireClient(Address(proxy)).Run(again), HasSubstr("dropped, renamed or resharded")) << proxy;
}

TEST_F(DriverTransactionsTest, AbortsWhenACollectionIsRenamedDuringTheFirstStatement) {
  Start({.shards = 1, .network = true});
  constexpr int64_t kAnswerBytes = 400'000;
  Do(StrCat("{'insert': 'c', 'documents': [{'pad': '", std::string(kAnswerBytes, 'x'), "'}]}"));
  const int64_t before = cluster_->network().Passed("s1-a", "p1");
  cluster_->network().SetDirection("s1-a", "p1", {.bytes_per_second = kAnswerBytes / 4});
  auto reader = Begin();
  std::jthread statement([&] { EXPECT_EQ(reader.Try("{'find': 'c'}"), kNoSnapshot); });
  // The shard must have read before the rename. Otherwise the statement rightly finds no collection.
  EXPECT_TRUE(testing::Await([&] { return cluster_->network().Passed("s1-a", "p1") > before + kAnswerBytes / 16; }));
  cluster_->network().Block("s1-a", "p1");
  EXPECT_EQ(cluster_->Terrane({"collection", "rename", "t.c", "t.d"}).exit, 0);
  // This makes sure that the proxy knows the new name.
  EXPECT_THAT(WireClient(Address()).Run("{'listCollections': 1, 'nameOnly': true}"), HasSubstr("'name': 'd'"));
  cluster_->network().Heal();
}

TEST_F(DriverTransactionsTest, SendsTheUpdatesOfABulkTogetherDespiteAUniqueIndex) {
  Start({.shards = 1, .network = true});
  constexpr int kDocuments = 300;
  Fill(kDocuments);
  Do("{'createIndexes': 'c', 'indexes': [{'key': {'n': 1}, 'unique': true}]}");
  const auto updating = [](const std::vector<std::pair<int, int>>& changes) {
    std::string updates;
    for (const auto& [id, n] : changes)
      updates += StrCat(updates.empty() ? "" : ", ", "{'q': {'_id': ", id, "}, 'u': {'$set': {'n': ", n, "}}}");
    return StrCat("{'update': 'c', 'updates': [", updates, "]}");
  };
  // Each document takes the value that the one before it has just freed.
  std::vector<std::pair<int, int>> shifts;
  shifts.reserve(kDocuments);
  for (int id = 0; id < kDocuments; ++id) shifts.emplace_back(id, 1 - id);
  const int64_t before = cluster_->network().Passed("p1", "s1-a");
  auto shift = Begin();
  EXPECT_EQ(shift.Try(updating(shifts)), "ok");
  EXPECT_EQ(shift.Commit(), "ok");
  EXPECT_LT(cluster_->network().Passed("p1", "s1-a") - before, 1000 * kDocuments);
  // The value of document 1 becomes free too late for document 0.
  EXPECT_THAT(Json(Begin().Call(updating({{5, 50}, {6, 60}, {0, 0}, {1, 70}}))),
              HasSubstr("'writeErrors': [{'index': 2, 'code': 11000"));
  EXPECT_EQ(cluster_->Terrane({"check"}).exit, 0);
}

TEST_F(DriverTransactionsTest, GivesNoRecoveryTokenBeforeTheFirstChange) {
  Start();
  Fill(1);
  auto transaction = Begin();
  EXPECT_FALSE(FindDirect(transaction.Call("{'find': 'c'}"), "recoveryToken"));
  EXPECT_TRUE(FindDirect(transaction.Call(Setting(0, 1)), "recoveryToken"));
}

}  // namespace
}  // namespace terrane::mongo
