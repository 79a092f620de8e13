// Slow and hanging disks, and links that work one way.
#include <gtest/gtest.h>

#include <algorithm>

#include "raft/lone_core.h"

namespace terrane::raft {
namespace {

// Replica 1 leads, and all disks are watched.
class SlowDiskTest : public ::testing::Test {
 protected:
  void Begin(uint64_t voters) {
    voters_ = voters;
    group_.emplace(voters);
    group().Elect(1);
    SetAll(0ms);
    group().Run(200ms);
  }
  Group& group() { return *group_; }
  void SetAll(MonotonicTime sync_time) {
    for (uint64_t id = 1; id <= voters_; ++id) group().SetSyncTime(id, sync_time);
  }
  // 0: none.
  uint64_t Serving() {
    for (uint64_t id = voters_; id >= 1; --id) {
      if (group().IsUp(id) && group()[id].ReadyToServe()) return id;
    }
    return 0;
  }
  // How long it takes until a replica other than `old` serves; at most a minute.
  MonotonicTime AwaitOther(uint64_t old) {
    const MonotonicTime began = group().now();
    while ((Serving() == 0 || Serving() == old) && group().now() - began < 60s) group().Run(10ms);
    return group().now() - began;
  }
  // How long one write at this leader takes; at most a minute.
  MonotonicTime Write(uint64_t id) {
    const MonotonicTime began = group().now();
    const ProposeResult proposed = group().Propose(id, "w");
    EXPECT_TRUE(proposed.ok()) << ToString(proposed.refusal);
    group().Settle();
    while (group()[id].applied() < proposed.first && group().now() - began < 60s) group().Run(10ms);
    return group().now() - began;
  }

 private:
  uint64_t voters_ = 0;
  std::optional<Group> group_;
};

TEST_F(SlowDiskTest, AWriteCostsOneSyncAndNoElectionWhenAllDisksAreSlow) {
  for (const MonotonicTime sync_time : {400ms, 2000ms}) {
    Begin(3);
    SetAll(sync_time);
    for (int i = 0; i < 10; ++i) {
      EXPECT_LE(Write(1), sync_time + 10ms);
      EXPECT_GT(group()[1].LeaseUntil(), group().now());
      group().Run(100ms);
    }
    EXPECT_EQ(group()[1].term(), Term(2));
  }
}

TEST_F(SlowDiskTest, AnIdleFollowerIsMeasuredBeforeItIsTakenForFaster) {
  Begin(3);
  SetAll(2s);
  // The leader notices first.
  group().SetStoreWait(1, 2s);
  group().Run(15s);
  EXPECT_EQ(Serving(), 1u);
  EXPECT_EQ(group()[1].term(), Term(2));
}

TEST_F(SlowDiskTest, AnIdleReplicaNoticesThatItsDiskHangsAndThatItIsFastAgain) {
  Begin(3);
  group().SetSyncTime(3, 1h);
  group().Run(21s);
  EXPECT_TRUE(group()[3].disk().IsSlow());
  group().SetSyncTime(3, 0ms);
  group().Run(1100ms);
  EXPECT_FALSE(group()[3].disk().IsSlow());
  EXPECT_EQ(group()[1].term(), Term(2));
}

TEST_F(SlowDiskTest, ADeadLeaderIsReplacedWhenAllDisksAreSlow) {
  for (const uint64_t voters : {3, 5}) {
    for (const MonotonicTime sync_time : {400ms, 2000ms}) {
      for (const bool is_known : {true, false}) {
        Begin(voters);
        SetAll(sync_time);
        if (is_known) Write(1);
        group().Crash(1);
        // The candidate's vote, those of the others, and the first entry. Disks that were idle may cost a split vote.
        EXPECT_LE(AwaitOther(1), (is_known ? 3 : 8) * sync_time + (is_known ? 1300ms : 2500ms)) << voters;
      }
    }
  }
}

TEST_F(SlowDiskTest, AFastCandidateWinsWithVotesThatTakeLongerThanItsTimeout) {
  Begin(3);
  group().SetSyncTime(3, 5s);
  Write(1);
  group().Run(5s);
  group().Crash(1);
  EXPECT_LE(AwaitOther(1), 11s);
  EXPECT_EQ(group()[2].term(), Term(3));
}

TEST_F(SlowDiskTest, T56_ALeaderWhoseDiskHangsPassesItsLeadershipOn) {
  Begin(3);
  group().SetSyncTime(1, 1h);
  group().Propose(1, "a");
  EXPECT_LE(AwaitOther(1), 500ms);
  EXPECT_EQ(group().AppliedData(Serving()), "a");
}

TEST_F(SlowDiskTest, T56_ALeaderWhoseStoreHangsPassesItsLeadershipOn) {
  Begin(3);
  group().SetStoreWait(1, 700ms);
  EXPECT_LE(AwaitOther(1), 200ms);
}

TEST_F(SlowDiskTest, T56_ALeaderWhoseDiskHangsStepsDownIfItsTransferFails) {
  Begin(3);
  group().SetSyncTime(1, 1h);
  group().Propose(1, "a");
  const MonotonicTime began = group().now();
  while (group()[1].IsLeader() && group().now() - began < 2s) {
    group().Run(10ms);
    // This leader is the next to be ticked, so that its messages can be seen before they are delivered.
    group().Pass(40ms);
    group().Tick(1);
    group().Drop([](const Message& message) { return message.type == MessageType::kTimeoutNow; });
    group().Settle();
  }
  EXPECT_LE(AwaitOther(1), 700ms);
}

TEST_F(SlowDiskTest, ASlowLeaderStaysIfTheMajorityWouldWaitForASlowDiskAnyway) {
  Begin(3);
  group().SetSyncTime(1, 1h);
  group().SetSyncTime(2, 1h);
  group().Propose(1, "a");
  group().Run(5s);
  EXPECT_GT(group()[1].LeaseUntil(), group().now()) << "reads continue";
}

TEST_F(SlowDiskTest, StoresThatAreSlowOnlyUnderTheLeadersReadsDoNotPassTheLeadershipRound) {
  Begin(3);
  for (int i = 0; i < 20; ++i) {
    for (uint64_t id = 1; id <= 3; ++id) group().SetStoreWait(id, group()[id].IsLeader() ? 2s : 0s);
    group().Run(1s);
  }
  EXPECT_EQ(group()[1].term(), Term(4)) << "each replica has tried once";
}

TEST_F(SlowDiskTest, NoTransferGoesToASlowerDisk) {
  Begin(3);
  group().SetSyncTime(2, 400ms);
  Write(1);
  group().Run(500ms);
  EXPECT_EQ(group()[1].TransferLeadership(ReplicaId(2), group().now()), Refusal::kNoSuchTarget);
  EXPECT_EQ(group()[1].TransferLeadership(ReplicaId(), group().now()), Refusal::kNone);
  AwaitOther(1);
  EXPECT_EQ(Serving(), 3u);
}

TEST_F(SlowDiskTest, ATransferAmongSlowDisksWaitsForThem) {
  Begin(3);
  SetAll(2s);
  Write(1);
  EXPECT_EQ(group()[1].TransferLeadership(ReplicaId(3), group().now()), Refusal::kNone);
  group().Run(1900ms);
  EXPECT_EQ(group().Propose(1, "outdates the target's log").refusal, Refusal::kTransferring);
  EXPECT_LE(AwaitOther(1), 4200ms);
  EXPECT_EQ(Serving(), 3u);
}

TEST_F(SlowDiskTest, ALinkThatWorksOneWayCostsAtMostAFailover) {
  for (const MonotonicTime sync_time : {0ms, 2000ms}) {
    for (const bool is_deaf : {true, false}) {
      Begin(3);
      SetAll(sync_time);
      Write(1);
      for (const uint64_t other : {2, 3}) is_deaf ? group().CutOneWay(other, 1) : group().CutOneWay(1, other);
      EXPECT_LE(AwaitOther(1), sync_time == 0ms ? 1500ms : 14s);
      const uint64_t leader = Serving();
      group().Run(10s);
      EXPECT_EQ(Serving(), leader);
      EXPECT_EQ(group()[leader].term(), Term(3));
    }
  }
}

bool Contains(const std::vector<Message>& messages, MessageType type) {
  return std::ranges::find(messages, type, &Message::type) != messages.end();
}

TEST(SlowElectionTest, AHeartbeatOfANewTermIsAnsweredBeforeTheTermIsSynced) {
  LoneCore follower(3, 2, {2});
  follower.Step(LoneCore::From(2, MessageType::kHeartbeat, 5));
  EXPECT_TRUE(Contains(follower.Unsynced(), MessageType::kHeartbeatAnswer));
}

TEST(SlowElectionTest, FailedElectionsBackOffButThePromiseToALeaderStaysTheSame) {
  LoneCore core(3, 2, {2});
  std::vector<MonotonicTime> waits;
  for (int i = 0; i < 8; ++i) {
    core.Step(LoneCore::From(2, MessageType::kTimeoutNow, core.core->term().value()));
    core.Synced();
    waits.push_back(core.core->NextTick() - core.now);
  }
  EXPECT_LE(waits[1], 600ms);
  EXPECT_GE(waits[7], 2400ms);
  EXPECT_LE(waits[7], 4800ms);
  const uint64_t term = core.core->term().value();
  core.Step(LoneCore::From(2, MessageType::kHeartbeat, term));
  EXPECT_LE(core.core->NextTick() - core.now, 600ms);
  core.now += 299ms;
  core.Step(LoneCore::Vote(3, term + 1, 2, 2));
  EXPECT_FALSE(Contains(core.Synced(), MessageType::kVoteAnswer));
  core.now += 1ms;
  core.Step(LoneCore::Vote(3, term + 1, 2, 2));
  EXPECT_TRUE(Contains(core.Synced(), MessageType::kVoteAnswer));
}

// Such peers send no delay.
TEST(SlowElectionTest, AnOlderProgramIsJudgedByItsAcknowledgements) {
  for (const MonotonicTime acknowledged_after : {5ms, 400ms}) {
    LoneCore leader(3, 2, {2});
    leader.Lead();
    leader.Synced();
    leader.now += acknowledged_after;
    for (const uint64_t id : {2, 3}) {
      Message answer = LoneCore::From(id, MessageType::kAppendAnswer, 3);
      answer.index = leader.core->last_index();
      leader.Step(answer);
    }
    leader.now += 50ms;
    leader.core->NoteDisk({.log_delay = 400ms}, leader.now);
    leader.core->Tick(leader.now);
    EXPECT_EQ(Contains(leader.Synced(), MessageType::kTimeoutNow), acknowledged_after == 5ms);
  }
}

TEST(SlowElectionTest, ASlowReplicaTakesNoLeadershipFromAnOlderProgram) {
  LoneCore follower(3, 2, {2});
  follower.core->NoteDisk({.log_delay = 400ms}, follower.now);
  follower.Step(LoneCore::From(2, MessageType::kTimeoutNow, 2));
  EXPECT_EQ(follower.core->role(), RoleName::kFollower);
}

}  // namespace
}  // namespace terrane::raft
