#include "shard/transaction/lock_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>
#include <set>

#include "common/limits/transaction_limits.h"
#include "net/rpc/status.h"
#include "shard/transaction/write_locks.h"
#include "support/manual_timer.h"

namespace terrane::shard {
namespace {

class LockTableTest : public ::testing::Test {
 protected:
  using Tickets = std::vector<LockTable::Ticket>;
  using Locks = v1::ShardLocksResponse;
  static constexpr LockHolder kAnn{1, 1};
  static constexpr LockHolder kBob{2, 1};
  static constexpr LockHolder kCy{3, 1};

  bool Take(LockHolder holder, LatchName name, v1::Locking locking = v1::LOCKS_FULLY) {
    return table_.Take(holder, locking, CopyId(1), name, now_);
  }
  void Pass(std::chrono::nanoseconds span) { table_.Expire(now_ += span); }

  LockTable table_;
  MonotonicTime now_{};
};

TEST_F(LockTableTest, StopsAllWritersAsLongAsItIsRenewed) {
  ASSERT_TRUE(Take(kAnn, 7));
  EXPECT_EQ(table_.Renew(kAnn, now_, /*has_sent_all=*/true), Locks::HELD);
  for (int renewals = 0; renewals < 3; ++renewals) {
    Pass(kLockLease - std::chrono::milliseconds(1));
    EXPECT_EQ(table_.Renew(kAnn, now_), Locks::HELD);
  }
  EXPECT_TRUE(Take(kAnn, 7) && table_.MayCommit(kAnn, 7) && table_.Pass(8, now_));
  EXPECT_FALSE(Take(kBob, 7) || Take(kBob, 7, v1::LOCKS_NOTHING) || table_.MayCommit(kBob, 7) || table_.Pass(7, now_));
  Pass(kLockLease);
  EXPECT_TRUE(table_.empty());
  EXPECT_EQ(table_.Renew(kAnn, now_), Locks::UNKNOWN);
}

TEST_F(LockTableTest, AsksForAllLocksOfAHolderThatHasSome) {
  ASSERT_TRUE(Take(kAnn, 7));
  EXPECT_EQ(table_.Renew(kAnn, now_), Locks::UNKNOWN);
  EXPECT_EQ(table_.Renew(kAnn, now_, /*has_sent_all=*/true), Locks::HELD);
  table_.DoubtAll();
  EXPECT_EQ(table_.Renew(kAnn, now_), Locks::UNKNOWN);
}

TEST_F(LockTableTest, ABriefLockStopsOnlyTransactionsThatLock) {
  ASSERT_TRUE(Take(kAnn, 7, v1::LOCKS_BRIEFLY));
  EXPECT_TRUE(Take(kBob, 7, v1::LOCKS_NOTHING) && table_.MayCommit(kBob, 7) && table_.Pass(7, now_));
  EXPECT_FALSE(Take(kBob, 7, v1::LOCKS_BRIEFLY));
  Pass(LockTable::kBriefLock);
  EXPECT_TRUE(Take(kBob, 7, v1::LOCKS_BRIEFLY));
}

TEST_F(LockTableTest, PlainWritesAndClaimsTakeTurns) {
  ASSERT_TRUE(Take(kAnn, 7));
  table_.Claim(1, kBob, {7, 3}, {}, now_);
  table_.Claim(2, kCy, {7}, {}, now_);
  table_.Await(3, 7, now_);
  EXPECT_FALSE(table_.Pass(3, now_));
  table_.End(kAnn, now_);
  EXPECT_EQ(table_.TakeDue(), Tickets{3});
  EXPECT_FALSE(Take(kAnn, 7));
  EXPECT_TRUE(table_.Pass(7, now_));
  EXPECT_EQ(table_.TakeDue(), Tickets{1});

  table_.Await(4, 7, now_);
  table_.End(kBob, now_);
  EXPECT_EQ(table_.TakeDue(), Tickets{4});
  Pass(LockTable::kTurnOfWrites);  // that write no longer matches
  EXPECT_EQ(table_.TakeDue(), Tickets{2});
}

TEST_F(LockTableTest, AClaimEndsSoonUnlessItsDocumentIsWritten) {
  table_.Claim(1, kAnn, {3, 7}, {}, now_);
  ASSERT_TRUE(Take(kAnn, 7));
  Pass(LockTable::kShortestClaim - std::chrono::milliseconds(1));
  EXPECT_FALSE(table_.Pass(3, now_));
  Pass(std::chrono::milliseconds(1));
  EXPECT_TRUE(table_.Pass(3, now_));
  EXPECT_FALSE(table_.Pass(7, now_));
}

TEST_F(LockTableTest, TheNextTransactionOfASessionReplacesTheOneBefore) {
  ASSERT_TRUE(Take({1, 5}, 7) && Take({1, 5}, 8));
  EXPECT_FALSE(Take({1, 4}, 7));
  EXPECT_TRUE(Take({1, 6}, 7) && table_.Pass(8, now_));
  EXPECT_EQ(table_.Renew({1, 5}, now_), Locks::REPLACED);
  EXPECT_FALSE(Take({1, 5}, 8));
}

TEST_F(LockTableTest, NeverHasTwoHoldersAndEndsEveryWaitAndLock) {
  constexpr LatchName kNames = 4;
  for (unsigned seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    std::minstd_rand random(seed);
    std::set<LockTable::Ticket> waiting;
    const auto wake = [&] {
      for (const LockTable::Ticket ticket : table_.TakeDue()) EXPECT_EQ(waiting.erase(ticket), 1U);
    };
    for (LockTable::Ticket step = 1; step < 200; ++step) {
      const LockHolder holder{random() % 4, static_cast<int64_t>(random() % 2)};
      const LatchName name = random() % kNames;
      const unsigned choice = random() % 8;
      const auto locking = static_cast<v1::Locking>(holder.session % 3);
      if (choice < 2 && Take(holder, name, locking) && locking == v1::LOCKS_FULLY) {
        EXPECT_FALSE(table_.MayCommit({9, 0}, name));
        EXPECT_TRUE(table_.MayCommit(holder, name));
      }
      if (choice == 2 || choice == 3) waiting.insert(step);
      if (choice == 2) table_.Claim(step, holder, {name, random() % kNames}, {}, now_);
      if (choice == 3) table_.Await(step, name, now_);
      if (choice == 4) table_.Pass(name, now_);
      if (choice == 5) table_.End(holder, now_);
      if (choice == 6) table_.EndClaims(holder, now_);
      if (choice == 7) Pass(std::chrono::milliseconds(random() % 300));
      wake();
    }
    Pass(LockTable::kLongestWait);
    wake();
    EXPECT_TRUE(waiting.empty());
    Pass(kLockLease);
    ASSERT_TRUE(table_.empty());
  }
}

class WriteLocksTest : public ::testing::Test {
 protected:
  static v1::ShardLocksRequest RequestOf(std::string session) {
    v1::ShardLocksRequest request;
    request.mutable_transaction()->set_session(std::move(session));
    return request;
  }
  static LatchName NameIn(uint32_t copy) { return DocumentLatch(CopyId(copy), "key", "id"); }
  static v1::ErrorDetail::Reason Take(WriteLocks& locks, std::string session, uint32_t copy) {
    const LockHolder holder = LockHolder::Of(RequestOf(std::move(session)).transaction());
    return rpc::ReasonOf(locks.Take(holder, v1::LOCKS_FULLY, CopyId(copy), NameIn(copy)));
  }

  terrane::testing::ManualTimer time_;
  WriteLocks source_{&time_, &time_};
  WriteLocks target_{&time_, &time_};
};

TEST_F(WriteLocksTest, GoWithTheirChunk) {
  ASSERT_EQ(Take(source_, "ann", 1), v1::ErrorDetail::UNKNOWN);
  const v1::HandedLocks handed = source_.HandOver(CopyId(1), "s2");
  target_.TakeOver(CopyId(2), &handed);
  EXPECT_EQ(Take(target_, "bob", 2), v1::ErrorDetail::WRITE_CONFLICT);
  bool is_woken = false;
  target_.Await(NameIn(2), [&] { is_woken = true; });
  v1::ShardLocksRequest end = RequestOf("ann");
  end.set_ends(true);
  EXPECT_THAT(source_.Keep(end).handed_to(), ::testing::ElementsAre("s2"));
  EXPECT_FALSE(is_woken);
  target_.Keep(end);
  EXPECT_TRUE(is_woken);
}

TEST_F(WriteLocksTest, QuickMovesAfterAnElectionDoNotKeepRenewingTheWait) {
  source_.BeginTerm(/*after_transactions=*/true);
  WriteLocks* owner = &source_;
  WriteLocks* other = &target_;
  for (int move = 1; move <= 7; ++move) {
    time_.Advance(kLockRenewal);
    const v1::HandedLocks handed = owner->HandOver(CopyId(1), "other");
    std::swap(owner, other);
    owner->TakeOver(CopyId(1), &handed);
    EXPECT_EQ(Take(*owner, "bob", 1), move < 6 ? v1::ErrorDetail::CHUNK_MOVING : v1::ErrorDetail::UNKNOWN) << move;
  }
}

TEST_F(WriteLocksTest, ANewLeaderWaitsForTheLocksOfTheOldOne) {
  target_.BeginTerm(/*after_transactions=*/true);
  EXPECT_EQ(Take(target_, "bob", 1), v1::ErrorDetail::CHUNK_MOVING);
  v1::ShardLocksRequest renewal = RequestOf("ann");
  EXPECT_EQ(target_.Keep(renewal).state(), v1::ShardLocksResponse::UNKNOWN);
  renewal.add_lost()->set_copy_id(1);
  renewal.mutable_lost(0)->add_names(NameIn(1) - PartOfCopy(CopyId(1)));
  EXPECT_EQ(target_.Keep(renewal).state(), v1::ShardLocksResponse::HELD);
  time_.Advance(std::chrono::seconds(1));
  EXPECT_EQ(Take(target_, "bob", 1), v1::ErrorDetail::WRITE_CONFLICT);
  time_.Advance(kLockLease);
  EXPECT_FALSE(target_.Any());
}

}  // namespace
}  // namespace terrane::shard
