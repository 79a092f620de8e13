// UpdateMany and DeleteMany: in steps, each document once.
#include "proxy_fixture.h"

namespace terrane::proxy {
namespace {

class ModifyManyTest : public ProxyServerTest {
 protected:
  // 26 documents with n = 0. Each shard has 13, so its last page is not empty, and each step finds something.
  void SetUp() override {
    std::vector<std::string> ids = {"aa"};
    for (char c = 'a'; c <= 'y'; ++c) ids.push_back(std::string(1, c));
    ASSERT_TRUE(Insert(ids).ok());
    // A page takes so long that a step ends before everything is done.
    a_.after_page = b_.after_page = [] { std::promise<void>().get_future().wait_for(20ms); };
  }

  static v1::UpdateManyRequest IncrementAll() {
    v1::UpdateManyRequest request;
    request.set_collection("shop.orders");
    request.set_update(Inc());
    request.mutable_retry()->set_session("0123456789abcdef");
    return request;
  }
  absl::StatusOr<v1::UpdateManyResponse> Step(const v1::UpdateManyRequest& request) {
    v1::UpdateManyResponse response;
    TERRANE_RETURN_IF_ERROR(rpc::FromGrpc(stub_->UpdateMany(Context(200ms).get(), request, &response)));
    return response;
  }
  // From `request` to the end. Returns the last answer.
  v1::UpdateManyResponse Finish(v1::UpdateManyRequest request) {
    for (int steps = 0; steps < 100; ++steps) {
      const auto answer = Step(request);
      EXPECT_TRUE(answer.ok()) << answer.status();
      if (!answer.ok()) return {};
      if (answer->resume_token().empty()) return *answer;
      request.set_resume_token(answer->resume_token());
    }
    ADD_FAILURE() << "it does not end";
    return {};
  }
  void ExpectEachIs(int n) {
    std::lock_guard lock(world_.mutex);
    EXPECT_EQ(world_.documents.size(), 26u);
    for (const auto& [key, document] : world_.documents) {
      EXPECT_EQ(document::FindDirect(document, "n")->AsInt32(), n) << document::FindDirect(document, "_id")->AsString();
    }
  }
};

TEST_F(ModifyManyTest, ReturnsTheProgressAfterEachStep) {
  v1::UpdateManyRequest request = IncrementAll();
  int64_t before = 0;
  int steps = 0;
  while (true) {
    const auto answer = Step(request);
    ASSERT_TRUE(answer.ok()) << answer.status();
    ++steps;
    EXPECT_GT(answer->matched(), before);
    EXPECT_EQ(answer->modified(), answer->matched());
    before = answer->matched();
    if (answer->resume_token().empty()) break;
    request.set_resume_token(answer->resume_token());
  }
  EXPECT_GT(steps, 1);
  EXPECT_EQ(before, 26);
  ExpectEachIs(1);
}

TEST_F(ModifyManyTest, T21_CountsStepsOnceWhenTheirAnswersAreLost) {
  v1::UpdateManyRequest request = IncrementAll();
  v1::UpdateManyResponse last;
  do {
    ASSERT_TRUE(Step(request).ok());  // lost
    StartProxy({});                   // and so is its proxy
    const auto answer = Step(request);
    ASSERT_TRUE(answer.ok()) << answer.status();
    last = *answer;
    request.set_resume_token(last.resume_token());
  } while (!last.resume_token().empty());
  EXPECT_EQ(last.modified(), 26);
  ExpectEachIs(1);
}

TEST_F(ModifyManyTest, T21_ContinuesAfterAMove) {
  v1::UpdateManyRequest request = IncrementAll();
  const auto first = Step(request);
  ASSERT_TRUE(first.ok()) << first.status();
  ASSERT_FALSE(first->resume_token().empty());
  MoveLeft(/*source_knows=*/true);
  request.set_resume_token(first->resume_token());
  EXPECT_EQ(Finish(request).modified(), 26);
  ExpectEachIs(1);
}

TEST_F(ModifyManyTest, ReportsAnErrorInTheStepAfterTheLastProgress) {
  {
    std::lock_guard lock(world_.mutex);
    b_.refuse.assign(1000, rpc::WithReason(InvalidArgument("n is text"), ErrorDetail::BAD_UPDATE));
  }
  v1::UpdateManyRequest request = IncrementAll();
  absl::StatusOr<v1::UpdateManyResponse> answer = Step(request);
  ASSERT_TRUE(answer.ok()) << answer.status();
  const int64_t done = answer->modified();
  EXPECT_GT(done, 0);
  request.set_resume_token(answer->resume_token());
  answer = Step(request);
  EXPECT_EQ(answer.status().code(), absl::StatusCode::kInvalidArgument);
  {
    std::lock_guard lock(world_.mutex);
    EXPECT_EQ(world_.effects - 26, done) << "besides the inserts";
    b_.refuse.clear();
  }
  EXPECT_EQ(Finish(request).modified(), 26);
  ExpectEachIs(1);
}

TEST_F(ModifyManyTest, DeletesInSteps) {
  v1::DeleteManyRequest request;
  request.set_collection("shop.orders");
  v1::DeleteManyResponse response;
  int steps = 0;
  do {
    request.set_resume_token(response.resume_token());
    response.Clear();
    ASSERT_TRUE(stub_->DeleteMany(Context(200ms).get(), request, &response).ok());
  } while (!response.resume_token().empty() && ++steps < 100);
  EXPECT_GT(steps, 0);
  EXPECT_EQ(response.deleted(), 26);
  EXPECT_EQ(*Find(FindRequest()), "");
}

TEST_F(ModifyManyTest, RefusesTheTokenOfAnotherUpdate) {
  v1::UpdateManyRequest request = IncrementAll();
  const auto first = Step(request);
  ASSERT_TRUE(first.ok()) << first.status();
  request.set_resume_token(first->resume_token());
  request.set_filter(Id("a"));
  EXPECT_EQ(Step(request).status().code(), absl::StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace terrane::proxy
