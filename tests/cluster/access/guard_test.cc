#include "cluster/access/guard.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <list>

#include "cluster/access/rights.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "net/rpc/status.h"
#include "support/clocks.h"
#include "support/temp_directory.h"
#include "terrane/v1/backup.pb.h"
#include "terrane/v1/transactions.pb.h"
#include "users_fixture.h"

namespace terrane::access {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class GuardTest : public ::testing::Test {
 protected:
  struct Request {
    frames::Origin origin;
    frames::Call call{std::nullopt};
  };

  void Start(RequestLimits limits = {}) {
    guard_.emplace(Guard::Options{.limits = limits, .audit_log = directory_ / "audit.log"});
    guard_->users().Apply(SnapshotWith(
        1, {UserWith("root", {"admin"}), UserWith("ann", {"readWrite:shop"}), UserWith("bob", {"read:shop"})}));
  }
  // The request runs until the test ends it, or until the end of the test.
  absl::Status Enter(const std::string& user, const google::protobuf::Message& message,
                     frames::Origin::Claim claim = frames::Origin::Claim::kClient) {
    Request& request = requests_.emplace_back();
    request.origin = {.address = "10.0.0.1:5", .certificate = {{user, frames::Holder::kClient}}, .claim = claim};
    return guard_->Enter({.origin = &request.origin, .request = &message}, &request.call);
  }
  const Account& AccountNamed(const std::string& user) { return *guard_->users().Find(user); }
  std::string Audit() const { return ReadWholeFile(directory_ / "audit.log").value_or(""); }

  static v1::CountRequest CountIn(const std::string& collection) {
    v1::CountRequest count;
    count.set_collection(collection);
    return count;
  }

  const TempDirectory directory_{"guard"};
  const v1::CountRequest count_ = CountIn("shop.orders");
  std::optional<Guard> guard_;
  std::list<Request> requests_;
};

TEST_F(GuardTest, RefusesClientThatClaimsToBeAProcessOfTheCluster) {
  Start();
  EXPECT_TRUE(absl::IsPermissionDenied(
      Enter("bob", v1::ListCollectionsRequest::default_instance(), frames::Origin::Claim::kPassedOn)));
  EXPECT_TRUE(
      absl::IsPermissionDenied(Enter("bob", v1::ListUsersRequest::default_instance(), frames::Origin::Claim::kNode)));
}

TEST_F(GuardTest, RefusesByNameBeyondTheLimitsButLetsOperatorsIn) {
  Start({.max_requests = 3, .max_requests_per_user = 2});
  ASSERT_TRUE(Enter("ann", count_).ok());
  ASSERT_TRUE(Enter("ann", count_).ok());
  const absl::Status third = Enter("ann", count_);
  EXPECT_EQ(rpc::ReasonOf(third), v1::ErrorDetail::OVERLOADED);
  EXPECT_THAT(MessageOf(third), HasSubstr("user ann has 2 running requests (max-requests-per-user)"));
  ASSERT_TRUE(Enter("bob", count_).ok());
  EXPECT_THAT(MessageOf(Enter("bob", count_)), HasSubstr("3 requests are running at this proxy (max-requests)"));
  EXPECT_TRUE(Enter("root", v1::ListOperationsRequest::default_instance()).ok());
  EXPECT_TRUE(Enter("ann", v1::CommitRequest::default_instance()).ok());
  EXPECT_TRUE(requests_.front().call.End(absl::OkStatus()).ok());
  EXPECT_TRUE(Enter("ann", count_).ok());
}

TEST_F(GuardTest, ShowsAndCancelsOnlyOwnRequestsUnlessUserIsAdmin) {
  Start();
  ASSERT_TRUE(Enter("ann", count_).ok());
  frames::Call& call = requests_.back().call;
  Operations& operations = guard_->operations();
  EXPECT_TRUE(operations.List(AccountNamed("bob")).empty());
  EXPECT_TRUE(absl::IsNotFound(operations.Cancel(AccountNamed("bob"), call.id())));
  EXPECT_FALSE(call.cancelled());
  ASSERT_EQ(operations.List(AccountNamed("root")).size(), 1U);
  EXPECT_EQ(operations.List(AccountNamed("ann")).at(0).collection(), "shop.orders");
  EXPECT_TRUE(operations.Cancel(AccountNamed("root"), call.id()).ok());
  EXPECT_TRUE(call.cancelled());
  EXPECT_EQ(rpc::ReasonOf(call.End(absl::UnavailableError("a client would repeat this"))),
            v1::ErrorDetail::ENDED_BY_OPERATOR);
  EXPECT_TRUE(operations.List(AccountNamed("root")).empty());
}

TEST_F(GuardTest, RefusesTheNextStepOfACancelledStatement) {
  Start();
  v1::DeleteManyRequest step;
  step.set_collection("shop.orders");
  step.mutable_retry()->set_session("0123456789abcdef");
  ASSERT_TRUE(Enter("ann", step).ok());
  ASSERT_TRUE(guard_->operations().Cancel(AccountNamed("ann"), requests_.back().call.id()).ok());
  EXPECT_TRUE(requests_.back().call.End(absl::OkStatus()).ok()) << "a step that has ended keeps its result";
  EXPECT_EQ(rpc::ReasonOf(Enter("ann", step)), v1::ErrorDetail::ENDED_BY_OPERATOR);
}

TEST_F(GuardTest, RecordsCommandsWithoutTheirSecrets) {
  Start();
  v1::CreateUserRequest create;
  create.set_name("eve\"\n<script>");
  create.set_password("hunter2");
  ASSERT_TRUE(Enter("root", create).ok());
  EXPECT_THAT(Audit(), HasSubstr(R"("name": "eve\"\n<script>")")) << "before the command runs";
  requests_.back().call.End(absl::AlreadyExistsError("exists")).IgnoreError();
  v1::RestoreUsersRequest restore;
  *restore.add_users() = UserWith("eve", {"read"}, "hunter2");
  ASSERT_TRUE(Enter("root", restore).ok());
  requests_.back().call.End(absl::OkStatus()).IgnoreError();
  EXPECT_FALSE(Enter("bob", create).ok());
  EXPECT_TRUE(Enter("bob", count_).ok());
  const std::string audit = Audit();
  EXPECT_EQ(std::ranges::count(audit, '\n'), 5) << audit;
  EXPECT_THAT(audit, HasSubstr(R"("result": "ALREADY_EXISTS")"));
  EXPECT_THAT(audit, HasSubstr(R"("event": "denied", "user": "bob", "client": "10.0.0.1:5", "command": "CreateUser")"));
  EXPECT_THAT(audit, Not(HasSubstr("hunter2")));
  EXPECT_THAT(audit, Not(HasSubstr("stored_key")));
}

TEST(LineLimitTest, SaysHowManyLinesItHasLeftOut) {
  LineLimit limit;
  for (int i = 0; i < LineLimit::kLinesPerSecond + 7; ++i)
    EXPECT_EQ(limit.Take(std::chrono::seconds(5)).has_value(), i < LineLimit::kLinesPerSecond);
  EXPECT_EQ(limit.Take(std::chrono::seconds(6)), 7);
  EXPECT_EQ(limit.Take(std::chrono::seconds(6)), 0);
}

TEST(OperationsTest, CancelsRequestsThatRunTooLong) {
  testing::HandClock clock;
  Operations operations({.max_request_time = std::chrono::seconds(2)}, &clock);
  const frames::Origin origin;
  frames::Call call(std::nullopt);
  ASSERT_TRUE(
      operations.Begin({.query = {.operation = "Count"}, .account = AccountOfPeer(origin), .origin = &origin}, &call)
          .ok());
  clock.Advance(std::chrono::seconds(1));
  operations.CancelOverdue();
  EXPECT_FALSE(call.cancelled());
  clock.Advance(std::chrono::seconds(1));
  operations.CancelOverdue();
  EXPECT_TRUE(call.cancelled());
  EXPECT_THAT(MessageOf(call.End(absl::CancelledError())), HasSubstr("max-request-time"));
  EXPECT_EQ(operations.Ended().at("Count").errors, 1);
}

}  // namespace
}  // namespace terrane::access
