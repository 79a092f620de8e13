// The shapes and codes of answers.
#include <iterator>
#include <thread>

#include "gateway_fixture.h"
#include "proxy/mongo/dispatch.h"

namespace terrane::mongo {
namespace {

constexpr std::string_view kSession = "'lsid': {'id': {'$uuid': '00112233-4455-4677-8899-aabbccddeeff'}}";

TEST_F(GatewayTest, GreetsWithTheTypesThatStrictDriversNeed) {
  Start();
  client_->Send(OpQuery("admin.$cmd", Bson("{'ismaster': true, 'helloOk': true, 'client': {'driver': {}}}")));
  const std::string hello = client_->Receive().value_or("");
  ASSERT_THAT(Json(hello), ::testing::AllOf(::testing::StartsWith("{'ismaster': true, "),
                                            HasSubstr("'msg': 'isdbgrid', 'helloOk': true")));
  for (const char* name :
       {"maxWireVersion", "minWireVersion", "maxBsonObjectSize", "maxMessageSizeBytes", "connectionId"}) {
    EXPECT_EQ(FindDirect(hello, name)->type(), Type::kInt32) << name;
  }
  EXPECT_EQ(FindDirect(hello, "ok")->type(), Type::kDouble);
  EXPECT_THAT(Run("{'hello': 1, 'loadBalanced': true}"), HasSubstr("'serviceId': {'$oid'"));
  EXPECT_THAT(Run("{'hello': 1, 'client': {'driver': {}}}"), HasSubstr("'code': 186"));
}

TEST_F(GatewayTest, AnswersEachCommandInItsShape) {
  Start();
  const std::pair<std::string_view, std::string_view> conversation[] = {
      {"{'find': 'c'}", "{'cursor': {'firstBatch': [], 'id': 0, 'ns': 't.c'}, 'ok': 1.0}"},
      {"{'count': 'c'}", "{'n': 0,"},
      {"{'delete': 'c', 'deletes': [{'q': {}, 'limit': 0}]}", "{'n': 0,"},
      {"{'drop': 'c'}", "{'ok': 1.0}"},
      {"{'insert': 'c', 'documents': [{'_id': 1, 'm': 1}, {'_id': 1}, {'_id': 2}]}",
       "{'n': 1, 'writeErrors': [{'index': 1, 'code': 11000, 'codeName': 'DuplicateKey', 'errmsg': 'E11000 duplicate "
       "key "
       "error collection: t.c index: _id_ dup key: { _id: 1 }', 'keyPattern': {'_id': 1}, 'keyValue': {'_id': 1}}], "
       "'ok': 1.0}"},
      {"{'insert': 'c', 'documents': [{'_id': 1}, {'_id': 2, 'm': 1}], 'ordered': false}",
       "{'n': 1, 'writeErrors': [{'index': 0"},
      {"{'createIndexes': 'c', 'indexes': [{'key': {'a': 1}}, {'key': {'m': 1}, 'unique': true}]}",
       "index: m_1 dup key: { m: 1 }"},
      {"{'listIndexes': 'c'}", "'firstBatch': [{'v': 2, 'key': {'_id': 1}, 'name': '_id_'}]"},
      {"{'update': 'c', 'updates': [{'q': {}, 'u': [{'$set': {'m': '$_id'}}], 'multi': true}, {'q': {'m': 3}, 'u': "
       "{'$set': {'_id': 3}}, 'upsert': true}]}",
       "{'n': 3, 'nModified': 1, 'upserted': [{'index': 1, '_id': 3}], 'ok': 1.0}"},
      {"{'createIndexes': 'c', 'indexes': [{'key': {'m': 1.0}, 'unique': true}]}",
       "{'numIndexesBefore': 1, 'numIndexesAfter': 2"},
      {"{'findAndModify': 'c', 'query': {'m': 1}, 'update': {'m': 2}}",
       "'keyPattern': {'m': 1}, 'keyValue': {'m': 2}}"},
      {"{'findandmodify': 'c', 'sort': {'m': -1}, 'remove': true}",
       "{'lastErrorObject': {'n': 1}, 'value': {'_id': 3, 'm': 3}"},
      {"{'find': 'c', 'filter': {'$expr': {'$eq': ['$m', '$$x']}}, 'let': {'x': {'$add': [1, 1]}}}",
       "[{'_id': 2, 'm': 2}]"},
      {"{'distinct': 'c', 'key': 'm'}", "{'values': [1, 2]"},
      {"{'count': 'c', 'skip': 1}", "{'n': 1,"},
      {"{'aggregate': 'c', 'pipeline': [{'$match': {}}, {'$group': {'_id': 1, 'n': {'$sum': 1}}}]}",
       "[{'_id': 1, 'n': 2}]"},
      {"{'aggregate': 'c', 'pipeline': [{'$sample': {'size': 1}}, {'$count': 'n'}]}", "[{'n': 1}]"},
      {"{'aggregate': 'c', 'pipeline': [{'$collStats': {'count': {}}}]}", "'count': 2"},
      {"{'aggregate': 'c', 'pipeline': [{'$indexStats': {}}]}", "'name': 'm_1'"},
      {"{'aggregate': 1, 'pipeline': [{'$currentOp': {}}]}", "'command': {'aggregate': 1, 'pipeline'"},
      {"{'find': 'c', 'sort': {'$natural': -1}, 'projection': {'m': 0}}", "[{'_id': 2}, {'_id': 1}]"},
      {"{'explain': {'find': 'c', 'filter': {'m': 1}}}", "'stage': 'IXSCAN', 'indexName': 'm_1'"},
      {"{'explain': {'delete': 'c', 'deletes': [{'q': {'z': 1}}]}}", "'stage': 'COLLSCAN'"},
      {"{'collStats': 'c'}", "{'count': 2,"},
      {"{'dbStats': 1}", "'collections': 1, 'views': 0, 'objects': 2"},
      {"{'dropIndexes': 'c', 'index': {'m': 1}}", "{'nIndexesWas': 2"},
      {"{'renameCollection': 't.c', 'to': 't.d'}", "{'ok': 1.0}"},
      {"{'listCollections': 1, 'nameOnly': true, 'filter': {'name': {'$regex': '^[cd]'}}}",
       "[{'name': 'd', 'type': 'collection'}]"},
      {"{'listDatabases': 1, 'nameOnly': true}", "{'databases': [{'name': 't'}]"},
      {"{'dropDatabase': 1}", "{'dropped': 't'"},
      {"{'listDatabases': 1}", "{'databases': [], 'totalSize': 0"},
      {"{'buildinfo': 1}", "'versionArray': [8, 0, 0, 0]"},
      {"{'hostInfo': 1}", "'os': {'type': 'Linux'"},
      {"{'getParameter': '*'}", "{'featureCompatibilityVersion': {'version': '8.0'}"},
      {"{'connectionStatus': 1, 'showPrivileges': true}", "'authenticatedUserPrivileges': []"},
      {"{'whatsmyuri': 1}", "{'you': '127.0.0.1:"},
      {"{'startSession': 1}", "'timeoutMinutes': 30"},
  };
  for (const auto& [command, answer] : conversation)
    EXPECT_THAT(Run(command), HasSubstr(std::string(answer))) << command;
}

TEST_F(GatewayTest, RefusesByNameAndCode) {
  Start();
  Fill(1);
  const std::tuple<std::string_view, int, std::string> refusals[] = {
      {"{'configureFailPoint': 'failCommand', 'mode': 'off'}", 59, "configureFailPoint"},
      {"{'mapReduce': 'c'}", 31264, "mapReduce"},
      {"{'saslStart': 1}", 334, "no users"},
      {"{'insert': 'c', 'documents': [{}], 'autocommit': false}", 72, "txnNumber"},
      {"{'find': 'c', 'collation': {'locale': 'xx'}}", 2, "collation"},
      {"{'find': 'c', 'filtre': {}}", 40415, "find.filtre"},
      {"{'find': 'c', 'limit': 'x'}", 14, "find.limit"},
      {"{'find': 'c', 'skip': -1}", 2, "find.skip"},
      {"{'find': 'missing', 'filter': {'$where': '1'}}", 6108304, "$where"},
      {"{'count': 'c', 'readConcern': {'level': 'snapshot'}}", 72, "snapshot"},
      {"{'find': 1}", 73, "collection"},
      {"{'find': 'c', 'apiVersion': '2'}", 322, "apiVersion"},
      {"{'dbStats': 1, 'apiVersion': '1', 'apiStrict': true}", 323, "dbStats"},
      {"{'getMore': {'$numberLong': '5'}, 'collection': 'c'}", 43, "5"},
      {"{'aggregate': 'c', 'pipeline': [{'$x': 1}]}", 40324, "Unrecognized pipeline stage name: '$x'"},
      {"{'create': 'c', 'validator': {'a': 1}}", 48, "t.c"},
      {"{'create': 'v', 'timeseries': {'timeField': 't', 'metaField': 't'}}", 72, "metaField"},
      {"{'create': 'v', 'encryptedFields': {'fields': []}}", 238, "encryptedFields"},
      {"{'create': 'shards', '$db': 'config'}", 73, "config"},
      {"{'createIndexes': 'c', 'indexes': [{'key': {'a': '3d'}}]}", 67, "text"},
      {"{'createIndexes': 'c', 'indexes': [{'key': {'$**': 1}, 'unique': true}]}", 67, "unique"},
      {"{'dropIndexes': 'c', 'index': 'a_1'}", 27, "a_1"},
      {"{'listIndexes': 'missing'}", 26, "t.missing"},
      {"{'insert': 'c', 'documents': []}", 16, "insert.documents"},
      {"{'insert': 'c', 'documents': [{'_id': {'$a': 1}}]}", 52, "$a"},
      {"{'insert': 'c', 'documents': [{'_id': [1]}]}", 53, "array"},
      {"{'findAndModify': 'c', 'update': {'$set': {'_id': 7}}}", 66, "_id"},
      {"{'findAndModify': 'c', 'update': {'$inc': {'pad': 1}}}", 14, "pad"},
      {"{'findAndModify': 'c', 'update': {'$set': {'a': 1, 'a.b': 1}}}", 40, "a.b"},
      {"{'findAndModify': 'c', 'update': {'$sett': {'a': 1}}}", 9, "$sett"},
      {"{'split': 't.c', 'middle': {'_id': 1}}", 118, "t.c"},
      {"{'moveCollection': 't.c', 'toShard': 's9'}", 70, "s9"},
  };
  for (const auto& [command, code, name] : refusals) {
    EXPECT_THAT(Run(command), AllOf(HasSubstr(StrCat("'code': ", code, ",")), HasSubstr(name))) << command;
  }
  EXPECT_THAT(Run("{'find': 'c'}"), HasSubstr("[{'_id': 0, 'n': 0, 'pad': ''}]"));
}

TEST_F(GatewayTest, RepeatsTheFirstAnswerThroughAnotherProxyAfterAMove) {
  Start({.shards = 2, .proxies = 2});
  WireClient other(Address("p2"));
  const std::string_view writes[] = {
      "'insert': 'c', 'documents': [{'_id': 1, 'n': 0}]",
      "'insert': 'c', 'documents': [{'n': 0}, {'n': 0}, {'_id': 1}]",
      "'update': 'c', 'updates': [{'q': {'n': 0}, 'u': {'$inc': {'n': 1}}}]",
      ("'update': 'c', 'updates': [{'q': {'n': 7}, 'u': {'$inc': {'n': 1}}, 'upsert': true}, {'q': {'_id': 1}, 'u': "
       "{'$inc': {'n': 1}}}]"),
      "'findAndModify': 'c', 'query': {'n': 20}, 'update': {'$inc': {'n': 1}}, 'upsert': true, 'new': true",
      "'findAndModify': 'c', 'sort': {'n': -1}, 'remove': true",
      "'delete': 'c', 'deletes': [{'q': {}, 'limit': 1}]"};
  // The times at the end of a reply advance with every command.
  const auto without_times = [](const std::string& reply) { return reply.substr(0, reply.find("'$clusterTime'")); };
  int number = 0;
  for (const std::string_view write : writes) {
    const std::string command = StrCat("{", write, ", ", kSession, ", 'txnNumber': ", ++number, "}");
    const std::string first = Run(command);
    const std::string documents = Run("{'find': 'c'}");
    Do(StrCat("{'moveCollection': 't.c', 'toShard': 's", number % 2 + 1, "'}"));
    EXPECT_EQ(without_times(other.Run(command)), without_times(first)) << write;
    EXPECT_EQ(Run("{'find': 'c'}"), documents) << write;
  }
  EXPECT_THAT(Run("{'distinct': 'c', 'key': 'n'}"), HasSubstr("[0, 8]"));
  EXPECT_THAT(Run(StrCat("{", writes[0], ", ", kSession, ", 'txnNumber': 1}")), HasSubstr("'code': 225"));
}

TEST_F(GatewayTest, ARepeatedChangeWithoutTheKeyChoosesOneDocument) {
  Start();
  Do("{'shardCollection': 't.c', 'key': {'n': 'hashed'}}");
  Fill(3);
  const auto remove = [&](std::string_view filter, std::string_view more) {
    return Run(StrCat("{'delete': 'c', 'deletes': [{'q': ", filter, ", 'limit': 1}], ", kSession, more, "}"));
  };
  for (int attempt = 0; attempt < 3; ++attempt)
    EXPECT_THAT(remove("{'pad': ''}", ", 'txnNumber': 1"), HasSubstr("{'n': 1"));
  EXPECT_THAT(Run("{'count': 'c'}"), HasSubstr("{'n': 2"));
  EXPECT_THAT(remove("{'pad': ''}", ""), HasSubstr("{'n': 1"));
}

TEST_F(GatewayTest, TellsDriversWhetherToRetryWhenAShardIsSilent) {
  Start({.shards = 1, .flags = {{local_cluster::Role::kProxy, {"--default-deadline=1s"}}}});
  Fill(1);
  ASSERT_TRUE(cluster_->processes().Pause("s1-a").ok());
  const std::string insert = "{'insert': 'c', 'documents': [{}]";
  EXPECT_THAT(Run(StrCat(insert, ", ", kSession, ", 'txnNumber': 1}")),
              AllOf(HasSubstr("'code': 6,"), HasSubstr("'errorLabels': ['RetryableWriteError']")));
  EXPECT_THAT(Run(insert + "}"), AllOf(HasSubstr("'code': 6,"), Not(HasSubstr("errorLabels"))));
  EXPECT_THAT(Run(insert + ", 'maxTimeMS': 50}"), HasSubstr("'code': 50,"));
  EXPECT_THAT(Run("{'find': 'c', 'maxTimeMS': 50}"), HasSubstr("'code': 50,"));
}

TEST_F(GatewayTest, ReportsAChangeOfManyDocumentsThatARenameHasCutOff) {
  Start({.shards = 1, .flags = {{local_cluster::Role::kShard, {"--test-sync-delay=150ms"}}}});
  Fill(30'000);  // deleting them needs 60 syncs
  WireClient deleter(Address());
  deleter.Send(OpMsg(CommandSection(Bson("{'delete': 'c', 'deletes': [{'q': {}, 'limit': 0}]}"))));
  ASSERT_TRUE(testing::Await([&] { return NumberAt(client_->Call("{'count': 'c'}"), "n") < 30'000; }));
  Do("{'renameCollection': 't.c', 'to': 't.d'}");
  EXPECT_THAT(Json(deleter.Receive().value_or("")), HasSubstr("'code': 175"));
}

TEST_F(GatewayTest, CreatesACollectionOnceWhenManyClientsWriteToIt) {
  Start({.shards = 2, .proxies = 2});
  std::vector<std::jthread> clients(12);
  for (size_t i = 0; i < clients.size(); ++i) {
    clients[i] = std::jthread([&, i] {
      WireClient client(Address(i % 2 == 0 ? "p1" : "p2"));
      if (i % 3 == 0) {
        EXPECT_THAT(client.Run("{'createIndexes': 'c', 'indexes': [{'key': {'a': 1}}]}"), HasSubstr("'ok': 1.0"));
      }
      EXPECT_EQ(client.Run("{'insert': 'c', 'documents': [{}]}"), "{'n': 1, 'ok': 1.0}");
    });
  }
  clients.clear();
  EXPECT_EQ(Run("{'count': 'c'}"), "{'n': 12, 'ok': 1.0}");
}

TEST(ManualTest, NamesEveryCommand) {
  std::ifstream file(TERRANE_SOURCE_DIR "/docs/guide/mongodb.md");
  const std::string page(std::istreambuf_iterator<char>(file), {});
  for (const std::string_view name : CommandNames()) EXPECT_NE(page.find(StrCat("`", name, "`")), page.npos) << name;
}

TEST_F(GatewayTest, StoresALaterDocumentWithTheIdOfOneThatAnIndexHasRefused) {
  Start();
  Do("{'insert': 'c', 'documents': [{'_id': 0, 'a': 1}]}");
  Do("{'createIndexes': 'c', 'indexes': [{'key': {'a': 1}, 'unique': true}, {'key': {'x': 1, 'y': 1}}]}");
  const std::string answer = client_->Call(
      "{'insert': 'c', 'ordered': false, 'documents': [{'_id': 1, 'a': 1}, {'_id': 1, 'a': 1}, {'_id': 1, 'a': 2}, "
      "{'_id': 1, 'a': 3}, {'_id': 2, 'x': [1], 'y': [1]}, {'_id': 2, 'a': 4}]}");
  EXPECT_EQ(NumberAt(answer, "n"), 2) << Json(answer);
  EXPECT_THAT(Run("{'find': 'c'}"), HasSubstr("[{'_id': 0, 'a': 1}, {'_id': 1, 'a': 2}, {'_id': 2, 'a': 4}]"));
}

TEST_F(GatewayTest, TakesAnIndexForTheSameWhenItsFilterHasOtherTypesOfNumbers) {
  Start();
  for (const char* one : {"1", "1.0"})
    Do(StrCat("{'createIndexes': 'c', 'indexes': [{'key': {'a': 1}, 'name': 'a', 'partialFilterExpression': {'b': ",
              one, "}}]}"));
}

TEST_F(GatewayTest, SortsAPipelineWithoutMemoryWhenTheDocumentsAreStoredInItsOrder) {
  Start();
  for (int id = 0; id < 9; ++id) {
    const std::string document = Object("_id", id).Append("pad", std::string(size_t{15} << 20, 'x')).Finish();
    client_->Send(OpMsg(CommandSection(Bson("{'insert': 'c'}")) + SequenceSection("documents", document)));
    ASSERT_EQ(NumberAt(client_->Receive().value_or(""), "n"), 1);
  }
  const std::string answer = client_->Call(
      "{'aggregate': 'c', 'pipeline': [{'$match': {'_id': {'$lt': 8}}}, {'$sort': {'_id': -1}}, {'$skip': 1}], "
      "'cursor': {}}");
  const std::optional<ValueView> batch = document::FindField(answer, "cursor.firstBatch");
  ASSERT_TRUE(batch) << Json(answer);
  EXPECT_EQ(NumberAt(batch->AsDocument(), "0._id"), 6);
  EXPECT_THAT(Run("{'aggregate': 'c', 'pipeline': [{'$sort': {'_id': 1}}, {'$limit': 0}]}"),
              HasSubstr("stage 2, $limit"));
}

}  // namespace

}  // namespace terrane::mongo
