// What applications see when their requests meet the switch.
#include <google/protobuf/text_format.h>
#include <grpcpp/grpcpp.h>

#include <future>
#include <set>

#include "net/rpc/channel.h"
#include "resharding/reshard_fixture.h"
#include "terrane/v1/access.pb.h"
#include "terrane/v1/documents.stubs.h"

namespace terrane::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

client::CallOptions WithRetryId(int64_t statement) {
  v1::RetryId retry;
  retry.set_session("a reshard test 1");
  retry.set_statement(statement);
  return {.retry = retry};
}

TEST_F(ReshardTest, PutsTheSwitchOffWhileAProxyHasLostTheMetadataService) {
  StartWith({.proxies = 2, .network = true});
  Fill(200);
  BeginAndHold();
  const std::string lost = cluster_->processes().Process("p2")->process.endpoint;
  const auto count_there = [&] { return cluster_->Terrane({"count", kItems, "{}", "--proxy", lost}).out; };
  ASSERT_EQ(count_there(), "200\n");
  cluster_->network().Isolate("p2", {"m1"});
  Release();
  ASSERT_TRUE(Await([&] { return Record().attempt() > 1 || Record().stage() > v1::Resharding::SWITCHING; }));
  EXPECT_THAT(Record().reason(), HasSubstr("does not answer"));
  EXPECT_EQ(count_there(), "200\n");
  cluster_->network().Heal();
  ASSERT_TRUE(Reaches(v1::Resharding::KEEPING_OLD));
  EXPECT_EQ(count_there(), "200\n");
}

TEST_F(ReshardTest, RecognizesWritesThatAreRepeatedAfterTheSwitch) {
  Begin(2);
  Fill(200);
  const std::string more = Bson(R"({"$inc": {"n": 1}})");
  std::vector<v1::ApplyOperation> batch(1);
  batch[0].set_collection(kItems);
  batch[0].mutable_operation()->mutable_update()->set_filter(Bson(R"({"_id": 5, "g": 5})"));
  batch[0].mutable_operation()->mutable_update()->set_update(more);
  const auto early = [&] {
    EXPECT_EQ(client().Update(kItems, Bson(R"({"_id": 1})"), more, {.call = WithRetryId(1)}).value().modified, 1);
    EXPECT_EQ(client().Insert(kItems, {Item(1000, 1)}, WithRetryId(2)).value().inserted, 1);
  };
  const auto late = [&] {
    EXPECT_EQ(client().Update(kItems, Bson(R"({"_id": 2, "g": 2})"), more, {.call = WithRetryId(3)}).value().modified,
              1);
    EXPECT_EQ(client().Delete(kItems, Bson(R"({"_id": 3})"), false, WithRetryId(4)).value(), 1);
    EXPECT_EQ(client()
                  .UpdateMany(kItems, Bson(R"({"g": {"$gte": 90}})"), more, {.retry = WithRetryId(5).retry})
                  .value()
                  .modified,
              20);
    EXPECT_EQ(client().Apply(batch, WithRetryId(6)).value().modified(), 1);
  };
  early();
  BeginAndHold();
  late();
  // The records must follow these documents to their new chunks.
  for (int group = 10; group < 20; ++group) {
    const std::string move = Bson(StrCat(R"({"$set": {"g": )", group, "}}"));
    ASSERT_EQ(client().Update(kItems, Bson(R"({"_id": 1})"), move).value().modified, 1);
  }
  const std::vector<std::string> before = All();
  ReleaseAndAwaitSwitch();
  EXPECT_EQ(All(), before);
  early();
  late();
  EXPECT_EQ(All(), before);
}

TEST_F(ReshardTest, ChangesNoSecondDocumentWhenAChangeByTheOldKeyIsRepeated) {
  Begin(2);
  Run({"collection", "create", kItems, "--shard-key", R"({"g": 1})"});
  for (int32_t id = 0; id < 40; ++id) ASSERT_TRUE(client().Insert(kItems, {Item(id, 1, 100 - id)}).ok());
  const std::string group = Bson(R"({"g": 1})"), more = Bson(R"({"$inc": {"seen": 1}})");
  const auto change = [&] {
    EXPECT_EQ(client().Delete(kItems, group, false, WithRetryId(1)).value(), 1);
    EXPECT_EQ(client().Update(kItems, group, more, {.call = WithRetryId(2)}).value().modified, 1);
    EXPECT_EQ(client().FindAndModify(kItems, group, {.document = more}, {.call = WithRetryId(3)}).value().modified, 1);
  };
  BeginAndHold(R"({"n": 1})");
  change();
  const std::vector<std::string> before = All();
  ReleaseAndAwaitSwitch();
  change();
  EXPECT_EQ(All(), before);
}

TEST_F(ReshardTest, FindsTheOutcomeOfABatchThroughAProxyThatStartsAfterTheSwitch) {
  Begin(1);
  Fill(10);
  Run({"collection", "create", "test.other", "--unsharded"});
  ASSERT_TRUE(client().Insert("test.other", {Item(1, 1)}).ok());
  const auto more_where = [](const char* collection, std::string_view filter) {
    v1::ApplyOperation operation;
    operation.set_collection(collection);
    operation.mutable_operation()->mutable_update()->set_filter(Bson(filter));
    operation.mutable_operation()->mutable_update()->set_update(Bson(R"({"$inc": {"n": 1}})"));
    return operation;
  };
  const auto apply = [&] {
    EXPECT_EQ(client().Apply({more_where(kItems, R"({"_id": 2})")}, WithRetryId(1)).value().modified(), 1);
    // Only the new key lets the first operation choose the place of the outcome.
    const std::vector both = {more_where(kItems, R"({"g": 3})"), more_where("test.other", R"({"_id": 1})")};
    EXPECT_EQ(client().Apply(both, WithRetryId(10)).value().modified(), 2);
  };
  apply();
  const std::vector<std::string> before = All();
  Reshard({"--shard-key", kByGroup});
  Run({"cluster", "restart", "p1"});
  apply();
  EXPECT_EQ(All(), before);
}

TEST_F(ReshardTest, RunsABatchWhenTheOldDocumentsGoWhileItLooksForAnEarlierOutcome) {
  Begin(1);
  Fill(10);
  Reshard({"--shard-key", kByGroup});
  ASSERT_TRUE(Reaches(v1::Resharding::KEEPING_OLD));
  std::vector<v1::ApplyOperation> batch(1);
  batch[0].set_collection(kItems);
  batch[0].mutable_operation()->mutable_update()->set_filter(Item(5, 5));
  batch[0].mutable_operation()->mutable_update()->set_update(Bson(R"({"$inc": {"n": 1}})"));
  const auto patient = cluster_->NewClient({.deadline = std::chrono::seconds(60)});
  ASSERT_TRUE(cluster_->processes().Kill("s1-a").ok());
  auto applied = std::async(std::launch::async, [&] { return patient->Apply(batch, WithRetryId(1)); });
  EXPECT_TRUE(Await([&] { return Run({"operations", "list"}).find("Apply") != std::string::npos; }));
  Reshard({"--finish"});
  ASSERT_TRUE(Await([&] { return cluster_->processes().StartProcess("s1-a").ok(); }));
  ASSERT_EQ(applied.get().status(), absl::OkStatus());
  EXPECT_EQ(client().Count(kItems, Item(5, 5, 1)).value(), 1);
}

TEST_F(ReshardTest, SwitchesWhenADocumentWithLargeRetryRecordsChangesItsNewKey) {
  Begin(1);
  Fill(1, {"--unsharded"}, /*padding=*/1'000'000);
  BeginAndHold();
  const client::DocumentChange more{.document = Bson(R"({"$inc": {"n": 1}})")};
  for (int i = 0; i < 70; ++i) ASSERT_TRUE(client().FindAndModify(kItems, "", more).ok());
  ASSERT_TRUE(client().Update(kItems, "", Bson(R"({"$set": {"g": 7}})")).ok());
  ReleaseAndAwaitSwitch();
  EXPECT_EQ(client().Count(kItems, Bson(R"({"g": 7, "n": 70})")).value(), 1);
}

TEST_F(ReshardTest, LetsCursorsEndInTheOldOrderWhileTheOldDocumentsAreKept) {
  Begin(2);
  constexpr int kCount = 4000;  // more than all buffers between the shard and the client hold
  Fill(kCount, {"--unsharded"}, /*padding=*/10'000);
  std::vector<std::unique_ptr<client::Cursor>> cursors;
  cursors.push_back(client().Find(kItems, {}));
  cursors.push_back(client().Find(kItems, {.sort = Bson(R"({"_id": -1})")}));
  cursors.push_back(client().Aggregate(kItems, Bson(R"({"0": {"$set": {"seen": true}}})")));
  cursors.push_back(client().Find(kItems, {}));
  for (const auto& cursor : cursors) ASSERT_TRUE(cursor->Next().value());
  Reshard({"--shard-key", kByGroup});
  ASSERT_EQ(client().DeleteMany(kItems, "").value(), kCount);
  for (size_t i = 0; i < 3; ++i) {
    const std::vector<std::string> rest = ReadToEnd(cursors[i].get());
    EXPECT_EQ(std::set(rest.begin(), rest.end()).size(), kCount - 1) << i << ": " << rest.back().substr(0, 200);
  }
  EXPECT_EQ(client().Count(kItems).value(), 0);
  Reshard({"--finish"});
  ExpectNothingLeft();
  EXPECT_THAT(ReadToEnd(cursors[3].get()).back().substr(0, 200), HasSubstr("was resharded after this search began"));
}

// The client library would hide an error by sending the request again.
TEST_F(ReshardTest, AnswersEachKindOfHeldRequestFromTheNewChunks) {
  Begin(2);
  Fill(200, {"--chunks", "2"});
  BeginAndHold();
  HoldInSwitch();
  const auto stub = v1::Documents::NewStub(rpc::MakeChannel(cluster_->processes().ProxyEndpoints().front()));
  std::vector<std::future<std::string>> answers;
  const auto send = [&](auto method, auto request, auto response, const std::string& json) {
    ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(
        StrCat("collection: 'test.items' format: EXTENDED_JSON ", json), &request));
    answers.push_back(std::async(std::launch::async, [&stub, method, request, response]() mutable {
      grpc::ClientContext context;
      const grpc::Status status = ((*stub).*method)(&context, request, &response);
      return status.ok() ? response.ShortDebugString() : status.error_message();
    }));
  };
  using Stub = v1::Documents::Stub;
  send(&Stub::Insert, v1::InsertRequest(), v1::InsertResponse(),
       R"(without_ids: true documents: '{"g": 1000}' documents: '{"g": 1001}')");
  send(&Stub::Update, v1::UpdateRequest(), v1::UpdateResponse(),
       R"(filter: '{"g": 1}' update: '{"$inc": {"n": 1}}' multi: true)");
  send(&Stub::Delete, v1::DeleteRequest(), v1::DeleteResponse(), R"(filter: '{"_id": 2}')");
  send(&Stub::Count, v1::CountRequest(), v1::CountResponse(), R"(filter: '{"g": 3}')");
  send(&Stub::FindOne, v1::FindOneRequest(), v1::FindOneResponse(), R"(filter: '{"_id": 4}')");
  send(&Stub::Distinct, v1::DistinctRequest(), v1::DistinctResponse(), R"(field: 'g' filter: '{"g": 5}')");
  send(&Stub::FindAndModify, v1::FindAndModifyRequest(), v1::FindAndModifyResponse(),
       R"(filter: '{"g": 6}' sort: '{"_id": -1}' update: '{"$inc": {"n": 1}}')");
  send(&Stub::BulkWrite, v1::BulkWriteRequest(), v1::BulkWriteResponse(),
       R"(operations { remove { filter: '{"_id": 7}' } } operations { insert: '{"_id": 7, "g": 8}' })");
  // With a collation, the proxy sorts by itself.
  for (const char* filter : {R"({"g": 9})", R"({"g": 9, "$collation": {"locale": "en", "strength": 2}})"}) {
    answers.push_back(std::async(std::launch::async, [this, filter] {
      return ReadToEnd(client().Find(kItems, {.filter = Bson(filter), .sort = Bson(R"({"_id": -1})")}).get()).at(0);
    }));
  }
  ASSERT_TRUE(Await([&] {
    const v1::ListOperationsRequest request;
    v1::ListOperationsResponse running;
    return client().Administer(request, &running).ok() && running.operations_size() >= std::ssize(answers);
  }));
  ReleaseAndAwaitSwitch();
  std::vector<std::string> got;
  got.reserve(answers.size());
  for (auto& answer : answers) got.push_back(answer.get());
  EXPECT_THAT(got, ElementsAre("inserted: 2", "matched: 2 modified: 2", "deleted: 1", "count: 2",
                               HasSubstr("found: true"), HasSubstr("values"), HasSubstr("106"), HasSubstr("deleted: 1"),
                               HasSubstr("109"), HasSubstr("109")));
  EXPECT_EQ(client().Count(kItems).value(), 201);
  EXPECT_EQ(client().Count(kItems, Bson(R"({"g": 8})")).value(), 3);
}

TEST_F(ReshardTest, ShowsOnlyTheWritesOfApplicationsInAChangeStream) {
  Begin(2);
  Fill(100);
  v1::ReadChangesRequest stream = Open(kItems);
  BeginAndHold();
  ASSERT_EQ(client().Delete(kItems, Bson(R"({"_id": 1})")).value(), 1);
  ReleaseAndAwaitSwitch();
  ASSERT_EQ(client().Insert(kItems, {Item(1, 1)}).value().inserted, 1);
  Reshard({"--finish"});
  ExpectNothingLeft();
  EXPECT_THAT(Kinds(&stream), ElementsAre("delete test.items", "insert test.items"));
}

}  // namespace
}  // namespace terrane::testing
