// FindAndModify at a proxy.
#include <gmock/gmock.h>

#include "proxy_fixture.h"

namespace terrane::proxy {
namespace {

using ::testing::HasSubstr;

class FindAndModifyTest : public ProxyServerTest {
 protected:
  void SetUp() override { ASSERT_TRUE(Insert({"a", "b", "x"}).ok()); }

  static v1::FindAndModifyRequest RequestOf(const std::string& filter) {
    v1::FindAndModifyRequest request;
    request.set_collection("shop.orders");
    request.set_filter(filter);
    request.set_update(Inc());
    request.set_return_new(true);
    request.mutable_retry()->set_session("0123456789abcdef");
    return request;
  }
  absl::StatusOr<v1::FindAndModifyResponse> Run(const v1::FindAndModifyRequest& request) {
    v1::FindAndModifyResponse response;
    TERRANE_RETURN_IF_ERROR(rpc::FromGrpc(stub_->FindAndModify(Context().get(), request, &response)));
    return response;
  }
  static int NumberOf(const v1::FindAndModifyResponse& response) {
    return document::FindDirect(response.document(), "n")->AsInt32();
  }
  static std::string Number(int n) { return Builder().Append("n", n).Finish(); }
  static std::string ById(int direction) { return Builder().Append("_id", direction).Finish(); }
  static std::string IdOf(const absl::StatusOr<v1::FindAndModifyResponse>& response) {
    if (!response.ok()) return response.status().ToString();
    if (!response->found()) return "";
    return std::string(document::FindDirect(response->document(), "_id")->AsString());
  }
};

TEST_F(FindAndModifyTest, RepeatsTheFirstAnswerWhenItWasLost) {
  const struct {
    const char* name;
    std::string filter;
    std::string sort;
  } cases[] = {
      {"by its key", Id("x"), ""},
      {"searched in all chunks", Number(0), ""},
      {"the first in an order", Number(0), ById(-1)},
  };
  int64_t statement = 0;
  for (const auto& c : cases) {
    auto request = RequestOf(c.filter);
    request.set_sort(c.sort);
    request.mutable_retry()->set_statement(++statement);
    {
      std::lock_guard lock(world_.mutex);
      world_.effects = 0;
      a_.lose_answers = b_.lose_answers = 1;
    }
    for (int attempt = 0; attempt < 2; ++attempt) {
      const auto answer = Run(request);
      ASSERT_TRUE(answer.ok()) << c.name << answer.status();
      EXPECT_TRUE(answer->found()) << c.name;
      EXPECT_EQ(answer->matched(), 1) << c.name;
      EXPECT_EQ(NumberOf(*answer), 1) << c.name;
    }
    std::lock_guard lock(world_.mutex);
    EXPECT_EQ(world_.effects, 1) << c.name;
    a_.lose_answers = b_.lose_answers = 0;
  }
}

TEST_F(FindAndModifyTest, SearchesTheNextChunkWhenOneHasNoMatch) {
  ASSERT_TRUE(Run(RequestOf(Id("x"))).ok());
  auto request = RequestOf(Number(1));
  request.set_remove(true);
  request.set_return_new(false);
  request.mutable_retry()->set_statement(1);
  const auto removed = Run(request);
  ASSERT_TRUE(removed.ok()) << removed.status();
  EXPECT_EQ(removed->deleted(), 1);
  EXPECT_EQ(document::FindDirect(removed->document(), "_id")->AsString(), "x");
  request.mutable_retry()->set_statement(2);
  EXPECT_FALSE(Run(request)->found());
}

TEST_F(FindAndModifyTest, ChangesTheFirstDocumentOfAllChunksInASortOrder) {
  auto request = RequestOf(Number(0));
  int64_t statement = 0;
  const auto next = [&](int direction) {
    request.set_sort(ById(direction));
    request.mutable_retry()->set_statement(++statement);
    return IdOf(Run(request));
  };
  EXPECT_EQ(next(-1), "x");
  EXPECT_EQ(next(-1), "b");
  EXPECT_EQ(next(1), "a");
  EXPECT_EQ(next(1), "") << "nothing matches";
  // All are equal in this order, so the key decides.
  request.set_filter("");
  request.set_sort(Number(1));
  request.mutable_retry()->set_statement(++statement);
  EXPECT_EQ(IdOf(Run(request)), "a");
}

// The fake shards do not have the method ModifyUnsharded.
TEST_F(FindAndModifyTest, SortsAnUnshardedCollectionOfAnOlderShard) {
  v1::Route whole = Route("", std::nullopt, 30, 1, "a");
  whole.set_collection_id(kOrders + 1);
  metadata_.AddCollection(kOrders + 1, "shop.jobs", ById(1));
  metadata_.MarkUnsharded(kOrders + 1);
  metadata_.SetChunk(whole);
  {
    std::lock_guard lock(world_.mutex);
    a_.owned = {{whole}};
  }
  StartProxy({});
  auto request = RequestOf(Number(0));
  request.set_collection("shop.jobs");
  request.set_sort(ById(-1));
  EXPECT_EQ(IdOf(Run(request)), "x");
  request.set_upsert(true);
  EXPECT_EQ(rpc::ReasonOf(Run(request).status()), v1::ErrorDetail::NOT_SUPPORTED);
}

TEST_F(FindAndModifyTest, SearchesAgainWhenTheFirstDocumentIsChangedMeanwhile) {
  const struct {
    const char* name;
    std::string document;  // the new x
  } cases[] = {
      {"it no longer matches", Builder().Append("_id", "x").Append("n", 7).Append("rank", 1).Finish()},
      {"it has another place", Builder().Append("_id", "x").Append("n", 0).Append("rank", 3).Finish()},
  };
  int64_t statement = 0;
  for (const auto& c : cases) {
    bool changed = false;
    {
      std::lock_guard lock(world_.mutex);
      int rank = 3;
      for (auto& [key, document] : world_.documents) {
        const std::string id(document::FindDirect(document, "_id")->AsString());
        document = Builder().Append("_id", id).Append("n", 0).Append("rank", rank--).Finish();
      }
      // Called under the same lock.
      b_.after_page = [&] {
        if (!std::exchange(changed, true)) world_.documents.at({IdKey("x"), IdKey("x")}) = c.document;
      };
    }
    auto request = RequestOf(Number(0));
    request.set_sort(Builder().Append("rank", 1).Finish());
    request.mutable_retry()->set_statement(++statement);
    EXPECT_EQ(IdOf(Run(request)), "b") << c.name;
    std::lock_guard lock(world_.mutex);
    EXPECT_EQ(world_.documents.at({IdKey("x"), IdKey("x")}), c.document) << c.name;
    b_.after_page = nullptr;
  }
}

TEST_F(FindAndModifyTest, ReadsAndWritesExtendedJson) {
  auto request = RequestOf(R"({"_id": "a"})");
  request.set_format(v1::EXTENDED_JSON);
  request.set_update(R"({"$set": {"when": {"$date": "2024-01-31"}}})");
  const auto answer = Run(request);
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_EQ(answer->document(), R"({"_id": "a", "n": 0, "when": {"$date": "2024-01-31T00:00:00Z"}})");
}

TEST_F(FindAndModifyTest, NamesWhatIsWrong) {
  const struct {
    std::function<void(v1::FindAndModifyRequest&)> change;
    absl::StatusCode code;
    const char* message;
  } cases[] = {
      {[](auto& r) { r.clear_change(); }, absl::StatusCode::kInvalidArgument, "set update, replacement or remove"},
      {[](auto& r) { r.set_remove(true); }, absl::StatusCode::kInvalidArgument, "return_new"},
      {[](auto& r) { r.set_sort(Number(2)); }, absl::StatusCode::kInvalidArgument, "sort field 'n' must be 1 or -1"},
      {[](auto& r) { r.set_projection(Builder().Append("a", 1).Append("b", 0).Finish()); },
       absl::StatusCode::kInvalidArgument, "b"},
      {[](auto& r) { r.set_projection(Builder().Append("a.$", 1).Finish()); }, absl::StatusCode::kInvalidArgument,
       "the filter has no condition on 'a'"},
      {[](auto& r) {
         r.set_filter(Number(0));
         r.set_projection(Builder().Append("n.$", 1).Finish());
       },
       absl::StatusCode::kInvalidArgument, "cannot be returned with return_new"},
      {[](auto& r) { r.set_replacement(Inc()); }, absl::StatusCode::kInvalidArgument, "must not contain operators"},
      {[](auto& r) {
         r.set_filter(Number(1));
         r.set_upsert(true);
       },
       absl::StatusCode::kInvalidArgument, "upsert needs the full shard key"},
      {[](auto& r) {
         r.set_format(v1::EXTENDED_JSON);
         r.set_filter(R"({"_id": "a", "$expr": {"$lt": ["$n", 5]}})");
         r.set_update(R"({"$inc": {"n": 1}})");
         r.set_upsert(true);
       },
       absl::StatusCode::kInvalidArgument, "the filter of an upsert must not contain $expr"},
  };
  for (const auto& c : cases) {
    auto request = RequestOf(Id("a"));
    c.change(request);
    const absl::Status status = Run(request).status();
    EXPECT_EQ(status.code(), c.code) << status;
    EXPECT_THAT(std::string(MessageOf(status)), HasSubstr(c.message));
  }
  std::lock_guard lock(world_.mutex);
  EXPECT_EQ(world_.effects, 3) << "only the inserts";
}

TEST_F(FindAndModifyTest, NamesAShardThatIsTooOld) {
  auto by_key = RequestOf(Id("a"));
  auto searched = RequestOf(Number(0));
  auto sorted = searched;
  sorted.set_sort(ById(1));
  for (const auto& request : {by_key, searched, sorted}) {
    {
      std::lock_guard lock(world_.mutex);
      a_.refuse = {absl::UnimplementedError("")};
    }
    const absl::Status status = Run(request).status();
    EXPECT_TRUE(absl::IsUnimplemented(status)) << status;
    EXPECT_THAT(std::string(MessageOf(status)), HasSubstr("too old for find-and-modify"));
  }
}

}  // namespace
}  // namespace terrane::proxy
