#include "shard/write_attempts.h"

#include <gtest/gtest.h>

#include <vector>

namespace terrane::shard {
namespace {

using std::chrono::seconds;

class WriteAttemptsTest : public ::testing::Test {
 protected:
  static constexpr WriteAttempts::Statement kStatement = 1000;
  static constexpr size_t kMost = 4;

  // A second after the one before.
  WriteAttempts::Answer Search(uint64_t attempt, WriteAttempts::Statement statement = kStatement) {
    return attempts_.Search(statement, attempt, term_, {&stay_, 1}, now_ += seconds(1));
  }
  std::shared_ptr<WriteAttempts::Writing> Write(const WriteAttempts::Answer& answer) {
    const std::vector<uint64_t> tickets = {1, answer.ticket, 2};
    return attempts_.BeginWrite(kStatement, tickets, term_, stay_);
  }

  WriteAttempts attempts_{/*first_ticket=*/500, kMost};
  Term term_{3};
  WriteAttempts::Stay stay_ = 7;
  MonotonicTime now_{};
};

TEST_F(WriteAttemptsTest, EachSearchVoidsTheEarlierTicketsOfItsStatement) {
  const auto first = Search(1);
  Search(1, kStatement + 1);
  EXPECT_NE(Write(first), nullptr);
  const auto again = Search(1);
  EXPECT_EQ(Write(first), nullptr);
  EXPECT_NE(Write(again), nullptr);
  Search(2);
  EXPECT_EQ(Write(again), nullptr);
}

TEST_F(WriteAttemptsTest, AnAttemptIsAloneSinceTheLastSearchOfAnother) {
  Search(9, kStatement + 1);
  EXPECT_EQ(Search(1).alone_for, seconds(1));
  EXPECT_EQ(Search(1).alone_for, seconds(2));
  EXPECT_EQ(Search(2).alone_for, seconds(0));
  EXPECT_EQ(Search(2).alone_for, seconds(1));
}

TEST_F(WriteAttemptsTest, ASearchMeetsAWriteUntilThatHasEnded) {
  auto writing = Write(Search(1));
  EXPECT_TRUE(Search(2).meets_write);
  EXPECT_FALSE(Search(2, kStatement + 1).meets_write);
  writing = nullptr;
  EXPECT_FALSE(Search(2).meets_write);
}

TEST_F(WriteAttemptsTest, ANewTermKnowsNothingOfThePast) {
  Search(1);
  const auto before = Search(1);
  term_ = Term(5);
  EXPECT_EQ(Write(before), nullptr);
  EXPECT_EQ(Search(1, kStatement + 1).alone_for, seconds(0));
  EXPECT_EQ(Write(before), nullptr);
  EXPECT_EQ(Search(1).alone_for, seconds(1));
}

TEST_F(WriteAttemptsTest, AChunkThatHasArrivedNeedsASearchOfItsOwn) {
  Search(1);
  const auto before = Search(1);
  ++stay_;
  EXPECT_EQ(Write(before), nullptr);
  EXPECT_EQ(Search(1, kStatement + 1).alone_for, seconds(0));
  EXPECT_EQ(Write(before), nullptr);
  EXPECT_NE(Write(Search(1)), nullptr);
}

TEST_F(WriteAttemptsTest, ItDoesNotVouchForWhatItHasForgotten) {
  const auto forgotten = Search(1);
  const MonotonicTime then = now_;
  for (size_t i = 1; i <= 2 * kMost; ++i) Search(9, kStatement + i);
  EXPECT_EQ(Write(forgotten), nullptr);
  const MonotonicTime alone_for = Search(2).alone_for;
  EXPECT_LT(alone_for, now_ - then);
  EXPECT_GE(alone_for, seconds(kMost));
}

}  // namespace
}  // namespace terrane::shard
