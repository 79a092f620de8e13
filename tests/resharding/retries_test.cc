// What a RetryId and a resume token of gRPC protect, also after a collection has lost its name.
#include <grpcpp/grpcpp.h>

#include <string>
#include <vector>

#include "net/rpc/channel.h"
#include "net/rpc/status.h"
#include "resharding/reshard_fixture.h"
#include "terrane/v1/documents.stubs.h"

namespace terrane::testing {
namespace {

class RetryIdTest : public ReshardTest {
 protected:
  static client::CallOptions Id(int64_t statement) {
    v1::RetryId retry;
    retry.set_session("retries of gRPC.");
    retry.set_statement(statement);
    return {.retry = retry};
  }
  static std::string Add(int amount) { return Bson(StrCat(R"({"$inc": {"n": )", amount, "}}")); }
  static v1::ApplyOperation AddWhere(const char* collection, std::string_view filter, int amount = 1) {
    v1::ApplyOperation operation;
    operation.set_collection(collection);
    operation.mutable_operation()->mutable_update()->set_filter(Bson(filter));
    operation.mutable_operation()->mutable_update()->set_update(Add(amount));
    return operation;
  }
  std::unique_ptr<v1::Documents::Stub> Stub() {
    return v1::Documents::NewStub(rpc::MakeChannel(cluster_->processes().ProxyEndpoints().front()));
  }
};

TEST_F(RetryIdTest, IsRefusedWithAnotherWrite) {
  Begin(2);
  Fill(20, {"--shard-key", kByGroup});
  const std::string named = Bson(R"({"_id": 1, "g": 1})");
  const std::string searched = Bson(R"({"g": 2})");
  const auto write = [&](int amount) {
    const std::string new_key = Bson(StrCat(R"({"$set": {"g": )", 50 + amount, "}}"));
    return std::vector{client().Update(kItems, named, Add(amount), {.call = Id(1)}).status(),
                       client().Update(kItems, searched, Add(amount), {.call = Id(2)}).status(),
                       client().FindAndModify(kItems, named, {.document = Add(amount)}, {.call = Id(3)}).status(),
                       client().UpdateMany(kItems, searched, Add(amount), {.retry = Id(4).retry}).status(),
                       client().Update(kItems, Bson(R"({"_id": 3, "g": 3})"), new_key, {.call = Id(5)}).status(),
                       client().Apply({AddWhere(kItems, R"({"g": 4})", amount)}, Id(6)).status()};
  };
  const auto insert = [&](int n) { return client().Insert(kItems, {Item(100, 1, n)}, Id(7)).value().errors; };
  const auto expect_only_the_first_writes = [&] {
    const std::vector<std::string> before = All();
    EXPECT_THAT(write(1), ::testing::Each(absl::OkStatus()));
    for (const absl::Status& other : write(2)) EXPECT_THAT(other.ToString(), ::testing::HasSubstr("another write"));
    EXPECT_EQ(insert(1).size(), 0U);
    EXPECT_EQ(insert(2).size(), 1U);
    EXPECT_EQ(All(), before);
  };
  EXPECT_THAT(write(1), ::testing::Each(absl::OkStatus()));
  EXPECT_EQ(insert(1).size(), 0U);
  expect_only_the_first_writes();

  // The same write in another format is no other write.
  v1::UpdateRequest request;
  request.set_collection(kItems);
  request.set_format(v1::EXTENDED_JSON);
  request.set_filter(R"({ "_id":1,"g":1 })");
  request.set_update(R"({"$inc":{"n":1}})");
  *request.mutable_retry() = Id(1).retry.value_or(v1::RetryId());
  grpc::ClientContext context;
  v1::UpdateResponse response;
  EXPECT_EQ(Stub()->Update(&context, request, &response).error_message(), "");

  Reshard({"--shard-key", R"({"_id": 1})"});
  expect_only_the_first_writes();
}

TEST_F(RetryIdTest, FindsItsWritesAfterAReshardingHasDroppedTheOldDocuments) {
  Begin(2);
  Fill(20);
  const auto write = [&] {
    EXPECT_EQ(client().Insert(kItems, {Item(100, 1)}, Id(1)).value().inserted, 1);
    EXPECT_EQ(client().Delete(kItems, Bson(R"({"_id": 100})"), false, Id(2)).value(), 1);
    EXPECT_EQ(client().Delete(kItems, Bson(R"({"n": 0})"), false, Id(3)).value(), 1);
    EXPECT_EQ(client().Apply({AddWhere(kItems, R"({"_id": 5})")}, Id(4)).value().modified(), 1);
    EXPECT_EQ(client().DeleteMany(kItems, Bson(R"({"g": {"$gte": 15}})"), {.retry = Id(5).retry}).value(), 5);
    EXPECT_EQ(client().Delete(kItems, Bson(R"({"g": {"$in": [8, 9]}})"), true, Id(6)).value(), 2);
  };
  write();
  const std::vector<std::string> before = All();
  Reshard({"--shard-key", kByGroup});
  Reshard({"--finish"});
  ExpectNothingLeft();
  write();
  EXPECT_EQ(All(), before);
}

TEST_F(RetryIdTest, ChangesNothingInTheSuccessorOfARenamedCollection) {
  Begin(2);
  Fill(20);
  Run({"collection", "create", "test.other", "--unsharded"});
  ASSERT_TRUE(client().Insert("test.other", {Item(1, 1)}).ok());
  const auto write = [&] {
    EXPECT_EQ(client().Insert(kItems, {Item(100, 1)}, Id(1)).value().ids, std::vector{Bson(R"({"_id": 100})")});
    EXPECT_EQ(client().Apply({AddWhere(kItems, R"({"_id": 5})")}, Id(2)).value().modified(), 1);
    // No operation names a key, so the outcome lies in the collection that keeps its name.
    const std::vector both = {AddWhere("test.other", R"({"g": 1})"), AddWhere(kItems, R"({"g": 6})")};
    EXPECT_EQ(client().Apply(both, Id(10)).value().modified(), 2);
    return client().UpdateMany(kItems, "", Add(1), {.retry = Id(20).retry}).status();
  };
  EXPECT_EQ(write(), absl::OkStatus());
  Run({"collection", "rename", kItems, "test.old"});
  EXPECT_EQ(rpc::ReasonOf(write()), v1::ErrorDetail::NO_SUCH_COLLECTION);
  EXPECT_EQ(rpc::ReasonOf(client().Delete(kItems, "", false, Id(30)).status()), v1::ErrorDetail::NO_SUCH_COLLECTION);
  Fill(20, {"--shard-key", kByGroup});
  const std::vector<std::string> before = All();
  EXPECT_THAT(write().ToString(), ::testing::HasSubstr("some or all of its matches"));
  EXPECT_EQ(All(), before);
  EXPECT_EQ(client().Count("test.other", Item(1, 1, 1)).value(), 1);
}

TEST_F(RetryIdTest, AResumedFindDoesNotSkipAgain) {
  Begin(1);
  Fill(100);
  const auto stub = Stub();
  for (const bool is_sorted : {false, true}) {
    v1::FindRequest request;
    request.set_collection(kItems);
    request.set_skip(30);
    request.set_limit(20);
    if (is_sorted) request.set_sort(Bson(R"({"_id": 1})"));
    for (const int first : {30, 50, 70}) {
      grpc::ClientContext context;
      const auto reader = is_sorted ? stub->FindSorted(&context, request) : stub->Find(&context, request);
      std::vector<std::string> documents;
      for (v1::FindResponse page; reader->Read(&page); request.set_resume_token(page.resume_token()))
        documents.insert(documents.end(), page.documents().begin(), page.documents().end());
      ASSERT_EQ(reader->Finish().error_message(), "");
      ASSERT_EQ(documents.size(), 20U);
      EXPECT_EQ(documents[0], Item(first, first));
    }
  }
}

}  // namespace
}  // namespace terrane::testing
