// A cluster that was written by the first program with a format opens, and goes on.
#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>

#include <chrono>
#include <fstream>
#include <future>
#include <set>

#include "client/client.h"
#include "client/transaction.h"
#include "common/base/random.h"
#include "common/runtime/process.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"
#include "metadata/state/state_machine.h"
#include "net/rpc/channel.h"
#include "net/rpc/status.h"
#include "raft/replication/replicated_log.h"
#include "support/await.h"
#include "support/format_fixture.h"
#include "support/settings.h"
#include "terrane/v1/access.pb.h"
#include "terrane/v1/documents.stubs.h"
#include "tools/local_cluster/cluster_file.h"
#include "tools/local_cluster/free_ports.h"
#include "tools/local_cluster/local_cluster.h"

namespace terrane::testing {
namespace {

namespace fs = std::filesystem;
using terrane::v1::Migration;
using ::testing::HasSubstr;

// One of each type, as values and, where that is allowed, as ids. (Ids may not be arrays, regular expressions or
// undefined.)
constexpr const char* kTypes[] = {
    R"({"_id": "double", "v": {"$numberDouble": "1.5"}})",
    R"({"_id": "negative zero", "v": {"$numberDouble": "-0.0"}})",
    R"({"_id": "not a number", "v": {"$numberDouble": "NaN"}})",
    R"({"_id": "infinity", "v": {"$numberDouble": "-Infinity"}})",
    R"({"_id": "string", "v": "Gr\u00fc\u00dfe \u0000 \u20ac"})",
    R"({"_id": "document", "v": {"a": {"b": {"c": {"$numberInt": "1"}}}, "": {}}})",
    R"({"_id": "array", "v": [{"$numberInt": "1"}, [], {"x": null}, "four"]})",
    R"({"_id": "binary", "v": {"$binary": {"base64": "AAECAwQ=", "subType": "00"}}})",
    R"({"_id": "uuid", "v": {"$binary": {"base64": "c//SZESzTGmQ6OfR38A11A==", "subType": "04"}}})",
    R"({"_id": "own binary", "v": {"$binary": {"base64": "", "subType": "80"}}})",
    R"({"_id": "undefined", "v": {"$undefined": true}})",
    R"({"_id": "object id", "v": {"$oid": "5f0f1e2d3c4b5a6978879605"}})",
    R"({"_id": "true", "v": true, "w": false})",
    R"({"_id": "date", "v": {"$date": {"$numberLong": "1600000000123"}}, "w": {"$date": {"$numberLong": "-1"}}})",
    R"({"_id": "null", "v": null})",
    R"({"_id": "regular expression", "v": {"$regularExpression": {"pattern": "^a.*b$", "options": "im"}}})",
    R"({"_id": "db pointer", "v": {"$dbPointer": {"$ref": "a.b", "$id": {"$oid": "5f0f1e2d3c4b5a6978879605"}}}})",
    R"({"_id": "code", "v": {"$code": "function() { return 1; }"}})",
    R"({"_id": "code with scope", "v": {"$code": "f", "$scope": {"x": {"$numberInt": "1"}}}})",
    R"({"_id": "symbol", "v": {"$symbol": "s"}})",
    R"({"_id": "int32", "v": {"$numberInt": "-2147483648"}})",
    R"({"_id": "timestamp", "v": {"$timestamp": {"t": 1600000000, "i": 7}}})",
    R"({"_id": "int64", "v": {"$numberLong": "9223372036854775807"}})",
    R"({"_id": "decimal", "v": {"$numberDecimal": "1.50"}, "w": {"$numberDecimal": "-9.99E-6100"}})",
    R"({"_id": "least and greatest key", "v": {"$minKey": 1}, "w": {"$maxKey": 1}})",
    R"({"_id": {"$oid": "5f0f1e2d3c4b5a6978879605"}, "v": "an object id"})",
    R"({"_id": {"$numberInt": "7"}, "v": "an int32"})",
    R"({"_id": {"$numberLong": "-5000000000"}, "v": "an int64"})",
    R"({"_id": {"$numberDouble": "2.5"}, "v": "a double"})",
    R"({"_id": {"$numberDecimal": "3.25"}, "v": "a decimal"})",
    R"({"_id": {"$date": {"$numberLong": "1600000000000"}}, "v": "a date"})",
    R"({"_id": {"$binary": {"base64": "AQI=", "subType": "00"}}, "v": "binary"})",
    R"({"_id": {"$timestamp": {"t": 1, "i": 2}}, "v": "a timestamp"})",
    R"({"_id": {"a": {"$numberInt": "1"}, "b": "x"}, "v": "a document"})",
    R"({"_id": true, "v": "a boolean"})",
    R"({"_id": null, "v": "null"})",
};

constexpr char kReshardedCollection[] = "format.resharded";
// On s1 and on s2. A transaction inserts a document into each.
constexpr char kCommittedCollection[] = "format.committed";
constexpr char kPreparedCollection[] = "format.prepared";
constexpr char kIndexedCollection[] = "format.indexed";
constexpr char kOrderedCollection[] = "format.ordered";
constexpr char kArchivedCollection[] = "format.archived";
constexpr char kCoveringCollection[] = "covered.first";
constexpr uint64_t kCoveringWriter = 7;

class FormatTest : public ::testing::Test {
 protected:
  void TearDown() override {
    client_.reset();
    cluster_.reset();
    if (!directory_.empty() && !HasFailure()) fs::remove_all(directory_);
  }
  void Start(const fs::path& directory) {
    directory_ = directory;
    local_cluster::LocalClusterOptions options;
    options.directory = directory;
    options.shards = 2;
    options.tied = true;
    options.programs = fs::path(TERRANE_BINARY_DIR) / "bin";
    auto cluster = local_cluster::LocalCluster::Start(std::move(options));
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    client_ =
        client::Client::Connect({.proxies = cluster_->ProxyEndpoints(), .deadline = std::chrono::seconds(20)}).value();
  }
  void Stop() {
    client_.reset();
    const auto killed = cluster_->Stop();
    ASSERT_TRUE(killed.ok()) << killed.status();
    EXPECT_EQ(*killed, 0);
    cluster_.reset();
  }

  // "collection canonical-json" of every document.
  std::set<std::string> AllDocuments() {
    std::set<std::string> all;
    for (const char* collection : {kTypesCollection, kOrdersCollection}) {
      auto cursor = client_->Find(collection, {});
      while (true) {
        const auto document = cursor->Next();
        EXPECT_TRUE(document.ok()) << document.status();
        if (!document.ok() || !*document) break;
        EXPECT_TRUE(all.insert(StrCat(collection, " ", document::ToCanonicalJson(**document))).second);
      }
    }
    return all;
  }
  absl::StatusOr<Migration> Await(uint64_t id, const std::function<bool(const Migration&)>& condition) {
    absl::StatusOr<Migration> last = absl::NotFoundError("it was never shown");
    const bool there = testing::Await(
        [&] {
          const auto shown = client_->ShowMigration(id);
          if (shown.ok()) last = shown->migration();
          return last.ok() && condition(*last);
        },
        std::chrono::seconds(60));
    if (there || !last.ok()) return last;
    return absl::DeadlineExceededError(StrCat("it stands in ", Migration::Stage_Name(last->stage())));
  }
  bool ReshardingReaches(v1::Resharding::Stage stage) {
    v1::ShowReshardingRequest request;
    request.set_name(kReshardedCollection);
    v1::ReshardingStatus status;
    return testing::Await(
        [&] { return client_->Administer(request, &status).ok() && status.resharding().stage() == stage; },
        std::chrono::seconds(60));
  }
  void ExpectSound() {
    std::string findings;
    const auto checked = client_->Check({}, [&](const terrane::v1::CheckEvent& event) {
      if (event.kind() == terrane::v1::CheckEvent::FINDING) findings += event.text() + "\n";
    });
    ASSERT_TRUE(checked.ok()) << checked.status();
    EXPECT_EQ(*checked, 0) << findings;
  }

  void FinishPausedMove() {
    const Migration paused = client_->ListMigrations(/*active_only=*/true).value().migrations(0);
    ASSERT_TRUE(paused.paused());
    v1::PauseMigrationRequest resume;
    resume.set_id(paused.id());
    resume.set_resume(true);
    v1::PauseMigrationResponse resumed;
    ASSERT_TRUE(client_->Administer(resume, &resumed).ok());
    ASSERT_TRUE(Await(paused.id(), [](const Migration& record) { return record.stage() == Migration::DONE; }).ok());
  }

  void OpenAndContinue(const std::string& fixture);

  fs::path directory_;
  std::unique_ptr<local_cluster::LocalCluster> cluster_;
  std::unique_ptr<client::Client> client_;
};

std::set<std::string> LinesOf(const fs::path& path) {
  std::ifstream in(path);
  EXPECT_TRUE(in.good()) << path;
  std::set<std::string> lines;
  for (std::string line; std::getline(in, line);) lines.insert(line);
  return lines;
}

// The ports of back then may be somebody else's now.
void ChooseOtherPorts(const fs::path& directory) {
  auto file = local_cluster::ClusterFile::Load(directory);
  ASSERT_TRUE(file.ok()) << file.status();
  Random random(Random::SystemSeed());
  const auto ports = local_cluster::ChooseFreePorts(file->processes.size(), random);
  ASSERT_TRUE(ports.ok()) << ports.status();
  for (size_t i = 0; i < ports->size(); ++i) {
    EXPECT_THAT(file->processes[i].endpoint, HasSubstr("127.0.0.1:"));
    file->processes[i].endpoint = StrCat("127.0.0.1:", (*ports)[i]);
  }
  ASSERT_TRUE(file->Save(directory).ok());
}

void FormatTest::OpenAndContinue(const std::string& fixture) {
  const auto unpacked = UnpackFormatFixture(fixture);
  ASSERT_TRUE(unpacked.ok()) << unpacked.status();
  ASSERT_NO_FATAL_FAILURE(ChooseOtherPorts(*unpacked));
  ASSERT_NO_FATAL_FAILURE(Start(*unpacked));

  std::set<std::string> expected = LinesOf(fs::path(fixture) / "documents");
  EXPECT_GT(expected.size(), std::size(kTypes) + 200);
  EXPECT_EQ(AllDocuments(), expected);
  for (const char* json : kTypes) {
    const std::string document = document::DocumentFromJson(json).value();
    EXPECT_TRUE(expected.contains(StrCat(kTypesCollection, " ", document::ToCanonicalJson(document)))) << json;
  }

  // A move that has ended, one that was given up, and one that goes on.
  const auto migrations = client_->ListMigrations(/*active_only=*/false);
  ASSERT_TRUE(migrations.ok()) << migrations.status();
  std::map<Migration::Stage, uint64_t> stages;
  for (const Migration& migration : migrations->migrations()) {
    if (!migration.paused()) stages[migration.stage()] = migration.id();
  }
  EXPECT_TRUE(stages.contains(Migration::DONE));
  EXPECT_TRUE(stages.contains(Migration::ABORTED));
  ASSERT_TRUE(stages.contains(Migration::CATCHING_UP)) << migrations->ShortDebugString();
  const absl::Status released = test::SetSetting(cluster_->ProxyEndpoints().front(), "test.pause_at", "");
  ASSERT_TRUE(released.ok()) << released;
  const auto ended = Await(stages[Migration::CATCHING_UP], [](const Migration& record) {
    return record.stage() == Migration::DONE || record.stage() == Migration::ABORTED;
  });
  ASSERT_TRUE(ended.ok()) << ended.status();
  EXPECT_EQ(ended->stage(), Migration::DONE) << ended->reason();

  const std::string added = document::Builder().Append("_id", "new").Append("k", "k-100x").Append("n", 1).Finish();
  const auto inserted = client_->Insert(kOrdersCollection, {added});
  ASSERT_TRUE(inserted.ok()) << inserted.status();
  EXPECT_EQ(inserted->inserted, 1);
  expected.insert(StrCat(kOrdersCollection, " ", document::ToCanonicalJson(added)));
  EXPECT_EQ(AllDocuments(), expected);
  ASSERT_NO_FATAL_FAILURE(ExpectSound());

  ASSERT_NO_FATAL_FAILURE(Stop());
  ASSERT_NO_FATAL_FAILURE(Start(*unpacked));
  EXPECT_EQ(AllDocuments(), expected);
  ASSERT_NO_FATAL_FAILURE(ExpectSound());
}

TEST_F(FormatTest, AClusterOfFormat1OpensAndGoesOn) {
  OpenAndContinue(kFormatFixture);
}

TEST_F(FormatTest, OpensAClusterOfFormat2AndFinishesItsMove) {
  OpenAndContinue(kSecondFormatFixture);
}

TEST_F(FormatTest, OpensAClusterWithARecordForEachChunk) {
  OpenAndContinue(kChunkRecordsFixture);
}

TEST_F(FormatTest, OpensAClusterOfLevel9AndFinishesItsResharding) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kReshardingFixture));
  ASSERT_TRUE(ReshardingReaches(v1::Resharding::KEEPING_OLD));
  EXPECT_EQ(client_->Count(kReshardedCollection).value(), 199);
  EXPECT_EQ(client_->ListChunks(kReshardedCollection).value().chunks_size(), 8);
}

TEST_F(FormatTest, OpensAClusterOfLevel10AndKeepsItsCollectionClosed) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kWriteGateFixture));
  EXPECT_THAT(client_->DeleteMany(kTypesCollection, "").status().ToString(), HasSubstr("closed to writes"));
}

TEST_F(FormatTest, OpensAClusterOfLevel11AndAppliesItsPreparedTransaction) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kPreparedFixture));
  EXPECT_EQ(client_->Count(kCommittedCollection).value(), 1);
  EXPECT_TRUE(testing::Await([&] { return client_->Count(kPreparedCollection).value_or(0) == 1; }));
}

TEST_F(FormatTest, OpensAClusterOfLevel12WithItsIndexAndItsPausedMove) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kSortedIndexFixture));
  ASSERT_TRUE(ReshardingReaches(v1::Resharding::KEEPING_OLD));
  EXPECT_EQ(client_->Count(kReshardedCollection).value(), 199);
  const std::string filter = document::Builder().Append("n", 7).Finish();
  EXPECT_EQ(client_->Count(kIndexedCollection, filter).value(), 1);
  ASSERT_NO_FATAL_FAILURE(FinishPausedMove());
  EXPECT_EQ(client_->Count(kIndexedCollection, filter).value(), 1);
}

TEST_F(FormatTest, OpensAClusterOfLevel13AndKnowsTheArraysOfItsIndex) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kArrayFieldsFixture));
  // Only an array can match both conditions.
  const auto filter = document::DocumentFromJson(R"({"n": {"$gt": -2, "$lt": -2}})", document::JsonMode::kQuery);
  EXPECT_EQ(client_->Count(kIndexedCollection, filter.value()).value(), 1);
}

std::string KeyText(int n) {
  return StrCat("k-", 1000 + n);
}
std::string Order(std::string_view id, int n) {
  return document::Builder().Append("_id", id).Append("k", KeyText(n)).Append("n", n).Finish();
}

TEST_F(FormatTest, OpensAClusterOfLevel14WithItsOptions) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kOptionsFixture));
  EXPECT_EQ(client_->Insert("options.capped", {Order("B", 1), Order("x", -1), Order("d", 1)}).value().inserted, 1);
  EXPECT_EQ(client_->Count("options.view").value(), 3);
  EXPECT_EQ(client_->FindOne("options.view", "").value(), Order("b", 2));
  for (const char* hint : {"n_hashed", "$**_1"}) {
    client::FindOptions find{.filter = document::Builder().Append("n", 3).Finish()};
    find.hint = hint;
    EXPECT_EQ(client_->Find("options.capped", find)->Next().value(), Order("a", 3));
  }
}

TEST_F(FormatTest, OpensAClusterOfLevel15WithItsTextAndGeoIndexes) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kSearchesFixture));
  for (const char* filter : {R"({"$text": {"$search": "run"}})", R"({"xy": {"$near": [1, 2], "$maxDistance": 1}})",
                             R"({"at": {"$nearSphere": [9.5, 48], "$maxDistance": 0.001}})"}) {
    EXPECT_TRUE(
        client_->FindOne("searches.places", document::DocumentFromJson(filter, document::JsonMode::kQuery).value())
            .value()
            .has_value())
        << filter;
  }
}

TEST_F(FormatTest, OpensAClusterOfLevel17AndKeepsItsDatabaseClosed) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kDatabaseGateFixture));
  v1::CreateUnshardedRequest create;
  create.set_name("covered.second");
  EXPECT_EQ(rpc::ReasonOf(client_->CreateUnsharded(create).status()), v1::ErrorDetail::WRITES_CLOSED);
  EXPECT_EQ(client_->Insert(kCoveringCollection, {Order("a", 1)}, {.writer = kCoveringWriter}).value().inserted, 1);
  EXPECT_EQ(rpc::ReasonOf(client_->DeleteMany(kCoveringCollection, "").status()), v1::ErrorDetail::WRITES_CLOSED);
}

TEST_F(FormatTest, OpensAClusterOfLevel18WithItsRole) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kRolesFixture));
  v1::ListRolesResponse list;
  ASSERT_TRUE(client_->Administer(v1::ListRolesRequest(), &list).ok());
  EXPECT_EQ(list.ShortDebugString(),
            R"(roles { name: "clerk" privileges { actions: "find" } roles { kind: NAMED name: "clusterMonitor" } })");
}

TEST_F(FormatTest, OpensAClusterOfLevel19AndMovesItsPatches) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kPatchesFixture));
  EXPECT_EQ(client_->Count(kOrderedCollection).value(), 40);
  ASSERT_TRUE(ReshardingReaches(v1::Resharding::KEEPING_OLD));
  ASSERT_NO_FATAL_FAILURE(FinishPausedMove());
  EXPECT_EQ(client_->Count(kIndexedCollection, document::Builder().Append("changes", 5).Finish()).value(), 1);
}

TEST_F(FormatTest, OpensAClusterOfLevel20WithItsSettingsAndLimits) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kVersion02Fixture));
  const v1::ListSettingsResponse list = client_->ListSettings().value();
  EXPECT_EQ(list.settings().at("compatibility"), "mongodb");
  EXPECT_EQ(list.settings().at("security.certificates"), "bound");
  EXPECT_EQ(client_->ListIndexes(kIndexedCollection).value().indexes(0).index().max_entries_bytes(), 64U << 20);
}

TEST_F(FormatTest, OpensAClusterOfLevel21AndWritesToItsRenamedCollection) {
  ASSERT_NO_FATAL_FAILURE(OpenAndContinue(kVersion03Fixture));
  EXPECT_EQ(client_->Insert(kArchivedCollection, {Order("b", 2)}).value().inserted, 1);
  EXPECT_EQ(client_->Count(kArchivedCollection).value(), 2);
}

TEST_F(FormatTest, AClusterFileOfANewerFormatIsRefusedByName) {
  const auto unpacked = UnpackFormatFixture();
  ASSERT_TRUE(unpacked.ok()) << unpacked.status();
  std::string text = ReadWholeFile(*unpacked / "cluster").value();
  ASSERT_TRUE(text.starts_with("format=1 "));
  text[7] = '9';
  std::ofstream(*unpacked / "cluster", std::ios::trunc) << text;
  const auto refused = local_cluster::LocalCluster::Open(*unpacked);
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kFailedPrecondition) << refused.status();
  EXPECT_THAT(refused.status().ToString(), HasSubstr((*unpacked / "cluster").native() + " has format 9"));
  fs::remove_all(*unpacked);
}

// How the fixture was made. For the next format: TERRANE_STORAGE_FORMAT=N TERRANE_FIXTURE=DIR cluster_test --gtest_also_run_disabled_tests
// --gtest_filter='MakeFormatTest.*', with another directory; what is there stays as it is.
class MakeFormatTest : public FormatTest {
 protected:
  v1::RetryId Retry(int statement) {
    v1::RetryId retry;
    retry.set_session(kFixtureSession);
    retry.set_statement(statement);
    return retry;
  }
  void WriteWithRetryIds() {
    const auto stub = v1::Documents::NewStub(rpc::MakeChannel(cluster_->ProxyEndpoints().front()));
    v1::InsertRequest insert;
    insert.set_collection(kOrdersCollection);
    for (int i = 0; i < kFixtureInserts; ++i) insert.add_documents(Order(StrCat("retry-", i), i % 2 == 0 ? 5 : 195));
    *insert.mutable_retry() = Retry(0);
    v1::InsertResponse inserted;
    grpc::ClientContext insert_context;
    ASSERT_TRUE(stub->Insert(&insert_context, insert, &inserted).ok());
    ASSERT_EQ(inserted.inserted(), kFixtureInserts);
    v1::UpdateRequest update;
    update.set_collection(kOrdersCollection);
    update.set_filter(document::Builder().Append("_id", "retry-0").Append("k", KeyText(5)).Finish());
    update.set_update(document::DocumentFromJson(R"({"$inc": {"n": 1}})", document::JsonMode::kQuery).value());
    *update.mutable_retry() = Retry(kFixtureUpdate);
    v1::UpdateResponse updated;
    grpc::ClientContext update_context;
    ASSERT_TRUE(stub->Update(&update_context, update, &updated).ok());
    ASSERT_EQ(updated.modified(), 1);
    v1::DeleteRequest remove;
    remove.set_collection(kOrdersCollection);
    remove.set_filter(document::Builder().Append("_id", "retry-9").Append("k", KeyText(195)).Finish());
    *remove.mutable_retry() = Retry(kFixtureDelete);
    v1::DeleteResponse removed;
    grpc::ClientContext remove_context;
    ASSERT_TRUE(stub->Delete(&remove_context, remove, &removed).ok());
    ASSERT_EQ(removed.deleted(), 1);
  }

  static std::string Key(int n) {
    std::string key;
    document::AppendKey(document::Value::String(KeyText(n)), &key);
    return key;
  }
  uint64_t Move(int n, Migration::Stage until) {
    v1::MoveChunkRequest request;
    request.set_collection(kOrdersCollection);
    request.set_key(Key(n));
    const auto chunks = client_->ListChunks(kOrdersCollection);
    EXPECT_TRUE(chunks.ok());
    for (const auto& info : chunks->chunks()) {
      if (info.chunk().range().min() <= Key(n)) {
        request.set_target(info.chunk().shard() == "s1" ? "s2" : "s1");
      }
    }
    const auto moved = client_->MoveChunk(request);
    EXPECT_TRUE(moved.ok()) << moved.status();
    const auto there = Await(moved->migration().id(), [&](const Migration& record) { return record.stage() == until; });
    EXPECT_TRUE(there.ok()) << there.status();
    return moved->migration().id();
  }
  // What a metadata node does when its log has grown: a snapshot, with the log from there on beside it.
  void SnapshotMetadata() {
    const auto file = local_cluster::ClusterFile::Load(directory_);
    ASSERT_TRUE(file.ok());
    auto machine = metadata::MetadataStateMachine::Open(directory_ / "m1" / "data" / "state");
    ASSERT_TRUE(machine.ok()) << machine.status();
    replication::ReplicatedLog::Options options;
    options.directory = directory_ / "m1" / "data";
    options.identity = {.cluster = file->cluster, .group = "meta", .replica = ReplicaId(1)};
    options.members = {{ReplicaId(1), file->Find("m1")->endpoint}};
    auto log = replication::ReplicatedLog::Open(options, machine->get());
    ASSERT_TRUE(log.ok()) << log.status();
    ASSERT_TRUE(testing::Await([&] { return (*log)->Leader().ready_to_serve; }));
    std::promise<absl::Status> cut;
    (*log)->CutLog([&](absl::Status status) { cut.set_value(std::move(status)); });
    ASSERT_TRUE(cut.get_future().get().ok());
    ASSERT_TRUE(fs::exists(directory_ / "m1" / "data" / "state" / "metadata.snapshot"));
  }
  void BeginResharding(const std::vector<std::string>& orders) {
    v1::CreateUnshardedRequest create;
    create.set_name("format.renamed");
    ASSERT_TRUE(client_->CreateUnsharded(create).ok());
    ASSERT_TRUE(client_->Insert(create.name(), orders).ok());
    v1::RenameCollectionRequest rename;
    rename.set_name(create.name());
    rename.set_to(kReshardedCollection);
    ASSERT_TRUE(client_->RenameCollection(rename).ok());
    v1::ReshardRequest reshard;
    reshard.set_name(kReshardedCollection);
    reshard.set_shard_key(R"({"k": "hashed"})");
    v1::ReshardingStatus status;
    ASSERT_TRUE(client_->Administer(reshard, &status).ok());
    ASSERT_TRUE(ReshardingReaches(v1::Resharding::CATCHING_UP));
    ASSERT_EQ(client_->Delete(kReshardedCollection, document::Builder().Append("n", 7).Finish()).value(), 1);
  }
  // The second rename drops the collection of the first one.
  void RenameTwice() {
    v1::CreateUnshardedRequest create;
    create.set_name("format.log");
    v1::RenameCollectionRequest rename;
    rename.set_name(create.name());
    rename.set_to(kArchivedCollection);
    rename.set_replace(true);
    for (int n = 0; n < 2; ++n) {
      ASSERT_TRUE(client_->CreateUnsharded(create).ok());
      ASSERT_TRUE(client_->Insert(create.name(), {Order("a", n)}).ok());
      ASSERT_TRUE(client_->RenameCollection(rename).ok());
    }
  }
  void CreateOn(const char* collection, const std::string& shard) {
    v1::CreateUnshardedRequest create;
    create.set_name(collection);
    ASSERT_TRUE(client_->CreateUnsharded(create).ok());
    if (client_->ListChunks(collection).value().chunks(0).chunk().shard() == shard) return;
    v1::MoveChunkRequest move;
    move.set_collection(collection);
    move.set_target(shard);
    const uint64_t id = client_->MoveChunk(move).value().migration().id();
    ASSERT_TRUE(Await(id, [](const Migration& record) { return record.stage() == Migration::DONE; }).ok());
  }
  void IndexAndPauseAMove() {
    std::vector<std::string> documents(600);
    for (int n = 0; n < 600; ++n) documents[n] = Order(StrCat(n), n);
    documents[0] = document::DocumentFromJson(R"({"_id": "0", "n": [-1, -3]})", document::JsonMode::kQuery).value();
    ASSERT_TRUE(client_->Insert(kIndexedCollection, documents).ok());
    ASSERT_EQ(client_->Count(kIndexedCollection).value(), 600);
    v1::CreateIndexRequest index;
    index.set_collection(kIndexedCollection);
    index.mutable_index()->set_key(R"({"n": 1, "k": 1})");
    ASSERT_TRUE(client_->CreateIndex(index).ok());
    ASSERT_TRUE(testing::Await([&] {
      return client_->ListIndexes(kIndexedCollection).value().indexes(0).index().state() == v1::Index::READY;
    }));
    v1::MoveChunkRequest move;
    move.set_collection(kIndexedCollection);
    move.set_target("s2");
    v1::PauseMigrationRequest pause;
    pause.set_id(client_->MoveChunk(move).value().migration().id());
    ASSERT_TRUE(
        Await(pause.id(), [](const Migration& record) { return record.stage() == Migration::CATCHING_UP; }).ok());
    v1::PauseMigrationResponse paused;
    ASSERT_TRUE(client_->Administer(pause, &paused).ok());
  }
  void CreateWithSearches() {
    v1::CreateCollectionRequest places;
    places.set_name("searches.places");
    ASSERT_TRUE(client_->CreateCollection(places).ok());
    const auto place = document::DocumentFromJson(
        R"({"_id": 1, "t": "Running", "xy": [1, 2], "at": {"type": "LineString", "coordinates": [[9, 48], [10, 48]]}})");
    ASSERT_EQ(client_->Insert(places.name(), {place.value()}).value().inserted, 1);
    for (const char* key : {R"({"t": "text"})", R"({"xy": "2d"})", R"({"at": "2dsphere"})"}) {
      v1::CreateIndexRequest index;
      index.set_collection(places.name());
      index.mutable_index()->set_key(key);
      ASSERT_TRUE(
          testing::Await([&] { return client_->CreateIndex(index).value().index().state() == v1::Index::READY; }));
    }
  }

  void CreateWithOptions() {
    v1::ConfigureCollectionRequest capped, view;
    v1::ConfigureCollectionResponse created;
    capped.set_name("options.capped");
    capped.set_create(true);
    capped.mutable_options()->set_capped_bytes(100'000);
    capped.mutable_options()->set_capped_documents(3);
    capped.mutable_options()->set_collation(R"({"locale": "en", "strength": 2})");
    capped.mutable_options()->set_validator(R"({"n": {"$gt": 0}})");
    ASSERT_TRUE(client_->Administer(capped, &created).ok());
    ASSERT_EQ(client_->Insert(capped.name(), {Order("c", 1), Order("b", 2), Order("a", 3)}).value().inserted, 3);
    for (const char* key : {R"({"n": "hashed"})", R"({"$**": 1})"}) {
      v1::CreateIndexRequest index;
      index.set_collection(capped.name());
      index.mutable_index()->set_key(key);
      ASSERT_TRUE(client_->CreateIndex(index).ok());
    }
    ASSERT_TRUE(testing::Await(
        [&] { return client_->ListIndexes(capped.name()).value().indexes(2).index().state() == v1::Index::READY; }));
    view.set_name("options.view");
    view.set_create(true);
    view.mutable_options()->set_view_on("capped");
    ASSERT_TRUE(client_->Administer(view, &created).ok());
  }
  // Stops the metadata service, so that s2 cannot ask for the outcome, and then s2.
  void PatchAndInsertInOrder() {
    for (int i = 0; i < 5; ++i) {
      document::Builder update;
      update.Append("$inc", document::Builder().Append("changes", 1));
      update.Append("$set", document::Builder().Append("pad", std::string(8000, '.')));
      ASSERT_TRUE(
          client_->Update(kIndexedCollection, document::Builder().Append("_id", "1").Finish(), update.Finish()).ok());
    }
    v1::CreateCollectionRequest hashed;
    hashed.set_name(kOrderedCollection);
    hashed.set_chunks(2);
    ASSERT_TRUE(client_->CreateCollection(hashed).ok());
    std::vector<v1::BulkOperation> inserts(40);
    for (int n = 0; n < 40; ++n) inserts[n].set_insert(Order(StrCat(n), n));
    ASSERT_TRUE(client_->BulkWrite(kOrderedCollection, inserts).ok());
  }
  void LeaveATransactionPrepared() {
    const std::string document = document::Builder().Append("_id", 1).Finish();
    std::atomic<bool> over = false;
    const auto transaction = client_->BeginTransaction({.cancelled = [&over] { return over.load(); }}).value();
    for (const char* collection : {kCommittedCollection, kPreparedCollection})
      ASSERT_TRUE(transaction->Insert(collection, {document}).ok());
    ASSERT_TRUE(cluster_->StopProcess("m1").ok());
    ASSERT_TRUE(cluster_->Pause("s1-a").ok());
    const auto commit = std::async(std::launch::async, [&] { return transaction->Commit(); });
    EXPECT_TRUE(testing::Await([&] {
      const auto removed = client_->Delete(kPreparedCollection, document, false, {.deadline = std::chrono::seconds(1)});
      return rpc::ReasonOf(removed.status()) == v1::ErrorDetail::DOCUMENT_LOCKED;
    }));
    EXPECT_TRUE(cluster_->StopProcess("s2-a").ok());
    EXPECT_TRUE(cluster_->Resume("s1-a").ok());
    EXPECT_TRUE(testing::Await([&] { return client_->Count(kCommittedCollection).value_or(0) == 1; }));
    over = true;
  }
  void PauseAt(const std::string& stage) {
    const absl::Status set = test::SetSetting(cluster_->ProxyEndpoints().front(), "test.pause_at", stage);
    ASSERT_TRUE(set.ok()) << set;
  }
};

TEST_F(MakeFormatTest, DISABLED_Make) {
  const char* target = getenv("TERRANE_FIXTURE");
  ASSERT_NE(target, nullptr) << "TERRANE_FIXTURE names the directory to make";
  ASSERT_FALSE(fs::exists(target)) << "a fixture is never written again";
  fs::create_directories(target);
  ASSERT_NO_FATAL_FAILURE(Start(fs::path(::testing::TempDir()) / StrCat("terrane-make-format-", getpid())));

  v1::CreateCollectionRequest types;
  types.set_name(kTypesCollection);
  types.set_chunks(2);
  ASSERT_TRUE(client_->CreateCollection(types).ok());
  std::vector<std::string> documents;
  for (const char* json : kTypes) documents.push_back(document::DocumentFromJson(json).value());
  const auto inserted = client_->Insert(kTypesCollection, documents);
  ASSERT_TRUE(inserted.ok()) << inserted.status();
  for (const auto& error : inserted->errors) ADD_FAILURE() << kTypes[error.index()] << ": " << error.message();
  v1::SetWriteGateRequest close;
  close.set_name(kTypesCollection);
  close.mutable_gate()->set_closed(true);
  v1::SetWriteGateResponse closed;
  ASSERT_TRUE(client_->Administer(close, &closed).ok());

  v1::CreateCollectionRequest orders;
  orders.set_name(kOrdersCollection);
  orders.set_shard_key(document::Builder().Append("k", 1).Finish());
  ASSERT_TRUE(client_->CreateCollection(orders).ok());
  documents.clear();
  for (int n = 0; n < 200; ++n) documents.push_back(Order(StrCat("order-", n), n));
  ASSERT_TRUE(client_->Insert(kOrdersCollection, documents).ok());
  ASSERT_NO_FATAL_FAILURE(WriteWithRetryIds());
  v1::SplitChunkRequest split;
  split.set_collection(kOrdersCollection);
  split.set_at(Key(100));
  ASSERT_TRUE(client_->SplitChunk(split).ok());

  ASSERT_NO_FATAL_FAILURE(CreateOn(kCommittedCollection, "s1"));
  ASSERT_NO_FATAL_FAILURE(CreateOn(kPreparedCollection, "s2"));
  ASSERT_NO_FATAL_FAILURE(CreateOn(kIndexedCollection, "s1"));
  ASSERT_NO_FATAL_FAILURE(RenameTwice());
  Move(5, Migration::DONE);
  ASSERT_NO_FATAL_FAILURE(PauseAt("copying"));
  const uint64_t aborted = Move(195, Migration::COPYING);
  ASSERT_TRUE(client_->AbortMigration(aborted).ok());
  ASSERT_TRUE(Await(aborted, [](const Migration& record) { return record.stage() == Migration::ABORTED; }).ok());
  // So that tables, and not the write-ahead log alone, hold something.
  ASSERT_NO_FATAL_FAILURE(Stop());
  ASSERT_NO_FATAL_FAILURE(SnapshotMetadata());
  ASSERT_NO_FATAL_FAILURE(Start(directory_));
  ASSERT_NO_FATAL_FAILURE(PauseAt("catching_up"));
  Move(195, Migration::CATCHING_UP);
  ASSERT_NO_FATAL_FAILURE(CreateWithOptions());
  ASSERT_NO_FATAL_FAILURE(CreateWithSearches());
  v1::CreateUnshardedRequest covering;
  covering.set_name(kCoveringCollection);
  covering.set_writer(kCoveringWriter);
  ASSERT_TRUE(client_->CreateUnsharded(covering).ok());
  v1::ChangeRoleRequest role;
  v1::UserChangeResponse made;
  role.mutable_change()->set_kind(v1::RoleChange::CREATE);
  role.mutable_change()->set_name("clerk");
  role.mutable_change()->add_grant_privileges()->add_actions("find");
  role.mutable_change()->add_grant_roles()->set_kind(v1::UserRole::NAMED);
  role.mutable_change()->mutable_grant_roles(0)->set_name("clusterMonitor");
  ASSERT_TRUE(client_->Administer(role, &made).ok());
  ASSERT_NO_FATAL_FAILURE(IndexAndPauseAMove());
  ASSERT_NO_FATAL_FAILURE(PatchAndInsertInOrder());
  ASSERT_NO_FATAL_FAILURE(BeginResharding(documents));
  for (int n = 150; n < 160; ++n) {
    const std::string filter = document::Builder().Append("_id", StrCat("order-", n)).Append("k", KeyText(n)).Finish();
    const auto update = document::DocumentFromJson(R"({"$set": {"late": true}})", document::JsonMode::kQuery);
    ASSERT_TRUE(client_->Update(kOrdersCollection, filter, *update).ok());
  }

  std::ofstream list(fs::path(target) / "documents");
  for (const std::string& line : AllDocuments()) list << line << "\n";
  list.close();
  ASSERT_TRUE(list.good());
  ASSERT_NO_FATAL_FAILURE(LeaveATransactionPrepared());
  ASSERT_NO_FATAL_FAILURE(Stop());
  for (const auto& process : fs::directory_iterator(directory_)) {
    for (const char* name : {"log", "stdout"}) {
      if (fs::is_regular_file(process.path() / name)) fs::remove(process.path() / name);
    }
  }
  const std::string pack = StrCat("cd ", directory_.native(), " && sed -i '/^programs /d' cluster && tar -cSzf ",
                                  target, "/cluster.tar.gz --sort=name --owner=0 --group=0 --numeric-owner .");
  ASSERT_EQ(system(pack.c_str()), 0) << pack;
}

}  // namespace
}  // namespace terrane::testing
