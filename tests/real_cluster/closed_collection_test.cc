// `terrane collection close` and `open`.
#include <gmock/gmock.h>

#include <atomic>
#include <future>

#include "balanced_cluster.h"
#include "client/transaction.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "net/rpc/status.h"

namespace terrane::testing {
namespace {

class ClosedCollectionTest : public BalancedClusterTest {
 protected:
  static constexpr char kName[] = "test.closed";

  client::Client& client() { return cluster_->client(); }
  void Create(int replicas) {
    Begin(2, replicas);
    Run({"collection", "create", kName, "--chunks", "2"});
  }
  static std::string WithId(int32_t id) { return document::Builder().Append("_id", id).Finish(); }
  static std::string Increment() {
    return document::Builder().Append("$inc", document::Builder().Append("n", 1)).Finish();
  }
  static bool IsClosed(const absl::Status& status) { return rpc::ReasonOf(status) == v1::ErrorDetail::WRITES_CLOSED; }
  absl::Status Upsert(int32_t id, client::CallOptions call = {}) {
    return client().Update(kName, WithId(id), Increment(), {.upsert = true, .call = std::move(call)}).status();
  }
  void ExpectAllChunksClosed() {
    for (int32_t id = 0; id < 20; ++id) EXPECT_TRUE(IsClosed(Upsert(id))) << id;
  }
  uint64_t MoveFirstChunk(std::chrono::milliseconds reversible = {}) {
    v1::MoveChunkRequest request;
    request.set_collection(kName);
    request.set_target(Chunks(kName).at(0).shard() == "s1" ? "s2" : "s1");
    request.set_reversible_ms(reversible.count());
    return client().MoveChunk(request).value().migration().id();
  }
  static std::string FromJson(const std::string& json) {
    return document::DocumentFromJson(json, document::JsonMode::kQuery).value();
  }
  // Inserts, replaces, upserts and deletes documents that lack the field k. Leaves those with the ids 1 and 3.
  void WriteAsWriter(const std::string& name, uint64_t writer) {
    SCOPED_TRACE(name);
    client::CallOptions call{.writer = writer, .allow_missing_key = true};
    EXPECT_EQ(client().Insert(name, {WithId(1)}, call).value().errors.size(), 1);
    call.bypass_validator = true;
    ASSERT_EQ(client().Insert(name, {WithId(1), WithId(2)}, call).value().inserted, 2);
    EXPECT_TRUE(IsClosed(client().Delete(name, WithId(1)).status()));
    const auto filter = [](int id) { return FromJson(StrCat(R"({"_id": {"$eq": )", id, R"(}, "k": {"$eq": null}})")); };
    std::vector<v1::BulkOperation> operations(3);
    operations[0].mutable_remove()->set_filter(filter(2));
    for (const int id : {1, 3}) {
      auto& replace = *operations[id == 1 ? 1 : 2].mutable_replace();
      replace.set_filter(filter(id));
      replace.set_replacement(FromJson(StrCat(R"({"_id": )", id, R"(, "v": 1})")));
      replace.set_upsert(true);
    }
    EXPECT_EQ(client().BulkWrite(name, {operations[1]}, {.writer = writer}).value().errors, 1);
    const auto written = client().BulkWrite(name, operations, {.writer = writer, .bypass_validator = true}).value();
    for (const v1::BulkResult& result : written.results) EXPECT_EQ(result.code(), 0) << result.ShortDebugString();
    EXPECT_EQ(client().Count(name).value(), 2);
    for (const int id : {1, 3}) {
      EXPECT_EQ(document::ToCanonicalJson(client().FindOne(name, WithId(id)).value().value_or(WithId(0))),
                document::ToCanonicalJson(FromJson(StrCat(R"({"_id": )", id, R"(, "v": 1})"))));
    }
  }
  bool IsOn(const std::string& shard) {
    return Eventually([&] { return Chunks(kName).at(0).shard() == shard; });
  }
};

TEST_F(ClosedCollectionTest, RefusesEveryKindOfWriteButAnswersARepeatedOne) {
  Create(1);
  v1::RetryId retry;
  retry.set_session("closed by a test");
  ASSERT_EQ(Upsert(1, {.retry = retry}), absl::OkStatus());
  const auto transaction = client().BeginTransaction().value();
  ASSERT_TRUE(transaction->Update(kName, WithId(1), Increment()).ok());
  const auto before = client().FindOne(kName, WithId(1)).value();

  Run({"collection", "close", kName});
  EXPECT_THAT(Run({"collection", "list"}), ::testing::HasSubstr("is closed to writes"));
  EXPECT_TRUE(IsClosed(transaction->Commit()));
  EXPECT_EQ(Upsert(1, {.retry = retry}), absl::OkStatus());
  ExpectAllChunksClosed();
  EXPECT_TRUE(IsClosed(client().Delete(kName, WithId(1)).status()));
  EXPECT_TRUE(IsClosed(client().UpdateMany(kName, "", Increment()).status()));
  EXPECT_TRUE(IsClosed(client().FindAndModify(kName, WithId(1), {.document = Increment()}).status()));
  EXPECT_THAT(Refusal({"insert", kName, R"({"_id": 7})"}), ::testing::HasSubstr("closed to writes"));
  EXPECT_EQ(client().FindOne(kName, WithId(1)).value(), before);
  EXPECT_EQ(client().Count(kName, "").value(), 1);

  Run({"collection", "open", kName});
  EXPECT_EQ(Upsert(1), absl::OkStatus());
  ExpectNothingLost();
}

TEST_F(ClosedCollectionTest, LetsItsWriterCopyDocumentsThatBreakItsRules) {
  constexpr uint64_t kWriter = 7;
  Begin(2);
  v1::ConfigureCollectionRequest configure;
  v1::ConfigureCollectionResponse configured;
  configure.set_writer(kWriter);
  configure.mutable_options()->set_validator(R"({"n": {"$gt": 0}})");
  for (const auto& [name, key] : {std::pair("test.hashed", R"({"k": "hashed"})"), {"test.ranged", R"({"k": 1})"}}) {
    v1::CreateCollectionRequest create;
    create.set_name(name);
    create.set_shard_key(key);
    create.set_writer(kWriter);
    ASSERT_EQ(client().CreateCollection(create).status(), absl::OkStatus());
    configure.set_name(name);
    ASSERT_EQ(client().Administer(configure, &configured), absl::OkStatus());
    WriteAsWriter(name, kWriter);
    v1::BulkOperation keyless;
    keyless.mutable_replace()->set_filter(WithId(9));
    keyless.mutable_replace()->set_replacement(WithId(9));
    keyless.mutable_replace()->set_upsert(true);
    EXPECT_EQ(client().BulkWrite(name, {keyless}, {.writer = kWriter}).value().results.at(0).detail().reason(),
              v1::ErrorDetail::SHARD_KEY_MISSING);
  }
  configure.set_create(true);
  configure.set_name("test.unsharded");
  ASSERT_EQ(client().Administer(configure, &configured), absl::OkStatus());
  WriteAsWriter(configure.name(), kWriter);

  configure.set_name("test.capped");
  configure.mutable_options()->set_capped_bytes(100'000);
  configure.mutable_options()->set_capped_documents(2);
  ASSERT_EQ(client().Administer(configure, &configured), absl::OkStatus());
  WriteAsWriter(configure.name(), kWriter);
  ASSERT_EQ(client().Insert("test.capped", {WithId(4)}, {.writer = kWriter, .bypass_validator = true})->inserted, 1);
  EXPECT_EQ(client().Count("test.capped").value(), 2);
  EXPECT_EQ(client().Count("test.capped", WithId(1)).value(), 0);

  v1::BulkOperation all;
  all.mutable_remove()->set_multi(true);
  for (const char* name : {"test.hashed", "test.unsharded"})
    EXPECT_EQ(client().BulkWrite(name, {all}, {.writer = kWriter}).value().deleted, 2) << name;

  EXPECT_TRUE(IsClosed(client().DropCollection("test.capped")));
  EXPECT_EQ(client().DropCollection("test.capped", {.writer = kWriter}), absl::OkStatus());
  ExpectNothingLost();
}

TEST_F(ClosedCollectionTest, StaysClosedWhenAChunkMovesAndComesBack) {
  Create(1);
  const std::string home = Chunks(kName).at(0).shard(), other = home == "s1" ? "s2" : "s1";
  Run({"collection", "close", kName});
  const uint64_t move = MoveFirstChunk(std::chrono::hours(1));
  ASSERT_TRUE(IsOn(other));
  ExpectAllChunksClosed();
  Run({"collection", "open", kName});
  ASSERT_TRUE(Eventually([&] { return cluster_->Terrane({"move", "rollback", StrCat(move)}).exit == 0; }));
  ASSERT_TRUE(IsOn(home));
  for (int32_t id = 0; id < 20; ++id) EXPECT_EQ(Upsert(id), absl::OkStatus());

  ASSERT_TRUE(Eventually([&] { return client().Status()->active_migrations().empty(); }));
  Set("test.pause_at", "fencing");
  MoveFirstChunk();
  ASSERT_TRUE(
      Eventually([&] { return std::ranges::count(Moves(), v1::Migration::FENCING, &v1::Migration::stage) > 0; }));
  Run({"collection", "close", kName});
  Run({"settings", "reset", "test.pause_at"});
  ASSERT_TRUE(IsOn(other));
  ExpectAllChunksClosed();
  ExpectNothingLost();
}

TEST_F(ClosedCollectionTest, AppliesNoWriteAfterItHasClosedUnderMovesAndKills) {
  Create(3);
  std::atomic<bool> ended = false;
  std::atomic<int32_t> next_id = 0, acknowledged = 0;
  const auto write = [&] {
    while (!ended) {
      const absl::Status status = Upsert(next_id++, {.deadline = std::chrono::seconds(60)});
      EXPECT_TRUE(status.ok() || IsClosed(status)) << status;
      acknowledged += status.ok() ? 1 : 0;
    }
  };
  std::future<void> writers[] = {std::async(std::launch::async, write), std::async(std::launch::async, write)};
  for (int round = 0; round < 4 && !HasFailure(); ++round) {
    const int32_t open_at = acknowledged;
    EXPECT_TRUE(Await([&] { return acknowledged > open_at + 50; }));
    MoveFirstChunk();
    if (round % 2 == 1) {
      const std::string replica = round == 1 ? "s1-a" : "s1-b";
      EXPECT_TRUE(cluster_->processes().Kill(replica).ok());
      EXPECT_TRUE(Await([&] { return cluster_->processes().StartProcess(replica).ok(); }));
    }
    Run({"collection", "close", kName});
    const int64_t stored = client().Count(kName, "").value_or(-1);
    EXPECT_TRUE(Eventually([&] { return client().Status()->active_migrations().empty(); }));
    EXPECT_EQ(client().Count(kName, "").value_or(-2), stored);
    EXPECT_TRUE(Await([&] { return acknowledged == stored; })) << "a refused write was applied, or one is lost";
    Run({"collection", "open", kName});
  }
  ended = true;
}

}  // namespace
}  // namespace terrane::testing
