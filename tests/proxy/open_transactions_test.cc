#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "net/rpc/transaction_errors.h"
#include "proxy/statement.h"
#include "proxy/transaction/transactions.h"
#include "support/manual_timer.h"

namespace terrane::proxy {
namespace {

class OpenTransactionsTest : public ::testing::Test {
 protected:
  static v1::RetryId IdIn(int session, int number = 1) {
    v1::RetryId id;
    id.set_session(StrCat(session));
    id.set_statement(number);
    return id;
  }
  absl::StatusOr<std::shared_ptr<Transaction>> Begin(const v1::RetryId& id) {
    return transactions_.Begin(id, v1::LOCKS_NOTHING, {});
  }
  static absl::Status RunStatement(Transaction& transaction, std::optional<int64_t> index = std::nullopt) {
    absl::Status result = Internal("the statement waits");
    transaction.BeginStatement(
        index, [&](const absl::Status& open) { result = open.ok() ? transaction.EndStatement(open) : open; });
    return result;
  }

  terrane::testing::ManualTimer time_;
  routing::RouteTable table_;
  const CallEnvironment calls_{.table = &table_, .clock = &time_, .timer = &time_};
  const StatementEnvironment environment_{.calls = &calls_, .transactions = &transactions_};
  Transactions transactions_{&environment_, 1 << 20, {}};
};

TEST_F(OpenTransactionsTest, AbortsAfterAMinuteAndFreesTheTransactionWithoutFurtherRequests) {
  const std::weak_ptr<Transaction> transaction = *Begin(IdIn(1));
  time_.Advance(std::chrono::seconds(60));
  EXPECT_TRUE(RunStatement(*transaction.lock()).ok());
  time_.Advance(std::chrono::seconds(1));
  const absl::Status late = RunStatement(*transaction.lock());
  EXPECT_TRUE(rpc::MayRunAgain(late));
  EXPECT_THAT(late.ToString(), ::testing::HasSubstr("open for more than 60 s"));
  time_.Advance(std::chrono::seconds(10));
  EXPECT_TRUE(transaction.expired());
}

TEST_F(OpenTransactionsTest, ForgetsIdleTransactionsButNotOneInUseWhenItsMemoryIsFull) {
  for (int session = 0; session < 10'000; ++session) {
    ASSERT_TRUE(Begin(IdIn(session)).ok());
    transactions_.Trim();
    ASSERT_TRUE(transactions_.Find(IdIn(0)).ok());
  }
  EXPECT_TRUE(rpc::MayRunAgain(transactions_.Find(IdIn(8000)).status()));
  EXPECT_TRUE(transactions_.Find(IdIn(9500)).ok());
}

TEST_F(OpenTransactionsTest, AbortsWhenAStatementComesTwiceOrTheSessionBeginsAnother) {
  const auto first = *Begin(IdIn(1, 1));
  EXPECT_TRUE(absl::IsFailedPrecondition(Begin(IdIn(1, 1)).status()));
  const auto second = *Begin(IdIn(1, 2));
  EXPECT_TRUE(rpc::MayRunAgain(RunStatement(*first)));
  EXPECT_TRUE(RunStatement(*second, 0).ok());
  EXPECT_TRUE(RunStatement(*second, 1).ok());
  EXPECT_TRUE(rpc::MayRunAgain(RunStatement(*second, 1)));
  EXPECT_TRUE(rpc::MayRunAgain(RunStatement(*second, 2)));
}

TEST_F(OpenTransactionsTest, CommitsOnlyAfterTheRunningStatementHasEnded) {
  const auto transaction = *Begin(IdIn(1));
  transaction->BeginStatement(0, [](const absl::Status& open) { EXPECT_TRUE(open.ok()); });
  const frames::Call call(std::nullopt);
  std::optional<absl::Status> answer;
  transaction->Commit(call, [&](const absl::Status& status) { answer = status; });
  EXPECT_EQ(answer, std::nullopt);
  EXPECT_FALSE(transaction->EndStatement(InvalidArgument("a wrong update")).ok());
  time_.Advance({});
  EXPECT_TRUE(rpc::MayRunAgain(answer.value_or(absl::OkStatus())));
}

}  // namespace
}  // namespace terrane::proxy
