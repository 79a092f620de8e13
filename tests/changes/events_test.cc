// What the events say, and where a stream begins and ends.
#include "changes/stream_fixture.h"
#include "client/transaction.h"
#include "net/rpc/status.h"

namespace terrane::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST_F(ChangeStreamTest, DescribesEachKindOfWrite) {
  ASSERT_NO_FATAL_FAILURE(StartWith({}));
  Run({"collection", "create", "shop.orders", "--shard-key", R"({"to.zip": "hashed"})"});
  Run({"insert", "shop.orders", R"({"_id": 0, "to": {"zip": 1}})"});
  v1::ReadChangesRequest stream = Open("shop.orders");
  v1::ReadChangesRequest whole = stream;
  whole.set_full_document(true);
  whole.set_pipeline(Bson(R"({"0": {"$match": {"operationType": "update"}}, "1": {"$project": {"fullDocument": 1}}})"));
  const std::string one = R"({"_id": 1, "to.zip": 7})";
  Run({"insert", "shop.orders", R"({"_id": 1, "to": {"zip": 7}, "note": "x", "tags": ["a"]})"});
  Run({"update", "shop.orders", one, R"({"$unset": {"note": 1}, "$push": {"tags": "b"}, "$set": {"n": 1}})"});
  Run({"update", "shop.orders", one, R"({"$set": {"n": 1}})"});  // changes nothing
  Run({"replace", "shop.orders", one, R"({"to": {"zip": 7}, "n": 2})"});
  Run({"delete", "shop.orders", one});
  const std::string about = R"("ns": {"db": "shop", "coll": "orders"}, "documentKey": {"to.zip": 7, "_id": 1})";
  EXPECT_THAT(
      Events(&stream),
      ElementsAre(
          StrCat(
              R"({"operationType": "insert", "fullDocument": {"_id": 1, "to": {"zip": 7}, "note": "x", "tags": ["a"]}, )",
              about, "}"),
          StrCat(
              R"({"operationType": "update", )", about,
              R"(, "updateDescription": {"updatedFields": {"tags.1": "b", "n": 1}, "removedFields": ["note"], "truncatedArrays": []}})"),
          StrCat(R"({"operationType": "replace", "fullDocument": {"_id": 1, "to": {"zip": 7}, "n": 2}, )", about, "}"),
          StrCat(R"({"operationType": "delete", )", about, "}")));
  EXPECT_THAT(Events(&stream), IsEmpty());
  // The document is the one that the update has left, although it is deleted by now.
  EXPECT_THAT(Events(&whole),
              ElementsAre(R"({"fullDocument": {"_id": 1, "to": {"zip": 7}, "tags": ["a", "b"], "n": 1}})"));
}

TEST_F(ChangeStreamTest, GivesTheChangesOfATransactionOneTime) {
  ASSERT_NO_FATAL_FAILURE(StartWith({.shards = 1}));
  for (const char* name : {"bank.a", "bank.b"}) Run({"collection", "create", name});
  v1::ReadChangesRequest stream = Open("bank");
  const auto write = [](int id, absl::Status end) {
    return [id, end](client::Transaction& transaction) {
      for (const char* name : {"bank.a", "bank.b"})
        TERRANE_RETURN_IF_ERROR(transaction.Insert(name, {Bson(StrCat(R"({"_id": )", id, "}"))}).status());
      return end;
    };
  };
  EXPECT_FALSE(cluster_->client().RunTransaction(write(1, absl::InternalError("the application gives up"))).ok());
  ASSERT_TRUE(cluster_->client().RunTransaction(write(2, absl::OkStatus())).ok());
  stream.set_max_wait_ms(10'000);
  stream.set_limit(1);
  const v1::ReadChangesResponse first = Read(stream).value();
  stream.set_resume_token(first.resume_token());
  const v1::ReadChangesResponse second = Read(stream).value();
  ASSERT_EQ(first.events_size() + second.events_size(), 2);
  EXPECT_EQ(first.events(0).time(), second.events(0).time());
  EXPECT_LT(first.complete_time(), first.events(0).time());
  EXPECT_NE(first.events(0).collection_id(), second.events(0).collection_id());
  stream.set_resume_token(second.resume_token());
  stream.clear_max_wait_ms();
  EXPECT_THAT(Events(&stream), IsEmpty());
}

TEST_F(ChangeStreamTest, FollowsNamesThroughRenamesAndDrops) {
  ASSERT_NO_FATAL_FAILURE(Begin(2));
  std::map<std::string, v1::ReadChangesRequest> streams;
  for (const char* scope : {"", "a", "a.old", "a.new", "b"}) streams[scope] = Open(scope);
  for (const char* name : {"a.old", "b.other"}) {
    Run({"collection", "create", name});
    Run({"insert", name, "{}"});
  }
  Run({"collection", "rename", "a.old", "a.new"});
  ASSERT_NO_FATAL_FAILURE(KillMetadataLeader());
  Run({"insert", "a.new", "{}"});
  v1::DropCollectionRequest drop;
  v1::DropCollectionResponse dropped;
  drop.set_name("a.new");
  drop.set_ends_database(true);
  ASSERT_TRUE(cluster_->client().Administer(drop, &dropped).ok());
  Run({"collection", "create", "a.new"});
  Run({"insert", "a.new", "{}"});

  EXPECT_THAT(Kinds(&streams[""]), ElementsAre("insert a.old", "insert b.other", "rename a.old", "insert a.new",
                                               "drop a.new", "dropDatabase a", "insert a.new"));
  EXPECT_THAT(Kinds(&streams["a"]), ElementsAre("insert a.old", "rename a.old", "insert a.new", "drop a.new",
                                                "dropDatabase a", "invalidate"));
  EXPECT_THAT(Kinds(&streams["b"]), ElementsAre("insert b.other"));
  EXPECT_THAT(Kinds(&streams["a.old"]), ElementsAre("insert a.old", "rename a.old", "invalidate"));
  EXPECT_THAT(Kinds(&streams["a.old"]), IsEmpty());
  EXPECT_THAT(Kinds(&streams["a.new"]), ElementsAre("rename a.old", "invalidate"));
  EXPECT_THAT(Kinds(&streams["a.new"]), ElementsAre("insert a.new", "drop a.new", "invalidate"));
  EXPECT_THAT(Kinds(&streams["a.new"]), ElementsAre("insert a.new"));
}

TEST_F(ChangeStreamTest, PutsRenamesAndDropsAfterTheWritesOfAShardWithAFastClock) {
  ASSERT_NO_FATAL_FAILURE(
      StartWith({.shards = 1, .proxies = 2, .process_flags = {{"s1-a", {"--test-clock-offset=400ms"}}}}));
  Run({"collection", "create", "a.old"});
  v1::ReadChangesRequest stream = Open("a");
  // The other proxy and its clients never learn the times of these writes.
  const std::vector<std::string> proxies = cluster_->processes().ProxyEndpoints();
  const auto writer = cluster_->NewClient({.proxies = {proxies[0]}});
  const auto admin = cluster_->NewClient({.proxies = {proxies[1]}});
  ASSERT_TRUE(writer->Insert("a.old", {Bson("{}")}).ok());
  v1::RenameCollectionRequest rename;
  rename.set_name("a.old");
  rename.set_to("a.new");
  ASSERT_TRUE(admin->RenameCollection(rename).ok());
  ASSERT_TRUE(writer->Insert("a.new", {Bson("{}")}).ok());
  ASSERT_TRUE(admin->DropCollection("a.new").ok());
  EXPECT_THAT(Kinds(&stream), ElementsAre("insert a.old", "rename a.old", "insert a.new", "drop a.new"));
}

TEST_F(ChangeStreamTest, DeliversTheEventsBeforeOneOnWhichThePipelineFails) {
  ASSERT_NO_FATAL_FAILURE(StartWith({.shards = 1}));
  Run({"collection", "create", "a.b"});
  v1::ReadChangesRequest stream = Open("a.b");
  stream.set_pipeline(Bson(R"({"0": {"$set": {"x": {"$divide": [1, "$fullDocument.n"]}}}})"));
  for (const char* json : {R"({"n": 1})", R"({"n": 0})"}) Run({"insert", "a.b", json});
  const v1::ReadChangesResponse page = Read(stream).value();
  EXPECT_EQ(page.events_size(), 1);
  stream.set_resume_token(page.resume_token());
  EXPECT_THAT(Read(stream).status().ToString(), HasSubstr("$divide"));
}

TEST_F(ChangeStreamTest, NamesTheShardThatIsDown) {
  ASSERT_NO_FATAL_FAILURE(StartWith({}));
  Run({"collection", "create", "a.b"});
  ASSERT_TRUE(cluster_->processes().Kill("s2-a").ok());
  EXPECT_THAT(Refusal({"watch", "--deadline", "3s"}), HasSubstr("shard s2"));
}

TEST_F(ChangeStreamTest, RefusesWrongRequestsByName) {
  ASSERT_NO_FATAL_FAILURE(StartWith({.shards = 1}));
  Run({"collection", "create", "a.b"});
  const std::string token = Open("a.b").resume_token();
  Run({"insert", "a.b", "{}"});
  const auto refusal = [&](std::vector<std::string> words) {
    words.insert(words.begin(), {"watch", "a.b", "--until-now"});
    return Refusal(words);
  };
  EXPECT_THAT(refusal({"--resume-after", "8263F"}), HasSubstr("resume token: expected"));
  EXPECT_THAT(refusal({"--since", "yesterday"}), HasSubstr("neither a duration"));
  EXPECT_THAT(refusal({"--since", "1m", "--resume-after", token}), HasSubstr("not both"));
  EXPECT_THAT(refusal({"--pipeline", "{}"}), HasSubstr("expected an array"));
  EXPECT_THAT(refusal({"--pipeline", R"([{"$limit": 1}])"}), HasSubstr("$limit is not allowed in a change stream"));
  EXPECT_THAT(refusal({"--resume-after", token, "--pipeline", R"([{"$unset": "_id"}])"}), HasSubstr("removed the _id"));
  EXPECT_THAT(Refusal({"watch", "a."}), HasSubstr("scope: expected"));
}

TEST_F(ChangeStreamTest, PrintsEventsAndTheWayToContinue) {
  ASSERT_NO_FATAL_FAILURE(StartWith({}));
  Run({"collection", "create", "a.b"});
  for (const char* json : {R"({"_id": "first"})", R"({"_id": "second"})"}) Run({"insert", "a.b", json});
  const CliResult first = cluster_->Terrane({"watch", "a.b", "--since", "10m", "--limit", "1"});
  EXPECT_THAT(first.out, HasSubstr(R"("fullDocument": {"_id": "first"})")) << first.err;
  ASSERT_THAT(first.err, HasSubstr("--resume-after "));
  const std::string token = first.err.substr(first.err.rfind(' ') + 1, first.err.size() - first.err.rfind(' ') - 2);
  const std::string rest = Run({"watch", "--resume-after", token, "--until-now"});
  EXPECT_THAT(rest, HasSubstr(R"("fullDocument": {"_id": "second"})"));
  EXPECT_EQ(std::ranges::count(rest, '\n'), 1);
  EXPECT_EQ(Run({"watch", "a", "--since", "2999-01-01T00:00:00Z", "--until-now"}), "");
}

TEST_F(ChangeStreamTest, ReadsAShardWhoseClockIsWrong) {
  ASSERT_NO_FATAL_FAILURE(StartWith({.process_flags = {{"s2-a", {"--test-clock-offset=5s"}}}}));
  Run({"collection", "create", "a.b"});
  const absl::StatusOr<v1::ReadChangesResponse> page = Read({});
  ASSERT_EQ(page.status(), absl::OkStatus());
  EXPECT_LT(WallTime(page->complete_time() >> 16), Clock::System()->Wall() + std::chrono::seconds(1));
}
}  // namespace
}  // namespace terrane::testing
