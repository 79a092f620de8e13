// The steps of a resharding, also late and repeated ones.
#include <gtest/gtest.h>

#include "ownership_support.h"

namespace terrane::shard {
namespace {

using Entry = terrane::v1::ReshardEntry;

class ReshardStepsTest : public ::testing::Test {
 protected:
  ReshardStepsTest() { shard_.ApplyCreateChunk(Create(), Position(1)); }

  // The state is stored and loaded after each entry.
  EntryResult Apply(Entry entry, Entry::Kind kind, MoveRef move) {
    entry.set_kind(kind);
    *entry.mutable_move() = ToProto(move);
    entry.set_collection_id(kCollection.value());
    entry.set_other_key("another key");
    EntryResult result = shard_.ApplyReshard(entry, Position(++position_));
    shard_ = Ownership::Load(shard_.Save()).value();
    return result;
  }
  EntryResult Do(Entry::Kind kind, MoveRef move = kMove) { return Apply({}, kind, move); }
  Outcome FenceAll(MoveRef move, Token token) {
    Entry entry;
    terrane::v1::Route& chunk = *entry.add_chunks();
    chunk.set_copy_id(kSourceCopy.value());
    chunk.set_token(token.value());
    *chunk.mutable_range() = ToProto(Range());
    return Apply(entry, Entry::FENCE, move).outcome;
  }
  Outcome Fill(uint64_t term, uint64_t number, const std::string& key = "c") {
    Entry entry;
    entry.set_term(term);
    entry.set_number(number);
    entry.add_parts()->set_copy_id(kSourceCopy.value());
    entry.mutable_parts(0)->add_changes()->set_shard_key(key);
    return Apply(entry, Entry::FILL, kMove).outcome;
  }
  Outcome FillFrom(const std::string& shard, uint64_t round, const std::string& run, uint64_t sequence) {
    Entry entry;
    entry.set_term(1);
    entry.set_number(round);
    entry.mutable_sender()->set_shard(shard);
    entry.mutable_sender()->set_run(run);
    entry.mutable_sender()->set_sequence(sequence);
    return Apply(entry, Entry::FILL, kMove).outcome;
  }
  bool Serves(bool write, Token token = kToken, bool frozen = false) const {
    return shard_.CheckKey({kCollection, kSourceCopy, token, frozen}, "c", write).serves();
  }

  Ownership shard_;
  uint64_t position_ = 1;
};

TEST_F(ReshardStepsTest, RefusesALateFenceAndIgnoresALateOpening) {
  const Position pin = Do(Entry::PIN).position;
  EXPECT_EQ(Do(Entry::PIN).position, pin);
  ASSERT_EQ(FenceAll(kMove, kToken), Outcome::kApplied);
  EXPECT_FALSE(Serves(/*write=*/false));
  Do(Entry::OPEN);
  EXPECT_EQ(FenceAll(kMove, kToken), Outcome::kStaleAttempt);
  EXPECT_TRUE(Serves(/*write=*/true));
  ASSERT_EQ(FenceAll(kSecondAttempt, Token(6)), Outcome::kApplied);
  Do(Entry::OPEN);
  EXPECT_FALSE(Serves(/*write=*/true, Token(6)));
  EXPECT_EQ(shard_.LeastPin(), pin);
}

TEST_F(ReshardStepsTest, ServesOnlyFrozenReadsAfterTheSwitch) {
  Do(Entry::PIN);
  FenceAll(kMove, kToken);
  Do(Entry::END);
  EXPECT_FALSE(Do(Entry::OPEN).ok());
  EXPECT_FALSE(Do(Entry::PIN).ok());
  EXPECT_EQ(shard_.LeastPin(), std::nullopt);
  EXPECT_FALSE(Serves(/*write=*/false));
  EXPECT_FALSE(Serves(/*write=*/true, kToken, /*frozen=*/true));
  EXPECT_TRUE(Serves(/*write=*/false, kToken, /*frozen=*/true));
}

TEST_F(ReshardStepsTest, FreesTheChunksWhenCancelled) {
  Do(Entry::PIN);
  FenceAll(kMove, kToken);
  Do(Entry::CANCEL);
  EXPECT_EQ(FenceAll(kSecondAttempt, Token(6)), Outcome::kStaleAttempt);
  EXPECT_TRUE(Serves(/*write=*/true));
  EXPECT_EQ(shard_.LeastPin(), std::nullopt);
  EXPECT_EQ(shard_.At(kSourceCopy, "c")->move.id, MigrationId(0));
  EXPECT_EQ(shard_.At(kSourceCopy, "c")->next_shard_key, "");
}

TEST_F(ReshardStepsTest, RefusesTheDocumentsOfAnEarlierStepOrLeader) {
  EXPECT_EQ(Fill(1, 1), Outcome::kNoSuchChunk);
  Do(Entry::BEGIN_FILLING);
  EXPECT_EQ(Fill(1, 5), Outcome::kApplied);
  EXPECT_EQ(Do(Entry::BEGIN_FILLING).outcome, Outcome::kAlready);
  EXPECT_EQ(Fill(1, 5), Outcome::kAlready);
  EXPECT_EQ(Fill(1, 4), Outcome::kStaleAttempt);
  EXPECT_EQ(Fill(2, 1, "outside"), Outcome::kNoSuchChunk);
  EXPECT_EQ(Fill(2, 1), Outcome::kApplied);
  EXPECT_EQ(Fill(1, 6), Outcome::kStaleAttempt);
  Do(Entry::END);
  EXPECT_FALSE(Do(Entry::BEGIN_FILLING).ok());
  EXPECT_EQ(Fill(3, 1), Outcome::kStaleAttempt);
  EXPECT_EQ(shard_.FillingOf(kCollection), nullptr);
}

TEST_F(ReshardStepsTest, AcceptsOneRunOfEachSenderInARoundAndInItsOrder) {
  Do(Entry::BEGIN_FILLING);
  EXPECT_EQ(FillFrom("s1", 5, "a", 1), Outcome::kApplied);
  EXPECT_EQ(FillFrom("s2", 5, "b", 1), Outcome::kApplied);
  EXPECT_EQ(FillFrom("s1", 5, "a", 3), Outcome::kWrongState);
  EXPECT_EQ(FillFrom("s1", 5, "a", 2), Outcome::kApplied);
  EXPECT_EQ(FillFrom("s1", 5, "a", 1), Outcome::kAlready);
  EXPECT_EQ(FillFrom("s1", 5, "again", 1), Outcome::kStaleAttempt);
  EXPECT_EQ(FillFrom("s1", 5, "again", 3), Outcome::kStaleAttempt);
}

TEST_F(ReshardStepsTest, RefusesAllSendersOfARoundWhenTheNextHasBegun) {
  Do(Entry::BEGIN_FILLING);
  EXPECT_EQ(FillFrom("s1", 5, "a", 1), Outcome::kApplied);
  EXPECT_EQ(FillFrom("s2", 6, "b", 1), Outcome::kApplied);
  EXPECT_EQ(FillFrom("s1", 5, "a", 2), Outcome::kStaleAttempt);
  EXPECT_EQ(FillFrom("s1", 6, "c", 1), Outcome::kApplied);
  Entry seal;
  seal.set_term(1);
  seal.set_number(7);
  EXPECT_EQ(Apply(seal, Entry::SEAL, kMove).outcome, Outcome::kApplied);
  EXPECT_EQ(FillFrom("s1", 6, "c", 2), Outcome::kStaleAttempt);
  EXPECT_EQ(FillFrom("s3", 6, "d", 1), Outcome::kStaleAttempt);
}

}  // namespace
}  // namespace terrane::shard
