// Pipelines that read and write other collections, or use the disk, on real processes.
#include <future>

#include "absl/strings/str_replace.h"
#include "transaction_fixture.h"

namespace terrane::mongo {
namespace {

using ::testing::AllOf;
using ::testing::Not;

class PipelinesTest : public DriverTransactionsTest {
 protected:
  static std::string Aggregating(std::string_view collection, std::string_view stages, std::string_view options = "") {
    return StrCat("{'aggregate': ", collection.empty() ? "1" : StrCat("'", collection, "'"), ", 'pipeline': [", stages,
                  "], 'cursor': {}", options, "}");
  }
  // The first batch, or the whole answer if it is an error.
  static std::string BatchIn(const std::string& answer) {
    const auto batch = document::FindField(answer, "cursor.firstBatch");
    if (!batch) return Json(answer);
    std::string text;
    for (const Field& document : Fields(batch->AsDocument()))
      StrAppend(&text, text.empty() ? "" : " ", Json(document.value.AsDocument()));
    return text;
  }
  std::string Results(std::string_view collection, std::string_view stages, std::string_view options = "") {
    return BatchIn(client_->Call(Aggregating(collection, stages, options)));
  }
  std::string Content(std::string_view collection) { return Results(collection, "{'$sort': {'_id': 1}}"); }
  testing::CliResult ByCli(const std::string& collection, const std::string& stages,
                           std::vector<std::string> more = {}) {
    more.insert(more.begin(), {"aggregate", collection, absl::StrReplaceAll("[" + stages + "]", {{"'", "\""}})});
    return cluster_->Terrane(std::move(more));
  }
  void CreateSharded(const std::string& name, const std::string& key) {
    const testing::CliResult created = cluster_->Terrane({"collection", "create", name, "--shard-key", key});
    ASSERT_EQ(created.exit, 0) << created.err;
  }
  void ExpectNoTemporaryCollection() { EXPECT_THAT(Run("{'listCollections': 1}"), Not(HasSubstr("agg_out"))); }
};

TEST_F(PipelinesTest, JoinsShardedAndUnshardedCollections) {
  Start({.shards = 2});
  CreateSharded("t.c", R"({"_id": "hashed"})");
  Fill(2500);
  Do(Inserting("{'_id': 1, 'of': [7, 2400]}, {'_id': 2, 'of': 9999}", "u"));
  EXPECT_EQ(Results("u",
                    "{'$lookup': {'from': 'c', 'localField': 'of', 'foreignField': '_id', 'as': 'r'}}, {'$project': "
                    "{'n': {'$sum': '$r.n'}}}"),
            "{'_id': 1, 'n': -2407} {'_id': 2, 'n': 0}");
  const std::string self =
      "{'$lookup': {'from': 'c', 'let': {'m': {'$abs': '$n'}}, 'as': 'r', 'pipeline': [{'$match': {'$expr': {'$eq': "
      "['$_id', '$$m']}}}]}},"
      "{'$unwind': '$r'}, {'$facet': {'same': [{'$match': {'$expr': {'$eq': ['$n', '$r.n']}}}, {'$count': 'n'}],"
      "'used': [{'$lookup': {'from': 'u', 'localField': '_id', 'foreignField': 'of', 'as': 'r'}}, {'$match': {'r._id': "
      "1}}, {'$count': 'n'}]}}";
  EXPECT_EQ(Results("c", self), "{'same': [{'n': 2500}], 'used': [{'n': 2}]}");
  EXPECT_EQ(ByCli("t.c", self).out, "{\"same\": [{\"n\": 2500}], \"used\": [{\"n\": 2}]}\n");
  EXPECT_EQ(Results("none", "{'$unionWith': 'c'}, {'$unionWith': 'u'}, {'$unionWith': 'nothing'}, {'$count': 'n'}"),
            "{'n': 2502}");
  EXPECT_EQ(Results("",
                    "{'$documents': [{'a': '$$v'}]}, {'$lookup': {'from': 'c', 'localField': 'a', 'foreignField': 'n', "
                    "'as': 'a'}},"
                    "{'$project': {'a': '$a._id'}}",
                    ", 'let': {'v': -3}"),
            "{'a': [3]}");
  EXPECT_EQ(ByCli("t.c", "{'$sample': {'size': 5}}, {'$count': 'n'}").out, "{\"n\": 5}\n");
  EXPECT_EQ(Results("collections",
                    "{'$match': {'_id': 't.c'}}, {'$lookup': {'from': 'chunks', 'localField': 'uuid', 'foreignField': "
                    "'uuid', 'as': 'r'}},"
                    "{'$project': {'n': {'$size': '$r'}}}",
                    ", '$db': 'config'"),
            "{'_id': 't.c', 'n': 8}");
}

TEST_F(PipelinesTest, ReadsAllCollectionsAtTheSnapshotOfItsTransaction) {
  Start({.shards = 2});
  CreateSharded("t.other", R"({"_id": "hashed"})");
  Do(Inserting("{'_id': 1}, {'_id': 2}, {'_id': 3}"));
  Do(Inserting("{'_id': 1}", "other"));
  // A shard begins to keep old versions when the first snapshot reads there.
  ASSERT_TRUE(testing::Await([&] { return Begin().Try("{'find': 'other'}") == "ok"; }));
  WireTransaction transaction = Begin();
  ASSERT_EQ(transaction.Try(Inserting("{'_id': 2}", "other")), "ok");
  Do(Inserting("{'_id': 3}", "other"));
  const std::string join =
      Aggregating("c",
                  "{'$lookup': {'from': 'other', 'localField': '_id', 'foreignField': '_id', 'as': 'r'}},"
                  "{'$unwind': '$r'}, {'$replaceWith': '$r'}, {'$unionWith': 'none'}");
  EXPECT_EQ(BatchIn(transaction.Call(join)), "{'_id': 1} {'_id': 2}");
  EXPECT_EQ(BatchIn(client_->Call(join)), "{'_id': 1} {'_id': 3}");
  EXPECT_EQ(transaction.Try(Aggregating("c", "{'$merge': 'd'}")), "263");
  EXPECT_EQ(Begin().Try(Aggregating("c", "{'$out': 'd'}")), "263");
  EXPECT_EQ(Content("d"), "");
}

TEST_F(PipelinesTest, EndsWhenAJoinedCollectionIsDropped) {
  Start();
  Fill(3000, 5000);
  Do(Inserting("{'_id': 1}", "other"));
  const int64_t cursor =
      NumberAt(client_->Call(Aggregating(
                   "c", "{'$lookup': {'from': 'other', 'localField': '_id', 'foreignField': '_id', 'as': 'r'}}")),
               "cursor.id");
  Do("{'drop': 'other'}");
  std::string answer;
  do {
    answer = client_->Call(StrCat("{'getMore': {'$numberLong': '", cursor, "'}, 'collection': 'c'}"));
  } while (NumberAt(answer, "cursor.id") > 0);
  ASSERT_EQ(NumberAt(answer, "ok"), 0);
  EXPECT_THAT(Json(answer), HasSubstr("collection t.other was dropped or renamed"));
}

TEST_F(PipelinesTest, OutReplacesACollectionWhollyOrNotAtAll) {
  Start({.shards = 2});
  CreateSharded("t.c", R"({"_id": "hashed"})");
  Fill(3000, 1000);
  Do(Inserting("{'_id': 'old', 'n': 1}", "d"));
  Do("{'createIndexes': 'd', 'indexes': [{'key': {'n': 1}, 'name': 'by_n', 'unique': true}]}");
  EXPECT_THAT(Results("c", "{'$set': {'n': {'$mod': ['$n', 2999]}}}, {'$out': 'd'}"),
              AllOf(HasSubstr("'code': 11000"), HasSubstr("collection: t.d")));
  EXPECT_EQ(Content("d"), "{'_id': 'old', 'n': 1}");
  ExpectNoTemporaryCollection();

  EXPECT_EQ(Results("c", "{'$out': 'd'}"), "");
  EXPECT_EQ(Results("d", "{'$group': {'_id': {'$type': '$_id'}, 'n': {'$count': {}}}}"), "{'_id': 'int', 'n': 3000}");
  EXPECT_THAT(Run("{'listIndexes': 'd'}"), AllOf(HasSubstr("by_n"), HasSubstr("'unique': true")));
  EXPECT_EQ(ByCli("t.d", "{'$count': 'n'}, {'$out': {'db': 'x', 'coll': 'e'}}").exit, 0);
  EXPECT_EQ(Results("e", "{'$unset': '_id'}", ", '$db': 'x'"), "{'n': 3000}");
  EXPECT_EQ(Results("none", "{'$out': 'd'}"), "");
  EXPECT_EQ(Content("d"), "");
  EXPECT_THAT(Results("c", "{'$out': 'd'}", ", 'readConcern': {'level': 'linearizable'}"), HasSubstr("'code': 72"));
  EXPECT_THAT(Results("d", "{'$out': 'c'}"), HasSubstr("t.c is sharded"));
  EXPECT_THAT(Results("d", "{'$out': {'db': 'config', 'coll': 'x'}}"), HasSubstr("'code': 73"));
  ExpectNoTemporaryCollection();
}

TEST_F(PipelinesTest, OutFailsWhenAResultCannotBeIndexed) {
  Start();
  Fill(1000);
  Do(Inserting("{'_id': 'old'}", "d"));
  Do("{'createIndexes': 'd', 'indexes': [{'key': {'n': 1}, 'name': 'n'}, {'key': {'a': 1, 'b': 1}, 'name': 'ab'}]}");
  for (const std::string limit : {"{'$limit': 1}", "{'$limit': 1000}"}) {
    EXPECT_THAT(Results("c", limit + ", {'$set': {'a': [1, 2], 'b': [3, 4]}}, {'$out': 'd'}"),
                HasSubstr("'code': 171"));
    EXPECT_EQ(Content("d"), "{'_id': 'old'}");
    ExpectNoTemporaryCollection();
  }
}

TEST_F(PipelinesTest, MergesAsItsOptionsSay) {
  Start();
  Do(Inserting("{'_id': 1, 'a': 10}, {'_id': 2, 'a': 20}"));
  const std::tuple<std::string, std::string, std::string> cases[] = {
      {"", "", "{'_id': 1, 'a': 10, 'b': 1} {'_id': 2, 'a': 20}"},
      {", 'whenMatched': 'replace'", "", "{'_id': 1, 'a': 10} {'_id': 2, 'a': 20}"},
      {", 'whenMatched': 'keepExisting'", "", "{'_id': 1, 'a': 1, 'b': 1} {'_id': 2, 'a': 20}"},
      {", 'whenMatched': 'fail'", "E11000", "{'_id': 1, 'a': 1, 'b': 1} {'_id': 2, 'a': 20}"},
      {", 'whenNotMatched': 'discard'", "", "{'_id': 1, 'a': 10, 'b': 1}"},
      {", 'whenNotMatched': 'fail'", "whenNotMatched is fail", "{'_id': 1, 'a': 10, 'b': 1}"},
      {", 'let': {'x': '$_id'}, 'whenMatched': [{'$set': {'a': {'$add': ['$a', '$$new.a', '$$x']}}}]", "",
       "{'_id': 1, 'a': 12, 'b': 1} {'_id': 2, 'a': 20}"},
      {", 'on': 'a'", "unique index", "{'_id': 1, 'a': 1, 'b': 1}"},
  };
  int number = 0;
  for (const auto& [options, error, content] : cases) {
    const std::string name = StrCat("d", ++number);
    Do(Inserting("{'_id': 1, 'a': 1, 'b': 1}", name));
    const std::string answer = Results("c", StrCat("{'$merge': {'into': '", name, "'", options, "}}"));
    EXPECT_TRUE(error.empty() ? answer.empty() : answer.find(error) != answer.npos) << options << answer;
    EXPECT_EQ(Content(name), content) << options;
  }
  Do("{'createIndexes': 'e', 'indexes': [{'key': {'a': 1}, 'name': 'by_a', 'unique': true}]}");
  Do(Inserting("{'_id': 7, 'a': 10}", "e"));
  EXPECT_EQ(Results("c", "{'$project': {'_id': 0, 'a': 1, 'of': '$_id'}}, {'$merge': {'into': 'e', 'on': 'a'}}"), "");
  EXPECT_EQ(Results("e", "{'$project': {'_id': 0, 'of': 1, 'id': {'$type': '$_id'}}}"),
            "{'of': 1, 'id': 'int'} {'of': 2, 'id': 'objectId'}");
  EXPECT_EQ(Results("c", "{'$merge': 'created'}"), "");
  EXPECT_EQ(Content("created"), Content("c"));
}

TEST_F(PipelinesTest, MergesFieldsWithTheirNamesAndInTheirOrder) {
  Start();
  const std::string odd = "{'_id': 1, 'z': 1, 'a': 2, 'a.b': 3, '': 4}";
  Do(Inserting(odd));
  for (const char* matched : {"merge", "keepExisting"}) {
    EXPECT_EQ(Results("c", StrCat("{'$merge': {'into': '", matched, "', 'whenMatched': '", matched, "'}}")), "");
    EXPECT_EQ(Content(matched), odd);
  }
  Do(Inserting("{'_id': 1, 'a.b': 0, 'y': 0}", "d"));
  EXPECT_EQ(Results("c", "{'$merge': 'd'}"), "");
  EXPECT_EQ(Content("d"), "{'_id': 1, 'a.b': 3, 'y': 0, 'z': 1, 'a': 2, '': 4}");
  EXPECT_THAT(Results("c", "{'$merge': 'd'}", ", 'collation': {'locale': 'en', 'strength': 2}"),
              HasSubstr("cannot follow a collation"));
}

TEST_F(PipelinesTest, OutFailsWhenItsTargetGetsAnIndexMeanwhile) {
  Start({.shards = 2});
  CreateSharded("t.c", R"({"_id": "hashed"})");
  Do(Inserting("{'_id': 'old'}", "d"));
  const std::string home = cluster_->client().ListChunks("t.d")->chunks(0).chunk().shard();
  const std::string other = home == "s1" ? "s2-a" : "s1-a";
  ASSERT_TRUE(cluster_->processes().Pause(other).ok());
  auto out = std::async(std::launch::async, [&] { return ByCli("t.c", "{'$out': 'd'}", {"--deadline", "60s"}).err; });
  const auto has_begun = [&] { return Run("{'listCollections': 1}").find("agg_out") != std::string::npos; };
  EXPECT_TRUE(testing::Await(has_begun, std::chrono::seconds(30)));
  Do("{'createIndexes': 'd', 'indexes': [{'key': {'n': 1}, 'name': 'by_n', 'unique': true}]}");
  EXPECT_TRUE(cluster_->processes().Resume(other).ok());
  EXPECT_THAT(out.get(), HasSubstr("the indexes of t.d have changed"));
  EXPECT_EQ(Content("d"), "{'_id': 'old'}");
  ExpectNoTemporaryCollection();
}

TEST_F(PipelinesTest, MergesIntoAShardedCollectionFromTwoPipelinesAtOnce) {
  Start({.shards = 2});
  CreateSharded("t.sums", R"({"k": "hashed"})");
  Fill(600);
  const std::string counting =
      "{'$project': {'_id': {'$mod': ['$_id', 200]}, 'k': {'$mod': ['$_id', 20]}, 'n': {'$literal': 1}}},"
      "{'$merge': {'into': 'sums', 'whenMatched': [{'$set': {'n': {'$add': ['$n', 1]}}}]}}";
  auto other = std::async(std::launch::async, [&] { return ByCli("t.c", counting).err; });
  EXPECT_EQ(Results("c", counting), "");
  EXPECT_EQ(other.get(), "");
  EXPECT_EQ(Results("sums", "{'$sortByCount': '$n'}"), "{'_id': 6, 'count': 200}");
  EXPECT_EQ(Results("sums", "{'$set': {'n': 0}}, {'$merge': 'sums'}"), "");
  EXPECT_EQ(Results("sums", "{'$sortByCount': '$n'}"), "{'_id': 0, 'count': 200}");
  EXPECT_THAT(Results("c", "{'$merge': 'sums'}"), HasSubstr("needs a value for 'k'"));
}

TEST_F(PipelinesTest, DoesNotRepeatAMergeWhoseAnswerWasLost) {
  Start({.shards = 2});
  CreateSharded("t.c", R"({"_id": 1})");
  Do("{'split': 't.c', 'middle': {'_id': 5}, '$db': 'admin'}");
  Do("{'moveChunk': 't.c', 'find': {'_id': 1}, 'to': 's1', '$db': 'admin'}");
  Do("{'moveChunk': 't.c', 'find': {'_id': 9}, 'to': 's2', '$db': 'admin'}");
  Do(Inserting("{'_id': 1, 'n': 0}, {'_id': 9, 'n': 0}"));
  ASSERT_TRUE(cluster_->processes().Pause("s2-a").ok());
  const std::string command =
      Bson(Aggregating("c",
                       "{'$documents': [{'_id': 1}, {'_id': 9}]},"
                       "{'$merge': {'into': 'c', 'whenMatched': [{'$set': {'n': {'$add': ['$n', 1]}}}]}}"));
  auto outcome = std::async(std::launch::async, [&] {
    return cluster_->client().Aggregate("t.c", FindDirect(command, "pipeline")->AsDocument())->Next().status();
  });
  EXPECT_TRUE(testing::Await([&] { return Stored("{'_id': 1, 'n': 1}") == 1; }));
  EXPECT_TRUE(cluster_->processes().Kill("p1").ok());
  EXPECT_TRUE(cluster_->processes().Resume("s2-a").ok());
  EXPECT_TRUE(cluster_->processes().Restart("p1").ok());
  EXPECT_TRUE(absl::IsUnavailable(outcome.get()));
  EXPECT_EQ(ByCli("t.c", "{'$match': {'_id': 1}}").out, "{\"_id\": 1, \"n\": 1}\n");
}

TEST_F(PipelinesTest, FollowsACollationWhateverShardKeyAndIndexesSay) {
  Start({.shards = 2});
  CreateSharded("t.c", R"({"k": "hashed"})");
  Do("{'createIndexes': 'c', 'indexes': [{'key': {'v': 1}, 'name': 'by_v'}]}");
  Do(Inserting("{'_id': 1, 'k': 'ulm', 'v': 'b'}, {'_id': 2, 'k': 'ULM', 'v': 'C'}, {'_id': 3, 'k': 'Ülm', 'v': 'a'}"));
  const std::string any_case = ", 'collation': {'locale': 'en_US', 'strength': 2}";
  EXPECT_EQ(BatchIn(client_->Call("{'find': 'c', 'filter': {'k': 'Ulm'}, 'sort': {'v': 1}, 'projection': {'_id': 1}" +
                                  any_case + "}")),
            "{'_id': 1} {'_id': 2}");
  EXPECT_EQ(BatchIn(client_->Call("{'find': 'c', 'filter': {'v': 'c'}, 'limit': 1, 'projection': {'_id': 1}" +
                                  any_case + "}")),
            "{'_id': 2}");
  EXPECT_EQ(
      NumberAt(client_->Call("{'count': 'c', 'query': {'k': 'Ulm'}, 'collation': {'locale': 'de', 'strength': 1}}"),
               "n"),
      3);
  const std::string with_own_collation = "{'k': 'Ulm', '$collation': {'locale': 'de', 'strength': 1}}";
  EXPECT_EQ(NumberAt(client_->Call("{'count': 'c', 'query': " + with_own_collation + "}"), "n"), 3);
  EXPECT_EQ(NumberAt(client_->Call("{'count': 'c', 'query': " + with_own_collation + any_case + "}"), "n"), 2);
  EXPECT_THAT(Run("{'distinct': 'c', 'key': 'v'" + any_case + "}"), HasSubstr("['a', 'b', 'C']"));
  EXPECT_EQ(Results("c", "{'$group': {'_id': '$k'}}, {'$count': 'n'}", any_case), "{'n': 2}");
  EXPECT_EQ(
      ByCli("t.c", "{'$collation': {'locale': 'en', 'strength': 1}}, {'$group': {'_id': '$k'}}, {'$count': 'n'}").out,
      "{\"n\": 1}\n");
  const std::string update = "{'update': 'c', 'updates': [{'q': {'k': 'Ulm'}, 'multi': true" + any_case;
  EXPECT_THAT(Run(update + ", 'u': {'$set': {'n': 1}}}]}"), HasSubstr("'nModified': 2"));
  EXPECT_THAT(Run(update + ", 'u': {'$addToSet': {'s': 'a'}}}]}"), HasSubstr("'nModified': 2"));
  EXPECT_THAT(Run(update + ", 'u': {'$addToSet': {'s': 'A'}}}]}"), HasSubstr("'nModified': 0"));
  EXPECT_THAT(Run("{'findAndModify': 'c', 'sort': {'v': 1}, 'update': {'$set': {'n': 2}}" + any_case + "}"),
              HasSubstr("'v': 'a'"));
  for (const char* name : {"Ada", "ADA"}) {
    Do(StrCat("{'update': 'u', 'updates': [{'q': {'_id': '", name, "'}, 'u': {'$inc': {'n': 1}}, 'upsert': true",
              any_case, "}]}"));
  }
  Do(Inserting("{'_id': 'a'}", "u"));
  EXPECT_THAT(Run("{'findAndModify': 'u', 'sort': {'_id': -1}, 'remove': true" + any_case + "}"),
              HasSubstr("{'_id': 'Ada', 'n': 2}"));
  EXPECT_THAT(Run("{'findAndModify': 'c', 'query': {'k': 'ülm', '_id': 3}, 'remove': true" + any_case + "}"),
              HasSubstr("'v': 'a'"));
  Do("{'delete': 'c', 'deletes': [{'q': {'v': 'B'}, 'limit': 1" + any_case + "}]}");
  EXPECT_EQ(Stored(), 1);
}

TEST_F(PipelinesTest, SortsAndGroupsInTemporaryFilesWhenAllowed) {
  Start({.shards = 1, .flags = {{local_cluster::Role::kProxy, {"--max-spill-bytes=150MiB"}}}});
  Fill(1100, 10'000);
  // Makes 110 MB.
  const std::string copies = "{'$set': {'i': {'$range': [0, 10]}}}, {'$unwind': '$i'}, ";
  const std::string sorted =
      copies +
      "{'$sort': {'i': -1, 'n': 1}}, {'$group': {'_id': 1, 'first': {'$first': '$n'}, 'n': {'$count': {}}, "
      "'whole': {'$first': '$$ROOT'}}}, {'$unset': 'whole'}";
  EXPECT_THAT(Results("c", sorted, ", 'allowDiskUse': false"), HasSubstr("'code': 146"));
  EXPECT_EQ(Results("c", sorted), "{'_id': 1, 'first': -1099, 'n': 11000}");
  const std::string grouped = copies + "{'$group': {'_id': ['$i', '$n'], 'pad': {'$last': '$pad'}}}, {'$count': 'n'}";
  EXPECT_THAT(ByCli("t.c", grouped).err, HasSubstr("more memory than its limit"));
  EXPECT_EQ(ByCli("t.c", grouped, {"--allow-disk-use"}).out, "{\"n\": 11000}\n");
  EXPECT_THAT(Results("c", "{'$set': {'again': '$pad'}}, " + sorted, ", 'allowDiskUse': true"),
              HasSubstr("max-spill-bytes"));
  for (const auto& entry : std::filesystem::directory_iterator(cluster_->directory() / "p1"))
    EXPECT_THAT(entry.path().filename().string(), Not(HasSubstr("spill")));

  Do(Aggregating("c", copies + "{'$unset': '_id'}, {'$out': 'large'}"));
  const std::string find = "{'find': 'large', 'sort': {'n': 1}, 'projection': {'_id': 0, 'n': 1}, 'batchSize': 1";
  EXPECT_THAT(Run("{'find': 'large', 'sort': {'n': 1}, 'allowDiskUse': false}"), HasSubstr("'code': 146"));
  EXPECT_EQ(BatchIn(client_->Call(find + ", 'allowDiskUse': true}")), "{'n': -1099}");
}

}  // namespace
}  // namespace terrane::mongo
