// Random and damaged messages, for the parser alone and for a real proxy. fuzz/fuzzing.h tells how to run them for long.
#include "document/validate.h"
#include "fuzz/fuzzing.h"
#include "fuzz/random_requests.h"
#include "gateway_fixture.h"
#include "proxy/mongo/dispatch.h"
#include "proxy/mongo/protocol/compression.h"

namespace terrane::mongo {
namespace {

// The strings in capitals stand for random values.
constexpr std::string_view kForms[] = {
    ("{'find': 'c', 'filter': 'FILTER', 'projection': 'PROJECTION', 'sort': 'SORT', 'skip': 1, 'limit': 9, "
     "'batchSize': "
     "1}"),
    ("{'find': 'c', 'filter': {'$expr': {'$eq': ['$a', '$$x.a']}}, 'let': {'x': 'ANY'}, 'hint': {'$natural': -1}, "
     "'maxTimeMS': 3}"),
    "{'find': 'chunks', 'filter': 'FILTER', 'projection': 'PROJECTION', '$db': 'config'}",
    ("{'find': 'c', 'batchSize': 1, '$readPreference': {'mode': 'nearest', 'maxStalenessSeconds': 'ANY'}, "
     "'readConcern': {'level': 'local'}}"),
    "{'getMore': 'CURSOR', 'collection': 'c', 'batchSize': 2}",
    "{'killCursors': 'c', 'cursors': ['CURSOR']}",
    "{'insert': 'c', 'documents': ['DOCUMENT', 'DOCUMENT', {}], 'ordered': false, 'writeConcern': {'w': 1}}",
    "{'insert': 'c', 'documents': ['DOCUMENT', 'DOCUMENT'], 'lsid': {'id': 'UUID'}, 'txnNumber': 1}",
    "{'update': 'c', 'updates': [{'q': 'FILTER', 'u': 'UPDATE', 'upsert': true}, {'q': 'FILTER', 'u': 'UPDATE'}]}",
    ("{'update': 'c', 'updates': [{'q': 'FILTER', 'u': {'$set': {'a.$[a]': 'ANY'}}, 'multi': true, 'arrayFilters': "
     "['FILTER']}]}"),
    "{'delete': 'c', 'deletes': [{'q': 'FILTER', 'limit': 1, 'collation': {'locale': 'simple'}}]}",
    ("{'findAndModify': 'c', 'query': 'FILTER', 'sort': 'SORT', 'update': 'UPDATE', 'fields': 'PROJECTION', 'upsert': "
     "true, 'new': true}"),
    "{'aggregate': 'c', 'pipeline': 'PIPELINE', 'cursor': {'batchSize': 1}, 'let': {'x': 1, 'this': 2}}",
    "{'aggregate': 'c', 'pipeline': [{'$collStats': {'storageStats': {'scale': 2}}}, {'$sample': {'size': 1}}]}",
    "{'count': 'c', 'query': 'FILTER', 'limit': 2}",
    "{'create': 'k', 'capped': true, 'size': 999, 'max': 2, 'validator': 'FILTER', 'collation': {'locale': 'sv'}}",
    "{'collMod': 'k', 'validator': 'FILTER', 'cappedMax': 3, 'changeStreamPreAndPostImages': {'enabled': true}}",
    "{'collMod': 'c', 'index': {'keyPattern': {'a': 1}, 'hidden': false}}",
    "{'insert': 'k', 'documents': ['DOCUMENT', 'DOCUMENT']}",
    "{'find': 'k', 'filter': 'FILTER', 'projection': 'PROJECTION', 'tailable': true}",
    "{'create': 'v', 'viewOn': 'c', 'pipeline': 'PIPELINE'}",
    "{'collMod': 'v', 'viewOn': 'k', 'pipeline': 'PIPELINE'}",
    "{'find': 'v', 'filter': 'FILTER', 'sort': 'SORT'}",
    "{'dataSize': 'shop.c', 'min': {'a': 'ANY'}, 'max': {'a': 'ANY'}}",
    "{'distinct': 'c', 'key': 'a.0.b', 'query': 'FILTER'}",
    "{'explain': {'find': 'c', 'filter': 'FILTER', 'sort': 'SORT'}, 'verbosity': 'executionStats'}",
    "{'explain': {'update': 'c', 'updates': [{'q': 'FILTER'}]}}",
    ("{'createIndexes': 'c', 'indexes': [{'key': 'SORT', 'name': 'i', 'unique': true, 'partialFilterExpression': "
     "'FILTER'}]}"),
    "{'dropIndexes': 'c', 'index': ['i']}",
    "{'listCollections': 1, 'filter': 'FILTER', 'cursor': {'batchSize': 0}}",
    "{'shardCollection': 't.c', 'key': {'a': 'hashed'}}",
    "{'split': 't.c', 'middle': {'a': 'ANY'}}",
    "{'moveChunk': 't.c', 'bounds': [{'a': 'ANY'}, {'a': 'ANY'}], 'to': 's1'}",
    "{'moveRange': 't.c', 'min': {'a': 'ANY'}, 'max': {'a': 'ANY'}, 'toShard': 's1'}",
    "{'updateZoneKeyRange': 't.c', 'min': {'a': 'ANY'}, 'max': {'a': 'ANY'}, 'zone': null}",
    "{'splitVector': 't.c', 'keyPattern': {'a': 1}, 'min': {'a': 'ANY'}, 'maxChunkSizeBytes': 1}",
    "{'analyzeShardKey': 't.c', 'key': 'SORT'}",
    "{'update': 'collections', 'updates': [{'q': 'FILTER', 'u': {'$set': {'noBalance': 'ANY'}}}], '$db': 'config'}",
    "{'hello': 1, 'client': {'application': {'name': 'ANY'}}}",
    "{'endSessions': [{'id': 'UUID'}]}"};

Value Draw(ValueView form, fuzz::RandomRequests& requests, int64_t cursor) {
  const std::string_view word = form.type() == Type::kString ? form.AsString() : "";
  if (word == "ANY") return requests.Any();
  if (word == "CURSOR") return Value::Int64(cursor);
  if (word == "UUID") return Value::Binary(requests.random().Bytes(16), 4);
  if (word == "DOCUMENT") return Value::Document(requests.Document());
  if (word == "FILTER") return Value::Document(requests.Filter());
  if (word == "UPDATE") return Value::Document(requests.Update());
  if (word == "PROJECTION") return Value::Document(requests.Projection());
  if (word == "SORT") return Value::Document(requests.SortOrder());
  if (word == "PIPELINE") return Value::Array(requests.Pipeline());
  if (!form.IsContainer()) return Value(form);
  Builder drawn;
  for (const Field& field : Fields(form.AsDocument())) {
    if (form.type() == Type::kDocument && requests.random().OneIn(10)) continue;
    drawn.Append(field.name, requests.random().OneIn(25) ? requests.Any() : Draw(field.value, requests, cursor));
  }
  return Value(form.type(), drawn.Finish());
}

std::string RandomMessage(uint64_t seed, int64_t cursor) {
  fuzz::RandomRequests requests(seed);
  Random& random = requests.random();
  const std::vector<std::string_view> names = CommandNames();
  const std::string form = random.OneIn(5)
                               ? Object(names[random.Below(names.size())], random.OneIn(2) ? "c" : "ANY").Finish()
                               : Bson(kForms[random.Below(std::size(kForms))]);
  std::string command = CommandSection(Draw(Value::Document(form), requests, cursor).view().AsDocument()).substr(1);
  if (random.OneIn(3)) command = requests.Damage(command);
  std::string message = random.OneIn(10) ? OpQuery("t.$cmd", command)
                        : random.OneIn(10)
                            ? OpMsg(SequenceSection("documents", requests.Damage(requests.Document())) + '\0' + command)
                            : OpMsg('\0' + command);
  while (random.OneIn(8))
    message[random.Below(std::min<size_t>(message.size(), 50))] = static_cast<char>(random.Next());
  if (random.OneIn(30)) message.resize(kHeaderBytes + random.Below(message.size()));
  return message.replace(0, 4, Int32Bytes(message.size()));
}

TEST(WireFuzzTest, YieldsOnlyValidDocuments) {
  fuzz::Fuzz(20'000, 3, [](uint64_t seed) {
    const std::string message = RandomMessage(seed, 1);
    const absl::StatusOr<Request> request = ParseRequest(message);
    if (!request.ok()) return false;
    EXPECT_TRUE(document::ValidateEnvelope(request->command).ok());
    for (const Sequence& sequence : request->sequences) {
      for (const std::string_view one : sequence.documents) EXPECT_TRUE(document::ValidateEnvelope(one).ok());
    }
    return request->problem.ok();
  });
}

TEST(WireFuzzTest, DecompressesToTheClaimedSizeOrRefuses) {
  fuzz::Fuzz(3000, 10, [](uint64_t seed) {
    Random random(seed);
    const std::string message = RandomMessage(seed, 1);
    std::string compressed = Compress(message, static_cast<Compressor>(1 + random.Below(3)));
    if (compressed == message) return false;
    EXPECT_EQ(Decompress(compressed).value_or(""), message);
    while (random.OneIn(2)) compressed[random.Below(compressed.size())] = static_cast<char>(random.Next());
    if (random.OneIn(10)) compressed.resize(kHeaderBytes + random.Below(compressed.size() - kHeaderBytes));
    if (!IsCompressed(compressed)) return false;
    const absl::StatusOr<std::string> damaged = Decompress(compressed);
    if (!damaged.ok()) return false;
    EXPECT_EQ(damaged->size(), DecompressedSize(compressed).value_or(0));
    return true;
  });
}

TEST_F(GatewayTest, AnswersEveryRandomCommandWithAValidDocument) {
  Start();
  int64_t cursor = 1;
  fuzz::Fuzz(4000, 10, [&](uint64_t seed) {
    const std::string message = RandomMessage(seed, cursor);
    const absl::StatusOr<Request> request = ParseRequest(message);
    client_->Send(message);
    if (request.ok() && !request->wants_answer) return false;
    const std::optional<std::string> answer = client_->Receive();
    EXPECT_EQ(answer.has_value(), request.ok());
    if (!answer) {
      client_.emplace(Address());
      return false;
    }
    EXPECT_TRUE(document::ValidateEnvelope(*answer).ok());
    // An internal error, or a shard that has crashed.
    EXPECT_THAT(NumberAt(*answer, "code"), ::testing::Not(::testing::AnyOf(1, 6))) << Json(request->command) << "\n"
                                                                                   << Json(*answer);
    if (NumberAt(*answer, "cursor.id") > 0) cursor = NumberAt(*answer, "cursor.id");
    return NumberAt(*answer, "ok") == 1;
  });
  std::cout << "the proxy has " << Status("mem.resident") << " MiB\n";
}

}  // namespace

}  // namespace terrane::mongo
