#include "proxy/transaction/transaction_gate.h"

#include <gtest/gtest.h>

#include <future>

namespace terrane::proxy {
namespace {

using namespace std::chrono_literals;
using Pass = std::unique_ptr<TransactionGate::Pass>;

class TransactionGateTest : public ::testing::Test {
 protected:
  std::future<Pass> Enter() {
    const auto entered = std::make_shared<std::promise<Pass>>();
    gate_->Enter([entered](Pass pass) { entered->set_value(std::move(pass)); });
    return entered->get_future();
  }
  static bool HasEntered(const std::future<Pass>& pass) { return pass.wait_for(0s) == std::future_status::ready; }

  Timer timer_;
  const std::shared_ptr<TransactionGate> gate_ = std::make_shared<TransactionGate>(Clock::System(), &timer_);
};

TEST_F(TransactionGateTest, ClosesWhenTheOpenTransactionsHaveEnded) {
  Pass open = Enter().get();
  auto closed = std::async(std::launch::async, [this] { return gate_->Close(1h, 1h); });
  std::future<Pass> held = Enter();
  while (HasEntered(held)) held = Enter();
  EXPECT_EQ(closed.wait_for(0s), std::future_status::timeout);
  open.reset();
  EXPECT_TRUE(closed.get());
  EXPECT_FALSE(HasEntered(held));
  gate_->Open();
  EXPECT_NE(held.get(), nullptr);
}

TEST_F(TransactionGateTest, OpensAgainIfATransactionStaysOrTheSwitchNeverEnds) {
  Pass open = Enter().get();
  EXPECT_FALSE(gate_->Close(1ms, 1h));
  EXPECT_TRUE(HasEntered(Enter()));
  open.reset();
  EXPECT_TRUE(gate_->Close(1ms, 10ms));
  EXPECT_NE(Enter().get(), nullptr);
}

}  // namespace
}  // namespace terrane::proxy
