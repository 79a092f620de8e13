// A shard's part in the search for an outcome, around an upgrade. The test plays the proxies.
#include <gmock/gmock.h>

#include "net/rpc/transaction_errors.h"
#include "shard/indexes_fixture.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace {

class FindOutcomeTest : public IndexesTest {
 protected:
  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(void (TransactionPath::*method)(CallState, const Request*, Response*, DoneCallback),
                                const Request& request) {
    Response response;
    const auto done = std::make_shared<std::promise<absl::Status>>();
    (host_->core().transactions->*method)({}, &request, &response,
                                          [done](absl::Status status) { done->set_value(std::move(status)); });
    TERRANE_RETURN_IF_ERROR(done->get_future().get());
    return response;
  }
  static v1::RetryId Id(int64_t number) {
    v1::RetryId id;
    id.set_session(std::string(16, 's'));
    id.set_statement(number);
    return id;
  }
  uint64_t Now() { return host_->proposer().ReadTime(0).value(); }

  // Proxies of version 0.2 do not set `of_session`.
  absl::Status Commit(int64_t number, bool of_session) {
    v1::ShardCommitRequest request;
    *request.mutable_route() = RouteTo();
    request.mutable_primary()->set_shard_key(KeyOf("a"));
    request.mutable_primary()->set_id(IdOf(1));
    *request.mutable_transaction() = Id(number);
    request.set_time(Now());
    request.set_of_session(of_session);
    request.mutable_outcome()->set_decision(v1::RetryRecord::COMMITTED);
    return Call(&TransactionPath::Commit, request).status();
  }
  // "commit", "none", or the reason of the error.
  std::string Find(int64_t number, uint64_t time = 0) {
    v1::FindOutcomeRequest request;
    *request.mutable_transaction() = Id(number);
    request.set_time(time);
    const auto found = Call(&TransactionPath::FindOutcome, request);
    if (!found.ok()) return v1::ErrorDetail::Reason_Name(rpc::ReasonOf(found.status()));
    return found->has_commit() ? "commit" : "none";
  }
};

TEST_F(FindOutcomeTest, FindsACommitFromBeforeTheUpgradeAndVouchesOnlyForLaterTimes) {
  v1::ShardEntry raise;
  raise.mutable_raise_level()->set_level(kVersion02Level);
  Propose(std::move(raise));
  CreateWholeChunk();
  const uint64_t before = Now();
  ASSERT_EQ(Commit(1, /*of_session=*/false), absl::OkStatus());
  RaiseLevel();
  EXPECT_EQ(Find(1), "commit");
  EXPECT_EQ(Find(1, before), "commit");
  EXPECT_EQ(Find(2, before), "OUTCOME_FORGOTTEN");
  EXPECT_EQ(Find(3, Now()), "none");
  EXPECT_TRUE(rpc::MayRunAgain(Commit(3, /*of_session=*/true)));
  EXPECT_EQ(Commit(4, /*of_session=*/true), absl::OkStatus());
}

}  // namespace
}  // namespace terrane::shard
