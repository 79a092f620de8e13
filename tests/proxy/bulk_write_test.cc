// BulkWrite at a proxy: what travels together, where it ends, and what a repeated call returns.
#include <gmock/gmock.h>

#include "proxy_fixture.h"

namespace terrane::proxy {
namespace {

using ::testing::HasSubstr;

class BulkWriteTest : public ProxyServerTest {
 protected:
  static v1::BulkOperation InsertOf(const std::string& id) {
    v1::BulkOperation operation;
    operation.set_insert(Builder().Append("_id", id).Append("n", 0).Finish());
    return operation;
  }
  static v1::BulkOperation UpdateOf(const std::string& filter, bool multi = false) {
    v1::BulkOperation operation;
    operation.mutable_update()->set_filter(filter);
    operation.mutable_update()->set_update(Inc());
    operation.mutable_update()->set_multi(multi);
    return operation;
  }
  static v1::BulkOperation RemoveOf(const std::string& filter) {
    v1::BulkOperation operation;
    operation.mutable_remove()->set_filter(filter);
    return operation;
  }
  static v1::BulkWriteRequest BulkOf(const std::vector<v1::BulkOperation>& operations, bool unordered = false) {
    v1::BulkWriteRequest request;
    request.set_collection("shop.orders");
    request.set_unordered(unordered);
    request.mutable_retry()->set_session("0123456789abcdef");
    for (const v1::BulkOperation& operation : operations) *request.add_operations() = operation;
    return request;
  }
  absl::StatusOr<v1::BulkWriteResponse> Run(const v1::BulkWriteRequest& request,
                                            std::chrono::milliseconds deadline = 5s) {
    v1::BulkWriteResponse response;
    TERRANE_RETURN_IF_ERROR(rpc::FromGrpc(stub_->BulkWrite(Context(deadline).get(), request, &response)));
    return response;
  }
  // "index:inserted,matched,modified,deleted", or "index:error CODE", of each result.
  static std::string Text(const absl::StatusOr<v1::BulkWriteResponse>& response) {
    if (!response.ok()) return response.status().ToString();
    std::string text;
    for (const v1::BulkResult& result : response->results()) {
      StrAppend(&text, text.empty() ? "" : " ", result.index(), ":");
      if (result.code() != 0) {
        StrAppend(&text, "error ", result.code());
      } else {
        StrAppend(&text, result.inserted_id().empty() ? 0 : 1, ",", result.matched(), ",", result.modified(), ",",
                  result.deleted());
      }
    }
    return text;
  }
  int BulkRequests() {
    std::lock_guard lock(world_.mutex);
    return std::exchange(a_.bulk_requests, 0) + std::exchange(b_.bulk_requests, 0);
  }
  size_t Documents() {
    std::lock_guard lock(world_.mutex);
    return world_.documents.size();
  }
};

TEST_F(BulkWriteTest, SendsNeighboursOfAChunkTogether) {
  std::vector<v1::BulkOperation> operations;
  for (int i = 0; i < 500; ++i) {
    operations.push_back(InsertOf(StrCat("a", i)));
    operations.push_back(InsertOf(StrCat("x", i)));
  }
  const auto unordered = Run(BulkOf(operations, /*unordered=*/true));
  ASSERT_TRUE(unordered.ok()) << unordered.status();
  EXPECT_EQ(unordered->results_size(), 1000);
  EXPECT_EQ(BulkRequests(), 2) << "one for each chunk";
  EXPECT_EQ(Documents(), 1000u);
  auto ordered = BulkOf({UpdateOf(Id("a1")), UpdateOf(Id("a2")), UpdateOf(Id("x1")), UpdateOf(Id("a1"))});
  ordered.mutable_retry()->set_statement(5000);
  EXPECT_EQ(Text(Run(ordered)), "0:0,1,1,0 1:0,1,1,0 2:0,1,1,0 3:0,1,1,0");
  EXPECT_EQ(BulkRequests(), 3) << "a1 and a2, x1, a1 again";
}

TEST_F(BulkWriteTest, EndsAtTheFirstErrorIfOrdered) {
  const struct {
    const char* name;
    v1::BulkOperation bad;
    const char* error;
  } cases[] = {{"taken _id", InsertOf("b"), "error 6"},
               {"unknown operator", UpdateOf(Builder().Append("_id", Builder().Append("$bad", 1)).Finish()), "error 3"},
               {"empty", v1::BulkOperation(), "error 3"}};
  int64_t statement = 0;
  for (const auto& c : cases) {
    const std::vector<v1::BulkOperation> operations = {InsertOf("b"), InsertOf("x"), c.bad, InsertOf("c"),
                                                       InsertOf("y")};
    auto request = BulkOf(operations);
    request.mutable_retry()->set_statement(statement += 10);
    EXPECT_EQ(Text(Run(request)), StrCat("0:1,0,0,0 1:1,0,0,0 2:", c.error)) << c.name;
    EXPECT_EQ(Documents(), 2u) << c.name;
    request.set_unordered(true);
    EXPECT_EQ(Text(Run(request)), StrCat("0:1,0,0,0 1:1,0,0,0 2:", c.error, " 3:1,0,0,0 4:1,0,0,0")) << c.name;
    EXPECT_EQ(Documents(), 4u) << c.name;
    std::lock_guard lock(world_.mutex);
    world_.documents.clear();
  }
}

TEST_F(BulkWriteTest, ReturnsTheFirstAnswersAgain) {
  ASSERT_TRUE(Insert({"a", "b", "x", "y"}).ok());
  for (const bool unordered : {false, true}) {
    auto request = BulkOf({UpdateOf(Id("a")), UpdateOf(Builder().Append("n", 0).Finish(), /*multi=*/true),
                           RemoveOf(Id("x")), UpdateOf(Id("b"))},
                          unordered);
    if (unordered) request = BulkOf({UpdateOf(Id("a")), UpdateOf(Id("b")), RemoveOf(Id("y"))}, unordered);
    request.mutable_retry()->set_statement(unordered ? 100 : 0);
    {
      std::lock_guard lock(world_.mutex);
      world_.effects = 0;
      a_.lose_answers = b_.lose_answers = 1;
    }
    const std::string first = Text(Run(request));
    EXPECT_EQ(first, unordered ? "0:0,1,1,0 1:0,1,1,0 2:0,0,0,1" : "0:0,1,1,0 1:0,3,3,0 2:0,0,0,1 3:0,1,1,0");
    EXPECT_EQ(Text(Run(request)), first);
    std::lock_guard lock(world_.mutex);
    EXPECT_EQ(world_.effects, unordered ? 3 : 6);
  }
}

TEST_F(BulkWriteTest, FollowsAChunkThatMoves) {
  {
    std::lock_guard lock(world_.mutex);
    v1::Route moved = left_;
    moved.set_copy_id(30);
    moved.set_token(2);
    moved.set_shard("b");
    a_.owned[0].moved_to = moved;
    b_.owned.push_back({moved});
    a_.bulk_operations = b_.bulk_operations = 2;  // the rest is sent again
  }
  std::vector<v1::BulkOperation> operations;
  std::string all;
  for (int i = 0; i < 5; ++i) {
    operations.push_back(InsertOf(StrCat("a", i)));
    StrAppend(&all, i > 0 ? " " : "", i, ":1,0,0,0");
  }
  EXPECT_EQ(Text(Run(BulkOf(operations))), all);
  EXPECT_EQ(BulkRequests(), 3);
}

// The caller sends the rest in another request.
TEST_F(BulkWriteTest, AnswersInTimeWithWhatIsDone) {
  ASSERT_TRUE(Insert({"a", "x"}).ok());
  a_.after_page = b_.after_page = [] { std::promise<void>().get_future().wait_for(10ms); };
  std::vector<v1::BulkOperation> operations(70, UpdateOf("", /*multi=*/true));
  for (const bool unordered : {false, true}) {
    auto request = BulkOf(operations, unordered);
    request.mutable_retry()->set_statement(unordered ? 1000 : 0);
    int done = 0;
    int requests = 0;
    while (true) {
      const auto response = Run(request, unordered ? 5s : 400ms);
      ASSERT_TRUE(response.ok()) << response.status();
      ++requests;
      done += response->results_size();
      if (response->next() == 0) break;
      ASSERT_EQ(response->results_size(), response->next());
      request.mutable_operations()->DeleteSubrange(0, response->next());
      request.mutable_retry()->set_statement(request.retry().statement() + response->next());
    }
    EXPECT_EQ(done, 70);
    EXPECT_GT(requests, 1);
  }
  std::lock_guard lock(world_.mutex);
  for (const auto& [key, document] : world_.documents) {
    EXPECT_EQ(document::FindDirect(document, "n")->AsInt32(), 140);
  }
}

// In the caller's next request they would get other RetryIds, and take effect twice.
TEST_F(BulkWriteTest, FinishesOperationsThatALostRequestMayHaveDone) {
  ASSERT_TRUE(Insert({"a"}).ok());
  {
    std::lock_guard lock(world_.mutex);
    a_.lose_answers = 1;
    a_.after_bulk = [this] {
      const bool is_first = std::exchange(a_.bulk_operations, 1) > 1;
      if (is_first) std::promise<void>().get_future().wait_for(1100ms);  // longer than a call works
    };
  }
  auto request = BulkOf({UpdateOf(Id("a")), UpdateOf(Id("a")), UpdateOf(Id("a"))});
  request.clear_retry();
  EXPECT_EQ(Text(Run(request, 30s)), "0:0,1,1,0 1:0,1,1,0 2:0,1,1,0");
}

// Each ends without a call to a shard. The stack must not grow with their number.
TEST_F(BulkWriteTest, TakesManyOperationsThatCannotMatch) {
  const std::string nothing = Builder().Append("_id", Builder().Append("$in", document::ArrayBuilder())).Finish();
  std::vector<v1::BulkOperation> operations(20'000, UpdateOf(nothing));
  for (const bool unordered : {false, true}) {
    const auto response = Run(BulkOf(operations, unordered), 30s);
    ASSERT_TRUE(response.ok()) << response.status();
  }
}

TEST_F(BulkWriteTest, FailsAsAWholeIfNothingCouldBeDone) {
  const std::vector<v1::BulkOperation> operations = {InsertOf("a"), InsertOf("b"), InsertOf("x")};
  {
    std::lock_guard lock(world_.mutex);
    a_.refuse = b_.refuse = {absl::UnimplementedError("")};
  }
  const absl::Status old = Run(BulkOf(operations, /*unordered=*/true)).status();
  EXPECT_TRUE(absl::IsUnimplemented(old)) << old;
  EXPECT_THAT(std::string(MessageOf(old)), HasSubstr("too old for bulk writes"));
  {
    std::lock_guard lock(world_.mutex);
    b_.silent = true;
  }
  const absl::Status late = Run(BulkOf(operations, /*unordered=*/true), 400ms).status();
  EXPECT_TRUE(absl::IsDeadlineExceeded(late)) << late;
  EXPECT_TRUE(absl::IsInvalidArgument(Run(BulkOf({})).status()));
}

}  // namespace
}  // namespace terrane::proxy
