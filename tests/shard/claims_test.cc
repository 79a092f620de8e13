#include "shard/transaction/claims.h"

#include <gtest/gtest.h>

#include "support/manual_timer.h"

namespace terrane::shard {
namespace {

class ClaimsTest : public ::testing::Test {
 protected:
  ClaimsTest() { executor_.Stop(); }  // so a waiter continues on this thread

  static terrane::v1::RetryId Numbered(int64_t number) {
    terrane::v1::RetryId id;
    id.set_statement(number);
    return id;
  }
  void Claim(int64_t number) {
    claims_.Claim(Numbered(number), {7, 3}, [this] { ++granted_; });
  }
  void Write() {
    latches_.Acquire({7}, [this](Latches::Hold) { written_ = true; });
  }

  Executor executor_{"test", 1};
  Latches latches_{&executor_};
  terrane::testing::ManualTimer time_;
  Claims claims_{&latches_, &time_, &time_};
  int granted_ = 0;
  bool written_ = false;
};

TEST_F(ClaimsTest, DelaysWritersAndRefusesTransactionsUntilItsTimeIsOver) {
  Claim(1);
  Write();
  time_.Advance(Claims::kLongest - std::chrono::milliseconds(1));
  EXPECT_FALSE(written_);
  EXPECT_TRUE(claims_.CheckFree(Numbered(1), 7).ok());
  EXPECT_FALSE(claims_.CheckFree(Numbered(2), 7).ok());
  time_.Advance(std::chrono::milliseconds(1));
  EXPECT_TRUE(written_);
  EXPECT_TRUE(claims_.CheckFree(Numbered(2), 7).ok());
  EXPECT_TRUE(claims_.Take(Numbered(1)).names().empty());
}

TEST_F(ClaimsTest, LeavesTheLatchesToACommitForAnyTime) {
  Claim(1);
  Write();
  Latches::Hold hold = claims_.Take(Numbered(1));
  time_.Advance(std::chrono::seconds(1));
  EXPECT_FALSE(written_);
  hold.Release();
  EXPECT_TRUE(written_);
}

TEST_F(ClaimsTest, EndsAQueueOfForgottenClaimsInHalfASecond) {
  for (int number = 0; number < 1000; ++number) Claim(number);
  EXPECT_EQ(granted_, 1);
  time_.Advance(Claims::kLongestWithWait);
  EXPECT_EQ(granted_, 1000);
  Write();
  EXPECT_TRUE(written_);
}

}  // namespace
}  // namespace terrane::shard
