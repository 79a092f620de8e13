// Rules of queries and unsharded collections that need a proxy, shards and the metadata service together.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <thread>

#include "document/builder.h"
#include "replica_set.h"

namespace terrane::testing {
namespace {

class QueriesTest : public ReplicaSetTest {
 protected:
  // Runs a command that must succeed, and returns its output.
  std::string Do(std::vector<std::string> arguments) {
    const CliResult result = cluster_->Terrane(std::move(arguments));
    EXPECT_EQ(result.exit, 0) << result.out << result.err;
    return result.out;
  }
  static std::string Bson(std::string_view json) {
    return *document::DocumentFromJson(json, document::JsonMode::kQuery);
  }
};

TEST_F(QueriesTest, UpsertsWithTheSameFilterInsertOneDocumentWhileItsCollectionMoves) {
  Start({.shards = 2});
  v1::CreateUnshardedRequest create;
  create.set_name("t.c");
  const auto created = cluster_->client().CreateUnsharded(create);
  ASSERT_TRUE(created.ok()) << created.status();
  Do({"index", "create", "t.c", R"({"page": 1})"});
  constexpr int kPages = 300;
  std::vector<std::jthread> writers(4);
  for (std::jthread& writer : writers) {
    writer = std::jthread([&] {
      const auto client = cluster_->NewClient({.deadline = std::chrono::seconds(30)});
      for (int page = 0; page < kPages; ++page) {
        const auto result = client->Update("t.c", document::Builder().Append("page", page).Finish(),
                                           Bson(R"({"$inc": {"n": 1}})"), {.upsert = true});
        ASSERT_TRUE(result.ok()) << result.status();
      }
    });
  }
  Do({"chunk", "move", "t.c", "--key", R"({"_id": 1})", "--to", created->chunks(0).shard() == "s1" ? "s2" : "s1",
      "--wait"});
  writers.clear();
  EXPECT_EQ(cluster_->client().Count("t.c").value_or(-1), kPages);
  EXPECT_EQ(cluster_->client().Count("t.c", Bson(R"({"n": 4})")).value_or(-1), kPages);

  Do({"collection", "shard", "t.c"});
  EXPECT_TRUE(Await([&] {
    const CliResult refused =
        cluster_->Terrane({"update", "t.c", R"({"page": 1})", R"({"$inc": {"n": 1}})", "--upsert"});
    return refused.err.find("needs the full shard key") != std::string::npos;
  }));
}

TEST_F(QueriesTest, AcceptsADuplicateAsSoonAsTheUniqueIndexIsDropped) {
  Start({.shards = 1, .network = true});
  Do({"collection", "create", "t.c", "--unsharded"});
  Do({"index", "create", "t.c", R"({"mail": 1})", "--unique"});
  Do({"insert", "t.c", R"({"mail": "a"})"});
  cluster_->network().SetDirection("m1", "s1-a", {.delay = std::chrono::milliseconds(300)});
  Do({"index", "drop", "t.c", "mail_1"});
  Do({"insert", "t.c", R"({"mail": "a"})"});
}

TEST_F(QueriesTest, ASlowProxyObeysARenameWhenItIsAcknowledged) {
  Start({.shards = 1, .proxies = 2, .network = true});
  const auto quick =
      *client::Client::Connect({.proxies = {cluster_->Endpoint("p1")}, .deadline = std::chrono::seconds(20)});
  const auto slow =
      *client::Client::Connect({.proxies = {cluster_->Endpoint("p2")}, .deadline = std::chrono::seconds(20)});
  for (const char* name : {"t.from", "t.to"}) {
    Do({"collection", "create", name, "--unsharded"});
    ASSERT_TRUE(slow->Insert(name, {Bson("{}")}).ok());
  }
  ASSERT_TRUE(Await([&] { return quick->Status().value_or(v1::StatusResponse()).proxies_size() == 2; }));
  cluster_->network().SetDirection("m1", "p2", {.delay = std::chrono::milliseconds(300)});
  v1::RenameCollectionRequest rename;
  rename.set_name("t.from");
  rename.set_to("t.to");
  rename.set_replace(true);
  ASSERT_TRUE(quick->RenameCollection(rename).ok());
  EXPECT_TRUE(absl::IsNotFound(slow->DeleteMany("t.from", "").status()));
  EXPECT_TRUE(slow->Insert("t.to", {Bson("{}")}).ok());
  EXPECT_EQ(quick->Count("t.to").value_or(-1), 2);
}

TEST_F(QueriesTest, ExpiresOnlyTheDocumentsOfAPartialIndex) {
  Start({.shards = 1});
  Do({"collection", "create", "t.c", "--unsharded"});
  Do({"insert", "t.c",
      R"([{"_id": 1, "at": {"$date": "2001-01-01"}}, {"_id": 2, "at": {"$date": "2001-01-01"}, "guest": true}])"});
  Do({"index", "create", "t.c", R"({"at": 1})", "--expire-after", "1h", "--filter", R"({"guest": true})"});
  EXPECT_TRUE(Await([&] { return cluster_->client().Count("t.c", Bson(R"({"_id": 2})")).value_or(-1) == 0; },
                    std::chrono::seconds(60)));
  EXPECT_EQ(cluster_->client().Count("t.c").value_or(-1), 1);
}

TEST_F(QueriesTest, OrderedInsertsEndExactlyAtTheFirstDuplicate) {
  Start({.shards = 1});
  Do({"collection", "create", "t.c", "--unsharded"});
  Do({"index", "create", "t.c", R"({"n": 1})", "--unique"});
  for (int duplicate = 1; duplicate <= 20; ++duplicate) {
    std::vector<v1::BulkOperation> inserts(20);
    for (int i = 0; i < 20; ++i)
      inserts[i].set_insert(document::Builder().Append("n", i == duplicate ? 0 : i).Finish());
    const auto result = cluster_->client().BulkWrite("t.c", inserts);
    ASSERT_TRUE(result.ok()) << result.status();
    EXPECT_EQ(result->inserted, duplicate);
    EXPECT_EQ(result->errors, duplicate < 20 ? 1 : 0);
    EXPECT_EQ(cluster_->client().DeleteMany("t.c", "").value_or(-1), duplicate);
  }
}

TEST_F(QueriesTest, TakesJobsInTheSameOrderWithEachIndex) {
  Start({.shards = 1});
  int round = 0;
  for (const char* index :
       {R"({"other": 1})", R"({"rank": 1})", R"({"rank": -1})", R"({"open": 1, "rank": 1, "other": 1})"}) {
    for (const char* layout : {"--unsharded", R"(--shard-key={"_id": 1})"}) {
      const std::string name = StrCat("t.c", ++round);
      Do({"collection", "create", name, layout});
      Do({"index", "create", name, index});
      std::vector<std::string> jobs(9);
      for (int i = 0; i < 9; ++i)
        jobs[i] = document::Builder()
                      .Append("_id", i)
                      .Append("rank", i % 3)
                      .Append("open", i % 4 != 0)
                      .Append("other", -i)
                      .Finish();
      ASSERT_TRUE(cluster_->client().Insert(name, jobs).ok());
      std::string taken;
      for (int i = 0; i < 7; ++i) {
        const auto job = cluster_->client().FindAndModify(name, Bson(R"({"open": true})"),
                                                          {.kind = client::DocumentChange::Kind::kDelete},
                                                          {.sort = Bson(R"({"rank": 1})")});
        ASSERT_TRUE(job.ok()) << job.status();
        taken += job->document ? StrCat(document::FindDirect(*job->document, "_id")->AsInt32()) : "-";
      }
      EXPECT_EQ(taken, "361725-") << index << " " << layout;
    }
  }
}

TEST_F(QueriesTest, EndsAPipelineThatMultipliesOneDocumentTooOften) {
  Start({.shards = 1});
  Do({"collection", "create", "t.c", "--unsharded"});
  ASSERT_TRUE(
      cluster_->client().Insert("t.c", {document::Builder().Append("pad", std::string(100'000, 'x')).Finish()}).ok());
  for (const char* first : {"", R"({"$sort": {"pad": 1}}, )"}) {  // on the shard, and in the proxy
    const std::string pipeline = StrCat("[", first, R"({"$set": {"a": {"$range": [0, 10000]}}}, {"$unwind": "$a"}])");
    EXPECT_THAT(cluster_->Terrane({"aggregate", "t.c", pipeline}).err,
                ::testing::HasSubstr("63 MiB of results at once"));
  }
}

TEST_F(QueriesTest, FindsDistinctValuesThroughArraysAndAtPositions) {
  Start({.shards = 1});
  Do({"collection", "create", "t.c"});
  Do({"insert", "t.c",
      R"([{"a": [{"b": [1, 2]}, {"b": 3}, [{"b": 4}], 5]}, {"a": {"b": null, "1": 6}}, {"a": 7}, {}])"});
  const auto values = [&](std::string_view field) {
    std::string text;
    for (const std::string& one : cluster_->client().Distinct("t.c", field).value_or(std::vector<std::string>())) {
      StrAppend(&text, document::ToRelaxedJson(*document::FindDirect(one, "v")), " ");
    }
    return text;
  };
  EXPECT_EQ(values("a.b"), "null 1 2 3 ");
  EXPECT_EQ(values("a.1"), R"(6 {"b": 3} )");
  EXPECT_EQ(values("a.0.b"), "1 2 ");
}

TEST_F(QueriesTest, DrawsOtherRandomNumbersInEachChunkAndPipeline) {
  Start({.shards = 1});
  Do({"collection", "create", "t.c"});
  ASSERT_TRUE(cluster_->client().Insert("t.c", std::vector<std::string>(40, Bson("{}"))).ok());
  EXPECT_THAT(Do({"aggregate", "t.c", R"([{"$group": {"_id": {"$rand": {}}}}, {"$count": "n"}])"}),
              ::testing::HasSubstr("40"));
  for (const char* pipeline :
       {R"([{"$set": {"r": {"$rand": {}}}}])", R"([{"$count": "n"}, {"$set": {"r": {"$rand": {}}}}])"}) {
    EXPECT_NE(Do({"aggregate", "t.c", pipeline}), Do({"aggregate", "t.c", pipeline}));
  }
}

}  // namespace

}  // namespace terrane::testing
