// What a proxy can do with names whose meaning has changed, if it hears of that late or not at all.
#include <atomic>
#include <chrono>
#include <set>
#include <thread>

#include "transaction_fixture.h"

namespace terrane::mongo {
namespace {

class NamesTest : public DriverTransactionsTest {
 protected:
  // t.c gets two documents. `other_` is a client of the second proxy.
  void StartTwoProxies(int shards = 1) {
    Start({.shards = shards, .proxies = 2, .network = true});
    other_.emplace(Address("p2"));
    Fill(2);
    Learn();
  }
  void Learn() { EXPECT_THAT(other_->Run("{'listCollections': 1, 'nameOnly': true}"), HasSubstr("'ok': 1")); }
  // The second proxy still reaches the shards.
  void CutOff() {
    Learn();
    cluster_->network().Isolate("p2", {"m1"});
  }
  void Delay() {
    Learn();
    cluster_->network().SetDirection("m1", "p2", {.delay = std::chrono::milliseconds(300)});
  }
  void Terrane(std::vector<std::string> words) {
    const testing::CliResult result = cluster_->Terrane(std::move(words));
    EXPECT_EQ(result.exit, 0) << result.out << result.err;
  }

  bool IsHomeOnFirstShard() {
    return Run("{'find': 'databases', '$db': 'config'}").find("'primary': 's1'") != std::string::npos;
  }

  static std::string Renaming(std::string_view from, std::string_view to) {
    return StrCat("{'renameCollection': 't.", from, "', 'to': 't.", to, "', 'dropTarget': true, '$db': 'admin'}");
  }
  static std::string Within(std::string_view command, int ms) {
    command.remove_suffix(1);
    return StrCat(command, ", 'maxTimeMS': ", ms, "}");
  }
  static bool HasSucceeded(std::string_view answer) {
    return NumberAt(answer, "ok") == 1 && !FindDirect(answer, "writeErrors");
  }
  void ExpectRefused(std::string_view command) {
    const std::string answer = other_->Call(Within(command, 150));
    EXPECT_FALSE(HasSucceeded(answer)) << command << "\n" << Json(answer);
  }
  std::string Other(std::string_view command) {
    const std::string answer = other_->Call(command);
    EXPECT_TRUE(HasSucceeded(answer)) << command << "\n" << Json(answer);
    return Json(answer);
  }
  int64_t CountOf(std::string_view collection, std::string_view filter = "{}") {
    return NumberAt(client_->Call(StrCat("{'count': '", collection, "', 'query': ", filter, "}")), "n");
  }

  static constexpr const char* kEmptying = "{'delete': 'c', 'deletes': [{'q': {}, 'limit': 0}]}";
  std::optional<WireClient> other_;
};

TEST_F(NamesTest, CutOffProxyDoesNotReachARenamedCollection) {
  StartTwoProxies();
  Do(Inserting("{'_id': 7}", "source"));
  CutOff();
  Do(Renaming("c", "archive"));
  for (const std::string& command : std::initializer_list<std::string>{
           kEmptying, Inserting("{}"), Inserting("{}, {}, {}"), Setting(0, 5), Setting(9, 5),
           "{'update': 'c', 'updates': [{'q': {}, 'u': {'$set': {'n': 5}}, 'multi': true}]}",
           "{'findAndModify': 'c', 'sort': {'n': 1}, 'remove': true}", "{'find': 'c'}",
           "{'find': 'c', 'filter': {'_id': 0}}", "{'count': 'c'}", "{'distinct': 'c', 'key': 'n'}",
           "{'aggregate': 'c', 'pipeline': [], 'cursor': {}}",
           "{'aggregate': 'source', 'pipeline': [{'$unionWith': 'c'}], 'cursor': {}}",
           "{'aggregate': 'source', 'pipeline': [{'$merge': 'c'}], 'cursor': {}}"})
    ExpectRefused(command);
  EXPECT_NE(WireTransaction(&*other_).Try(Within(Setting(0, 5), 150)), "ok");
  Other(Inserting("{}", "source"));  // other collections do not suffer

  cluster_->network().Heal();
  Other(Inserting("{}"));
  EXPECT_EQ(CountOf("c"), 1);
  EXPECT_EQ(CountOf("archive"), 2);
  EXPECT_EQ(CountOf("archive", "{'n': 5}"), 0);
}

TEST_F(NamesTest, FenceOutlastsRestartsSplitsMovesAndReshardings) {
  StartTwoProxies(/*shards=*/2);
  Do("{'shardCollection': 't.c', 'key': {'_id': 1}, '$db': 'admin'}");
  Terrane({"balancer", "off"});
  CutOff();
  Do(Renaming("c", "archive"));
  const auto expect_fence = [this](const char* after) {
    SCOPED_TRACE(after);
    EXPECT_EQ(CountOf("archive"), 2);
    ExpectRefused(kEmptying);
    for (int id : {0, 1}) ExpectRefused(StrCat("{'delete': 'c', 'deletes': [{'q': {'_id': ", id, "}, 'limit': 1}]}"));
    EXPECT_EQ(CountOf("archive"), 2);
  };
  for (const char* replica : {"s1-a", "s2-a"}) {
    ASSERT_TRUE(cluster_->processes().Kill(replica).ok());
    ASSERT_TRUE(cluster_->processes().Restart(replica).ok());
  }
  expect_fence("a restart");
  Do("{'split': 't.archive', 'middle': {'_id': 1}, '$db': 'admin'}");
  expect_fence("a split");
  const bool is_on_first = Run("{'find': 'chunks', '$db': 'config'}").find("'shard': 's1'") != std::string::npos;
  // While the way back is open, the source names the new owner to the proxy.
  Terrane({"chunk", "move", "t.archive", "--key", R"({"_id": 1})", "--to", is_on_first ? "s2" : "s1", "--reversible",
           "1s", "--wait"});
  expect_fence("a move");
  cluster_->network().Cut("p2", "m1");  // otherwise the resharding would wait for that proxy
  EXPECT_TRUE(testing::Await([this] {
    return HasSucceeded(client_->Call("{'reshardCollection': 't.archive', 'key': {'n': 1}, '$db': 'admin'}"));
  }));
  expect_fence("a resharding");
}

TEST_F(NamesTest, RenameAndDropAreNotDoneBeforeTheShardsKnowThem) {
  StartTwoProxies();
  for (const char* name : {"dropped", "source", "target"}) Do(Inserting("{}", name));
  Do("{'createIndexes': 'visits', 'indexes': [{'key': {'at': 1}, 'name': 'at', 'expireAfterSeconds': 60}]}");
  cluster_->network().Isolate("s1-a", {"m1"});
  std::atomic<int> done = 0;
  std::vector<std::jthread> changes;
  for (const std::string& command :
       {Renaming("c", "archive"), Renaming("source", "target"), std::string("{'drop': 'dropped'}"),
        std::string("{'dropIndexes': 'visits', 'index': 'at'}")}) {
    changes.emplace_back([this, &done, command] {
      const std::string answer = WireClient(Address()).Call(command);
      EXPECT_TRUE(HasSucceeded(answer)) << command << "\n" << Json(answer);
      ++done;
    });
  }
  EXPECT_TRUE(testing::Await([this] {
    const std::string names = other_->Run("{'listCollections': 1, 'nameOnly': true}");
    return names.find("archive") != std::string::npos && names.find("source") == std::string::npos &&
           names.find("dropped") == std::string::npos;
  }));
  // The shard would still serve the old name, so it does not serve the new one. That takes longer than a fixed wait would.
  EXPECT_FALSE(HasSucceeded(other_->Call(Within("{'count': 'archive'}", 5500))));
  EXPECT_EQ(done, 0);
  cluster_->network().Heal();
  changes.clear();
  EXPECT_EQ(CountOf("archive"), 2);
}

TEST_F(NamesTest, CutOffProxyDoesNotWriteToACollectionThatAnotherHasReplaced) {
  StartTwoProxies();
  for (const char* name : {"again", "target", "out", "source"}) Do(Inserting("{}", name));
  CutOff();
  Do("{'drop': 'again'}");
  Do(Inserting("{}", "again"));
  Do(Renaming("source", "target"));
  Do("{'aggregate': 'c', 'pipeline': [{'$out': 'out'}], 'cursor': {}}");
  for (const char* name : {"again", "target", "out", "source"}) ExpectRefused(Inserting("{}", name));
  Do("{'dropDatabase': 1}");
  ExpectRefused(Inserting("{}"));
}

// The copy stays, because the other shard may still ask for the outcome of the transaction.
TEST_F(NamesTest, DropIsDoneAndFencedWhileAnotherShardIsAway) {
  StartTwoProxies(/*shards=*/2);
  Do(Inserting("{}", "far"));
  const bool is_on_first = IsHomeOnFirstShard();
  Terrane({"chunk", "move", "t.far", "--key", R"({"_id": 1})", "--to", is_on_first ? "s2" : "s1", "--wait"});
  auto transaction = Begin();
  for (const char* name : {"c", "far"}) EXPECT_EQ(transaction.Try(Inserting("{}", name)), "ok");
  EXPECT_EQ(transaction.Commit(), "ok");
  ASSERT_TRUE(cluster_->processes().Kill(is_on_first ? "s2-a" : "s1-a").ok());
  CutOff();
  Do("{'drop': 'c'}");
  ExpectRefused(Inserting("{}"));
}

TEST_F(NamesTest, CutOffProxyUsesNoOutdatedViewOrCollation) {
  StartTwoProxies();
  for (const char* name : {"changed", "dropped", "same"})
    Do(StrCat("{'create': '", name, "', 'viewOn': 'c', 'pipeline': []}"));
  Do("{'create': 'outer', 'viewOn': 'changed', 'pipeline': []}");
  Do("{'create': 'copy'}");
  Do("{'create': 'words'}");
  CutOff();
  Do("{'collMod': 'changed', 'viewOn': 'c', 'pipeline': [{'$match': {'_id': 0}}]}");
  Do("{'drop': 'dropped'}");
  Terrane({"collection", "set", "t.words", "--collation", R"({"locale": "en", "strength": 2})"});
  for (const char* view : {"changed", "dropped", "outer"}) {
    ExpectRefused(StrCat("{'find': '", view, "'}"));
    ExpectRefused(StrCat("{'aggregate': 'c', 'pipeline': [{'$unionWith': '", view, "'}], 'cursor': {}}"));
  }
  ExpectRefused("{'aggregate': 'changed', 'pipeline': [{'$merge': 'copy'}], 'cursor': {}}");
  ExpectRefused("{'update': 'words', 'updates': [{'q': {'w': 'A'}, 'u': {'$set': {'n': 1}}, 'upsert': true}]}");
  EXPECT_EQ(CountOf("copy") + CountOf("words"), 0);
  EXPECT_THAT(Other("{'count': 'same'}"), HasSubstr("'n': 2"));
  EXPECT_THAT(Other("{'count': 'c'}"), HasSubstr("'n': 2"));
}

TEST_F(NamesTest, SecondaryPreferenceUsesNoViewThatItsShardCallsOutdated) {
  StartTwoProxies();
  for (const char* name : {"changed", "dropped"}) Do(StrCat("{'create': '", name, "', 'viewOn': 'c', 'pipeline': []}"));
  Do("{'create': 'copy'}");
  CutOff();
  Do("{'collMod': 'changed', 'viewOn': 'c', 'pipeline': [{'$match': {'_id': 0}}]}");
  Do("{'drop': 'dropped'}");
  constexpr char kPreference[] = ", '$readPreference': {'mode': 'secondaryPreferred'}}";
  // It succeeds once the proxy has given up on the metadata service.
  ASSERT_TRUE(testing::Await([&] { return HasSucceeded(other_->Call(StrCat("{'find': 'missing'", kPreference))); }));
  for (const char* command : {"{'find': 'changed'", "{'find': 'dropped'",
                              "{'aggregate': 'changed', 'pipeline': [{'$merge': 'copy'}], 'cursor': {}"})
    EXPECT_FALSE(HasSucceeded(other_->Call(Within(StrCat(command, kPreference), 1000)))) << command;
  EXPECT_EQ(CountOf("copy"), 0);
}

TEST_F(NamesTest, PipelineThatWritesUsesNoViewThatNobodyConfirms) {
  StartTwoProxies(/*shards=*/2);
  Do("{'create': 'view', 'viewOn': 'c', 'pipeline': []}");
  Do("{'create': 'copy'}");
  const bool is_on_first = IsHomeOnFirstShard();
  for (const char* name : {"t.c", "t.copy"})
    Terrane({"chunk", "move", name, "--key", R"({"_id": 1})", "--to", is_on_first ? "s2" : "s1", "--wait"});
  CutOff();
  ASSERT_TRUE(cluster_->processes().Kill(is_on_first ? "s1-a" : "s2-a").ok());
  constexpr char kPreference[] = ", '$readPreference': {'mode': 'secondaryPreferred'}}";
  ASSERT_TRUE(testing::Await([&] { return HasSucceeded(other_->Call(StrCat("{'find': 'view'", kPreference))); }));
  const std::string merge = StrCat("{'aggregate': 'view', 'pipeline': [{'$merge': 'copy'}], 'cursor': {}", kPreference);
  EXPECT_FALSE(HasSucceeded(other_->Call(Within(merge, 1000))));
  EXPECT_EQ(CountOf("copy"), 0);
}

TEST_F(NamesTest, ViewIsReadWhileTheShardOfItsDatabaseIsAway) {
  StartTwoProxies(/*shards=*/2);
  Do("{'create': 'view', 'viewOn': 'c', 'pipeline': []}");
  const bool is_on_first = IsHomeOnFirstShard();
  Terrane({"chunk", "move", "t.c", "--key", R"({"_id": 1})", "--to", is_on_first ? "s2" : "s1", "--wait"});
  ASSERT_TRUE(cluster_->processes().Kill(is_on_first ? "s1-a" : "s2-a").ok());
  EXPECT_EQ(CountOf("view"), 2);
}

TEST_F(NamesTest, ProxyThatHearsLateGivesNoError) {
  StartTwoProxies();
  Do("{'create': 'view', 'viewOn': 'c', 'pipeline': []}");
  Delay();
  int archives = 0;
  // Each command meets a name that has just gone.
  const auto after_rename = [&](const std::string& command) {
    Do(Inserting("{}"));
    Learn();
    Do(Renaming("c", StrCat("archive", ++archives)));
    return Other(command);
  };
  EXPECT_THAT(after_rename(kEmptying), HasSubstr("'n': 0"));
  EXPECT_THAT(after_rename("{'find': 'c'}"), HasSubstr("'firstBatch': []"));
  EXPECT_THAT(after_rename("{'aggregate': 'c', 'pipeline': [], 'cursor': {}}"), HasSubstr("'firstBatch': []"));
  EXPECT_THAT(after_rename("{'count': 'view'}"), HasSubstr("'n': 0"));
  after_rename("{'createIndexes': 'c', 'indexes': [{'key': {'n': 1}, 'name': 'n'}]}");
  after_rename(Inserting("{'_id': 'late'}"));
  EXPECT_EQ(CountOf("c", "{'_id': 'late'}"), 1);
  EXPECT_EQ(CountOf("archive1"), 3);

  Learn();
  Do(Renaming("archive1", "c"));
  EXPECT_THAT(Other("{'count': 'c'}"), HasSubstr("'n': 3"));

  Do(Renaming("c", "archive1"));
  WireTransaction transaction(&*other_);
  EXPECT_EQ(transaction.Try(Inserting("{}")), "ok");
  EXPECT_EQ(transaction.Commit(), "ok");
  EXPECT_EQ(CountOf("c"), 1);
  EXPECT_EQ(CountOf("archive1"), 3);
}

TEST_F(NamesTest, RenameWaitsForAnOpenTransactionButNotForEver) {
  StartTwoProxies();
  auto quick = Begin();
  EXPECT_EQ(quick.Try(Inserting("{}")), "ok");
  std::jthread rename([this] { Other(Renaming("c", "archive")); });
  EXPECT_TRUE(testing::Await([this] { return Run("{'listCollections': 1}").find("archive") != std::string::npos; }));
  EXPECT_EQ(quick.Commit(), "ok");
  rename.join();

  Do(Renaming("archive", "c"));
  Learn();
  auto slow = Begin(), cut_off = WireTransaction(&*other_);
  for (auto* transaction : {&slow, &cut_off}) EXPECT_EQ(transaction->Try(Inserting("{}")), "ok");
  cluster_->network().Isolate("p2", {"m1"});
  Do(Renaming("c", "archive"));
  EXPECT_EQ(slow.Commit(), kNoSnapshot);
  EXPECT_EQ(cut_off.Commit(), kNoSnapshot);
  EXPECT_EQ(CountOf("archive"), 3);
}

// Each bulk has documents for both shards, so a rename can come between them.
TEST_F(NamesTest, BulksStoreEachDocumentOnceWhileTheirCollectionIsRotated) {
  StartTwoProxies(/*shards=*/2);
  constexpr int kRotations = 8;
  std::atomic<int> inserted = 0;
  std::vector<std::jthread> writers;
  for (const char* ordered : {"true", "false", "false"}) {
    writers.emplace_back([&, ordered](const std::stop_token& stop) {
      WireClient writer(Address("p2"));
      while (!stop.stop_requested()) {
        const std::string answer =
            writer.Call(StrCat("{'insert': 'log', 'documents': [{}, {}, {}, {}, {}, {}], 'ordered': ", ordered, "}"));
        ASSERT_TRUE(HasSucceeded(answer) && NumberAt(answer, "n") == 6) << Json(answer);
        inserted += 6;
      }
    });
  }
  int64_t stored = 0;
  for (int i = 0; i < kRotations; ++i) {
    Do("{'shardCollection': 't.next', 'key': {'_id': 'hashed'}, '$db': 'admin'}");
    // A writer may have created the name again.
    for (bool has_rotated = false; !has_rotated;) {
      const std::string archive = StrCat("archive", i, "_", inserted.load());
      if (HasSucceeded(client_->Call(Renaming("log", archive)))) stored += CountOf(archive);
      has_rotated =
          HasSucceeded(client_->Call("{'renameCollection': 't.next', 'to': 't.log', '$db': 'admin'}")) || HasFailure();
    }
    EXPECT_TRUE(testing::Await([&, before = inserted.load()] { return inserted > before + 30 || HasFailure(); }));
  }
  writers.clear();
  EXPECT_EQ(stored + CountOf("log"), inserted);
}

TEST_F(NamesTest, DocumentsOfARenamedCollectionExpire) {
  Start();
  Do(Inserting("{'at': {'$date': '2001-01-01T00:00:00Z'}}"));
  Do(Renaming("c", "archive"));
  Do("{'createIndexes': 'archive', 'indexes': [{'key': {'at': 1}, 'name': 'at', 'expireAfterSeconds': 1}]}");
  EXPECT_TRUE(testing::Await([this] { return CountOf("archive") == 0; }));
}

}  // namespace
}  // namespace terrane::mongo
