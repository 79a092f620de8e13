// Entries that are only on disk, and replicas that have a log but no state.
#include <gtest/gtest.h>

#include "raft/lone_core.h"

namespace terrane::raft {
namespace {

std::vector<Entry> EntriesOf(uint64_t from, uint64_t to, uint64_t term) {
  std::vector<Entry> entries;
  for (uint64_t i = from; i <= to; ++i) entries.push_back({Term(term), Position(i), EntryType::kNormal, "x"});
  return entries;
}

size_t EntriesSent(const std::vector<Message>& messages) {
  size_t count = 0;
  for (const Message& message : messages) count += message.entries.size();
  return count;
}

// Leads term 3 with the entries 1 to 5, all only on disk. Replica 2 has them all, replica 3 only the first.
class LoadTest : public ::testing::Test {
 protected:
  LoadTest() {
    leader_.Lead();
    leader_.Synced();
    Acknowledge(2, 5);
    leader_.ApplyAll();
    leader_.core->Release(0);
    Acknowledge(3, 1);
    leader_.Synced();
  }
  void Acknowledge(uint64_t from, uint64_t index) {
    Message answer = LoneCore::From(from, MessageType::kAppendAnswer, 3);
    answer.index = Position(index);
    leader_.Step(answer);
  }
  std::vector<Message> Loaded(std::vector<Entry> entries) {
    leader_.core->Loaded(ReplicaId(3), std::move(entries), leader_.now);
    return leader_.Synced();
  }

  LoneCore leader_{3, 2, {2, 2, 2}};
};

TEST_F(LoadTest, ReleasedEntriesAreAskedForOnceAndSent) {
  EXPECT_EQ(leader_.core->log_bytes(), 0u);
  Acknowledge(3, 1);
  leader_.Synced();
  ASSERT_EQ(leader_.loads.size(), 1u);
  EXPECT_EQ(leader_.loads[0].from, Position(2));
  EXPECT_EQ(leader_.loads[0].to, Position(5));
  EXPECT_EQ(leader_.core->Needed(), Position(1));
  EXPECT_EQ(EntriesSent(Loaded(EntriesOf(2, 3, 2))), 2u);
  EXPECT_EQ(leader_.loads.back().from, Position(4));
}

TEST_F(LoadTest, AFailedLoadIsRepeatedAfterTheNextHeartbeat) {
  Loaded({});
  EXPECT_EQ(leader_.loads.size(), 1u);
  leader_.now += 50ms;
  leader_.Step(LoneCore::From(3, MessageType::kHeartbeatAnswer, 3));
  leader_.Synced();
  EXPECT_EQ(leader_.loads.size(), 2u);
}

TEST_F(LoadTest, ALoadThatNoLongerFitsIsNotSent) {
  EXPECT_EQ(EntriesSent(Loaded(EntriesOf(2, 3, 1))), 0u) << "of another history";
  Acknowledge(3, 2);
  EXPECT_EQ(EntriesSent(Loaded(EntriesOf(2, 3, 2))), 0u) << "the peer has moved on";
  leader_.core->Compact(Position(4));
  const std::vector<Message> sent = Loaded(EntriesOf(3, 4, 2));
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0].type, MessageType::kInstallSnapshot);
}

TEST(StoredLogTest, EntriesThatAreNotSyncedOrNotHandedOutStayInMemory) {
  LoneCore follower(3, 2, {});
  follower.Step(LoneCore::Append(2, 2, 1, 1, {2, 2, 2}, 3));
  follower.Unsynced();
  follower.core->Release(0);
  EXPECT_EQ(follower.core->log().first_in_memory(), Position(2));
  follower.Synced();
  follower.core->Release(0);
  EXPECT_EQ(follower.core->log().first_in_memory(), Position(4));
}

TEST(StoredLogTest, EntriesLeftOnDiskAtAStartAreTruncatedOrHandedOutByPosition) {
  LoneCore follower(3, 2, {});
  RestoredState state;
  state.hard_state.term = Term(2);
  state.stored = {{Position(1), Term(1)}, {Position(6), Term(2)}};
  state.stored_configurations = NewGroup(MakeConfiguration({1, 2, 3})).entries;
  follower.core.emplace(Options{.id = ReplicaId(1)}, state, follower.now);
  follower.Step(LoneCore::Append(2, 3, 4, 2, {3}, 5));
  follower.Synced();
  EXPECT_EQ(follower.truncated_from, Position(5));
  EXPECT_EQ(follower.committed_on_disk, Position(4));
  ASSERT_EQ(follower.committed.size(), 1u);
  EXPECT_EQ(follower.committed[0].term, Term(3));
}

TEST(StatelessTest, AReplicaWithoutAStateAcknowledgesAndVotesAfterAStart) {
  LoneCore follower(3, 2, {});
  RestoredState state;
  state.hard_state.term = Term(2);
  state.snapshot = {Position(9), Term(2), MakeConfiguration({1, 2, 3}), ""};
  follower.core.emplace(Options{.id = ReplicaId(1)}, state, follower.now);
  follower.Step(LoneCore::Append(2, 2, 9, 2, {2}, 10));
  EXPECT_EQ(follower.Synced().at(0).index, Position(10));
  follower.Step(LoneCore::From(2, MessageType::kHeartbeat, 2));
  EXPECT_TRUE(follower.Synced().at(0).reject);
  follower.Step(LoneCore::From(2, MessageType::kTimeoutNow, 2));
  EXPECT_EQ(follower.core->role(), RoleName::kFollower);
  follower.now += 300ms;
  follower.Step(LoneCore::Vote(3, 3, 10, 2));
  EXPECT_FALSE(follower.Synced().at(0).reject);
  follower.core->Applied(Position(10));
  EXPECT_TRUE(follower.core->HasState());
}

TEST(StatelessTest, AFetchedStateMayBeOlderThanTheDamagedOne) {
  LoneCore follower(3, 2, {2, 2, 2}, 4);
  follower.core->StateIsSound(false);
  follower.core->Applied(Position(2));
  follower.core->StateIsSound(true);
  EXPECT_EQ(follower.core->applied(), Position(2));
}

TEST(StatelessTest, ALeaderWithAnOlderFetchedStateServesOnlyWhenItHasCaughtUp) {
  Group group(1);
  group.Propose(1, "a");
  group[1].StateIsSound(false);
  group[1].Applied(Position(2));
  group[1].StateIsSound(true);
  EXPECT_FALSE(group[1].LeaseUntil().has_value());
  group[1].Applied(Position(3));
  EXPECT_TRUE(group[1].ReadyToServe());
}

TEST(StatelessTest, ALeaderWithoutAStateServesNothingAndPassesOnItsLogAndThenItsLeadership) {
  Group group(3);
  group.Elect(1);
  group.Isolate(3);
  group.Propose(1, "a");
  group.Run(100ms);
  group[1].StateIsSound(false);
  EXPECT_EQ(group.Propose(1, "b").refusal, Refusal::kNotReady);
  EXPECT_FALSE(group[1].LeaseUntil().has_value());
  group[2].StateIsSound(false);
  group.Crash(1);
  group.Heal();
  group.Run(2s);
  EXPECT_TRUE(group[3].ReadyToServe());
  EXPECT_EQ(group.AppliedData(3), "a");
  EXPECT_EQ(group[3].TransferLeadership(ReplicaId(2), group.now()), Refusal::kNoSuchTarget);
}

// Replica 1 leads five voters, and entry 3 is applied everywhere.
class CoverTest : public ::testing::Test {
 protected:
  CoverTest() {
    group_.Elect(1);
    group_[1].AllowCovering(true);
    group_.Propose(1, "a");
    group_.Run(200ms);
  }
  Position Covered(uint64_t id) { return group_[id].Covered(group_.now()); }

  Group group_{5};
};

TEST_F(CoverTest, NeedsAMajorityOfSoundStatesWithoutTheReplica) {
  EXPECT_EQ(Covered(5), Position(3));
  for (const uint64_t id : {4, 5}) group_[id].StateIsSound(false);
  group_.Run(200ms);
  EXPECT_EQ(Covered(5), Position(3));
  EXPECT_EQ(Covered(3), Position(0));
  group_.Crash(2);
  group_.Run(400ms);
  EXPECT_EQ(Covered(5), Position(0));
}

TEST_F(CoverTest, EndsWithoutALeader) {
  group_.Pass(300ms);
  EXPECT_EQ(Covered(5), Position(0));
}

TEST_F(CoverTest, ReplicasThatAreDamagedTogetherDoNotRelyOnEachOther) {
  for (const uint64_t id : {3, 4, 5}) group_[id].StateIsSound(false);
  // The leader does not learn that 3 is damaged.
  group_.Isolate(3);
  for (int i = 0; i < 50; ++i) {
    EXPECT_EQ(Covered(5), Position(0));
    group_.Run(10ms);
  }
}

TEST_F(CoverTest, AnOvertakenAnswerDoesNotBringAStateBack) {
  Message old = LoneCore::From(5, MessageType::kHeartbeatAnswer, 2);
  old.to = ReplicaId(1);
  old.context = 1;
  old.commit = Position(3);
  group_[5].StateIsSound(false);
  group_.Run(100ms);
  group_.Deliver(old);
  EXPECT_FALSE(group_[1].peers().back().has_state);
}

TEST_F(CoverTest, VotersAreNotRemovedUntilEachMajorityWouldStillHaveAState) {
  for (const uint64_t id : {4, 5}) group_[id].StateIsSound(false);
  group_.Run(200ms);
  ASSERT_TRUE(group_.Change(1, {1, 2, 4, 5}, {}).ok());
  group_.Run(200ms);
  EXPECT_EQ(group_.Change(1, {1, 4, 5}, {}).refusal, Refusal::kTooFewStates);
  group_[4].StateIsSound(true);
  group_.Run(200ms);
  EXPECT_TRUE(group_.Change(1, {1, 4, 5}, {}).ok());
}

TEST_F(CoverTest, ALearnerWithoutAStateIsNotPromoted) {
  ASSERT_TRUE(group_.Change(1, {1, 2, 3, 4}, {5}).ok());
  group_[5].StateIsSound(false);
  group_.Run(200ms);
  EXPECT_EQ(group_.Change(1, {1, 2, 3, 4, 5}, {}).refusal, Refusal::kLearnerBehind);
}

}  // namespace
}  // namespace terrane::raft
