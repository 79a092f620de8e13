// Three replicas in one process over the transport in memory.
#include <atomic>
#include <future>
#include <thread>

#include "absl/strings/match.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/replication/transport.h"
#include "support/replica_group.h"
#include "support/time_limits.h"

namespace terrane::replication {
namespace {

using testing::Await;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using testing::ReplicaGroup;

// For tests with many elections.
void Hasty(ReplicatedLog::Options* options) {
  options->timeouts.heartbeat = std::chrono::milliseconds(10) * testing::kSlowness;
  options->timeouts.election_min = std::chrono::milliseconds(60) * testing::kSlowness;
  options->timeouts.election_max = std::chrono::milliseconds(120) * testing::kSlowness;
}

TEST(GroupTest, ElectsOneAndReplicates) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t leader = group.Leader();
  ASSERT_NE(leader, 0u);
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(group.Propose(leader, std::to_string(i)).outcome, ProposeOutcome::kApplied);
  }
  EXPECT_TRUE(group.AwaitEqual(20));
  EXPECT_TRUE(Await([&] { return group[leader].log->HasLease(); }));
}

TEST(GroupTest, AFollowerRefusesAndNamesTheLeader) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t leader = group.Leader();
  const uint64_t follower = leader % 3 + 1;
  ASSERT_TRUE(Await([&] { return group[follower].log->Leader().leader == ReplicaId(leader); }));
  ProposeResult result = group.Propose(follower, "x");
  EXPECT_EQ(result.outcome, ProposeOutcome::kNotInLog);
  EXPECT_EQ(result.leader, ReplicaId(leader));
  std::atomic<bool> refused{false};
  group[follower].log->ReadIndex([&](absl::Status status) { refused = absl::IsUnavailable(status); });
  EXPECT_TRUE(Await([&] { return refused.load(); }));
}

TEST(GroupTest, ADeadLeaderIsReplacedAndNothingIsLost) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t first = group.Leader();
  for (int i = 0; i < 10; ++i) ASSERT_EQ(group.Propose(first, "a").outcome, ProposeOutcome::kApplied);
  const auto began = std::chrono::steady_clock::now();
  group.Stop(first);
  const uint64_t second = group.Leader();
  const auto took = std::chrono::steady_clock::now() - began;
  ASSERT_NE(second, 0u);
  EXPECT_TRUE(testing::InTime(took, std::chrono::seconds(3)));
  EXPECT_EQ(group[second].machine.Data().size(), 10u);
  EXPECT_EQ(group.Propose(second, "b").outcome, ProposeOutcome::kApplied);
  ASSERT_TRUE(group.Start(first).ok());
  EXPECT_TRUE(group.AwaitEqual(11));
}

TEST(GroupTest, LeadershipIsHandedOn) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t first = group.Leader();
  ASSERT_EQ(group.Propose(first, "a").outcome, ProposeOutcome::kApplied);
  EXPECT_TRUE(group[first].log->TransferLeadership().ok());
  const uint64_t second = group.Leader(first);
  EXPECT_NE(second, 0u);
  EXPECT_TRUE(Await([&] { return !group[first].machine.Leads().has_value(); }));
  EXPECT_TRUE(Await([&] { return group[second].machine.Leads().has_value(); }));
}

TEST(GroupTest, T47_ANewLeaderServesNothingBeforeItsNoOpIsApplied) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t first = group.Leader();
  ASSERT_EQ(group.Propose(first, "a").outcome, ProposeOutcome::kApplied);
  ASSERT_TRUE(group.AwaitEqual(1));
  for (uint64_t id = 1; id <= 3; ++id) {
    if (id != first) group[id].machine.Hold(true);  // elected, yet its state cannot get there
  }
  group.Stop(first);
  uint64_t second = 0;
  ASSERT_TRUE(Await([&] {
    for (uint64_t id = 1; id <= 3; ++id) {
      if (id != first && group[id].log->Leader().is_leader) second = id;
    }
    return second != 0;
  }));
  EXPECT_FALSE(group[second].log->Leader().ready_to_serve);
  EXPECT_FALSE(group[second].log->HasLease());
  EXPECT_FALSE(group[second].machine.Leads().has_value());
  std::atomic<bool> refused{false};
  group[second].log->Propose(group[second].log->Leader().term, "x",
                             [&](ProposeResult result) { refused = result.outcome != ProposeOutcome::kApplied; });
  for (uint64_t id = 1; id <= 3; ++id) group[id].machine.Hold(false);
  EXPECT_TRUE(Await([&] { return refused.load(); }));
  EXPECT_NE(group.Leader(), 0u);
}

TEST(GroupTest, T48_AnOldLeaderBackInOfficeDoesNotTakeItsOldProposals) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t first = group.Leader();
  const Term old = group[first].log->Leader().term;
  EXPECT_TRUE(group[first].log->TransferLeadership().ok());
  const uint64_t second = group.Leader(first);
  ASSERT_NE(second, 0u);
  ASSERT_EQ(group.Propose(second, "newer").outcome, ProposeOutcome::kApplied);
  // The first one leads again: nobody else can.
  ASSERT_TRUE(group.AwaitEqual(1));
  group.network().Isolate(ReplicaId(6 - first - second), group.ids());
  ASSERT_TRUE(Await([&] {
    EXPECT_TRUE(group[second].log->TransferLeadership().ok());
    return group[first].log->Leader().ready_to_serve;
  }));
  ProposeResult result = group.Propose(first, old, "older");
  EXPECT_EQ(result.outcome, ProposeOutcome::kNotInLog);
  EXPECT_THAT(group[first].machine.Data(), ElementsAre("newer"));
}

TEST(GroupTest, AnIsolatedLeadersProposalIsAnsweredAsUnknownAndLeavesNoTrace) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t first = group.Leader();
  group.network().Isolate(ReplicaId(first), group.ids());
  ProposeResult lost = group.Propose(first, "lost");
  EXPECT_EQ(lost.outcome, ProposeOutcome::kUnknown);
  EXPECT_TRUE(absl::IsAborted(lost.status));
  const uint64_t second = group.Leader(first);
  ASSERT_EQ(group.Propose(second, "kept").outcome, ProposeOutcome::kApplied);
  group.network().Heal();
  EXPECT_TRUE(group.AwaitEqual(1));
  EXPECT_THAT(group[first].machine.Data(), ElementsAre("kept"));
}

TEST(GroupTest, WhatTheLeaderAloneHasOnDiskIsToldBeforeItIsCommitted) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t leader = group.Leader();
  std::atomic<bool> hold{true};
  for (uint64_t id = 1; id <= 3; ++id) {
    if (id == leader) continue;
    group[id].disk.SetSyncHook([&](const auto&) { Await([&] { return !hold; }, std::chrono::seconds(60)); });
  }
  std::mutex mutex;
  std::vector<std::string> told;
  const auto tell = [&](const std::string& what) {
    std::lock_guard lock(mutex);
    told.push_back(what);
  };
  const auto so_far = [&] {
    std::lock_guard lock(mutex);
    return told;
  };
  const Term term = group[leader].log->Leader().term;
  for (const std::string name : {"a", "b"}) {
    group[leader].log->Propose(term, name, [&tell, name](const ProposeResult&) { tell(name + " is done"); },
                               {.tell = [&tell, name] { tell(name); }, .when_synced = true});
  }
  EXPECT_TRUE(Await([&] { return so_far().size() == 2; }));
  EXPECT_THAT(so_far(), ElementsAre("a", "b"));
  // This one waits until it is committed.
  group[leader].log->Propose(term, "c", [&tell](const ProposeResult&) { tell("c is done"); },
                             {.tell = [&tell] { tell("c"); }});
  EXPECT_FALSE(Await([&] { return so_far().size() > 2; }, std::chrono::milliseconds(50)));
  hold = false;
  EXPECT_TRUE(Await([&] { return so_far().size() == 6; }));
  std::vector<std::string> rest = so_far();
  rest.erase(rest.begin(), rest.begin() + 2);
  EXPECT_LT(std::find(rest.begin(), rest.end(), "c"), std::find(rest.begin(), rest.end(), "c is done"));
  std::erase(rest, "c");
  EXPECT_THAT(rest, ElementsAre("a is done", "b is done", "c is done"));
  for (uint64_t id = 1; id <= 3; ++id) group[id].disk.SetSyncHook(nullptr);
}

TEST(GroupTest, ReadIndexOfADeposedLeaderFails) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t first = group.Leader();
  group.network().Isolate(ReplicaId(first), group.ids());
  std::atomic<int> refused{0};
  group[first].log->ReadIndex([&](absl::Status status) { refused = status.ok() ? -1 : 1; });
  EXPECT_TRUE(Await([&] { return refused != 0; }));
  EXPECT_EQ(refused, 1);
  EXPECT_TRUE(Await([&] { return !group[first].log->HasLease(); }));
}

TEST(GroupTest, T75_NothingIsAppliedBeforeItIsOnTheOwnDisk) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t leader = group.Leader();
  ASSERT_EQ(group.Propose(leader, "a").outcome, ProposeOutcome::kApplied);
  ASSERT_TRUE(group.AwaitEqual(1));
  const uint64_t slow = leader % 3 + 1;
  std::atomic<bool> hold{true};
  group[slow].disk.SetSyncHook([&](const auto&) { Await([&] { return !hold; }, std::chrono::seconds(60)); });
  for (int i = 0; i < 5; ++i) ASSERT_EQ(group.Propose(leader, "b").outcome, ProposeOutcome::kApplied);
  // A majority has committed; the slow follower knows it, and has synced nothing.
  const uint64_t third = 6 - leader - slow;
  ASSERT_TRUE(Await([&] { return group[third].machine.Data().size() == 6; }));
  std::this_thread::sleep_for(std::chrono::milliseconds(200));
  EXPECT_EQ(group[slow].machine.Data().size(), 1u);
  hold = false;
  EXPECT_TRUE(group.AwaitEqual(6));
  group[slow].disk.SetSyncHook(nullptr);
}

TEST(GroupTest, T56_ALeaderWhoseDiskHangsHandsOn) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t first = group.Leader();
  ASSERT_EQ(group.Propose(first, "a").outcome, ProposeOutcome::kApplied);
  std::atomic<bool> hold{true};
  group[first].disk.SetSyncHook([&](const auto&) { Await([&] { return !hold; }, std::chrono::seconds(60)); });
  const auto began = std::chrono::steady_clock::now();
  std::atomic<bool> answered{false};
  group[first].log->Propose(group[first].log->Leader().term, "b", [&](ProposeResult) { answered = true; });
  const uint64_t second = group.Leader(first);
  ASSERT_NE(second, 0u);
  EXPECT_TRUE(testing::InTime(std::chrono::steady_clock::now() - began, std::chrono::seconds(3)));
  EXPECT_EQ(group.Propose(second, "c").outcome, ProposeOutcome::kApplied);
  hold = false;
  EXPECT_TRUE(Await([&] { return answered.load(); }));
  EXPECT_TRUE(group.AwaitEqual(2));
  group[first].disk.SetSyncHook(nullptr);
}

TEST(GroupTest, T56_ALeaderWhoseDiskHangsInACutHandsOn) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  size_t proposed = 0;
  ASSERT_TRUE(Await([&] {
    group.ProposeSomewhere(std::string(4000, 'x'));
    ++proposed;
    return group[group.Leader()].log->Statistics().segments >= 2;
  }));
  const uint64_t first = group.Leader();
  std::atomic<bool> hold{true};
  group[first].disk.SetSyncHook([&](const auto&) { Await([&] { return !hold; }, std::chrono::seconds(60)); });
  const auto began = std::chrono::steady_clock::now();
  std::atomic<bool> cut{false};
  group[first].log->CutLog([&](const absl::Status& status) { cut = status.ok(); });
  const uint64_t second = group.Leader(first);
  EXPECT_NE(second, 0u);
  EXPECT_TRUE(testing::InTime(std::chrono::steady_clock::now() - began, std::chrono::seconds(3)));
  hold = false;
  EXPECT_TRUE(Await([&] { return cut.load(); }));
  ASSERT_TRUE(group.ProposeSomewhere("c"));
  EXPECT_TRUE(group.AwaitEqual(proposed + 1));
  group[first].disk.SetSyncHook(nullptr);
}

// A peer's new start must be stored before it is acknowledged.
TEST(GroupTest, HeartbeatsContinueWhileAllDisksHangAndAPeerStarts) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  ASSERT_TRUE(group.ProposeSomewhere("a"));
  ASSERT_TRUE(group.AwaitEqual(1));
  const uint64_t leader = group.Leader();
  const uint64_t restarted = leader % 3 + 1;
  const uint64_t other = 6 - leader - restarted;
  group.Stop(restarted);
  std::atomic<bool> hold{true};
  std::atomic<int> storing{0};
  for (const uint64_t id : {leader, other}) {
    group[id].disk.SetSyncHook([&](const auto& path) {
      if (path.filename() == "peers.new") ++storing;
      Await([&] { return !hold; }, std::chrono::seconds(60));
    });
  }
  ASSERT_TRUE(group.Start(restarted).ok());
  const uint64_t start = group[restarted].log->Statistics().start_number;
  EXPECT_TRUE(Await([&] { return storing == 2; }));
  std::atomic<int> answers{0};
  std::atomic<bool> acknowledged{false};
  group.network().SetBatchHook([&](const PeerBatch& batch, bool) {
    if (batch.acknowledged.start == start) acknowledged = true;
    for (const raft::Message& message : batch.messages) {
      if (message.type == raft::MessageType::kHeartbeatAnswer && batch.from == ReplicaId(other)) ++answers;
    }
    return true;
  });
  EXPECT_TRUE(Await([&] { return answers >= 20; }));
  EXPECT_FALSE(acknowledged) << "the start is on no disk";
  hold = false;
  EXPECT_TRUE(Await([&] { return acknowledged.load(); }));
  EXPECT_TRUE(group.ProposeSomewhere("b"));
  EXPECT_TRUE(group.AwaitEqual(2));
  group.StopAll();
}

// No other replica can take over.
TEST(GroupTest, T56_ALeaderWhoseDiskComesBackFromACutGoesOn) {
  ReplicaGroup group(1);
  ASSERT_TRUE(group.StartAll().ok());
  ASSERT_TRUE(Await([&] {
    group.ProposeSomewhere(std::string(4000, 'x'));
    return group[1].log->Statistics().segments >= 2;
  }));
  std::atomic<bool> hold{true};
  group[1].disk.SetSyncHook([&](const auto&) { Await([&] { return !hold; }, std::chrono::seconds(60)); });
  std::atomic<bool> cut{false};
  group[1].log->CutLog([&](const absl::Status& status) { cut = status.ok(); });
  const auto slow = Timeouts().slow_disk * testing::kSlowness;
  EXPECT_TRUE(Await([&] { return group[1].log->Condition().sync_ms() > slow.count(); }))
      << "it does not notice that its disk hangs";
  EXPECT_TRUE(group[1].log->HasLease()) << "reads need no disk";
  hold = false;
  EXPECT_TRUE(Await([&] { return cut.load(); }));
  EXPECT_TRUE(Await([&] { return group.Propose(1, "y").outcome == ProposeOutcome::kApplied; }));
  group[1].disk.SetSyncHook(nullptr);
}

// What the others have committed is not applied here yet: a read that waits for it sees an old state when the log
// stops.
TEST(GroupTest, AReadThatWaitsIsNotAnsweredByAStop) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t leader = group.Leader();
  ASSERT_EQ(group.Propose(leader, "a").outcome, ProposeOutcome::kApplied);
  replication::ReplicatedLog* log = group[leader].log.get();
  std::atomic<bool> hold{true};
  // The leader also writes entries of its own, which name the founders. Those must not be held up.
  const std::string entry = "the entry that stays in the leader's cache";
  testing::FaultFileSystem& disk = group[leader].disk;
  disk.SetSyncHook([&](const auto& path) {
    if (disk.Content(path).find(entry) == std::string::npos) return;
    Await([&] { return !hold; }, std::chrono::seconds(60));
  });
  log->Propose(log->Leader().term, entry, [](ProposeResult) {});
  // By the others, of whom one hears of it from the leader.
  ASSERT_TRUE(Await([&] { return group[leader % 3 + 1].machine.Data().size() == 2; }));
  std::promise<absl::Status> read;
  log->ReadIndex([&](absl::Status status) { read.set_value(std::move(status)); });
  // Confirmed, by an answer to a heartbeat that was sent after it.
  const auto asked = std::chrono::steady_clock::now();
  const auto rounds = 2 * replication::Timeouts().heartbeat * testing::kSlowness;
  ASSERT_TRUE(Await([&] {
    const auto members = log->Members();
    return std::any_of(members.begin(), members.end(), [&](const MemberStatus& member) {
      return !member.leads && std::chrono::steady_clock::now() - member.silent > asked + rounds;
    });
  }));
  std::thread stop([&] { log->Stop(); });
  // Nothing that comes from the disk now is applied any more.
  auto stopped = std::make_shared<std::atomic<bool>>(false);
  EXPECT_TRUE(Await([&] {
    log->Propose(log->Leader().term, "c", [stopped](ProposeResult result) {
      if (absl::StrContains(result.status.message(), "has stopped")) *stopped = true;
    });
    return stopped->load();
  }));
  hold = false;
  stop.join();
  EXPECT_EQ(group[leader].machine.Data().size(), 1u);
  EXPECT_EQ(read.get_future().get().code(), absl::StatusCode::kUnavailable);
  group[leader].disk.SetSyncHook(nullptr);
}

TEST(GroupTest, T51_LastWeeksDiskIsRefused) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  group.Stop(2);
  const auto last_week = group[2].disk.Image();
  const Position applied = group[2].machine.Applied();
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(group.Start(2).ok());
    ASSERT_TRUE(group.ProposeSomewhere("x"));
    ASSERT_TRUE(group.AwaitEqual(static_cast<size_t>(i) + 1));
    group.Stop(2);
  }
  group[2].disk.Restore(last_week);
  group[2].machine.SetApplied(applied);
  ASSERT_TRUE(group.Start(2).ok());
  EXPECT_TRUE(Await([&] { return !group[2].Fatal().ok(); }));
  EXPECT_THAT(group[2].Fatal().ToString(), HasSubstr("is an old copy"));
}

TEST(GroupTest, T51_AnOldCopyIsRefusedAfterItsPeersHaveRestarted) {
  bool lists_only_itself = false;  // as a node of `terrane serve` does
  ReplicaGroup group(3, [&](ReplicatedLog::Options* options) {
    if (!lists_only_itself) return;
    options->members = {{options->identity.replica, ""}};
    options->join = true;
  });
  ASSERT_TRUE(group.StartAll().ok());
  ASSERT_TRUE(group.ProposeSomewhere("x"));
  ASSERT_TRUE(group.AwaitEqual(1));
  group.Stop(2);
  const auto copy = group[2].disk.Image();
  const Position applied = group[2].machine.Applied();
  ASSERT_TRUE(group.Start(2).ok());
  ASSERT_TRUE(group.ProposeSomewhere("y"));
  ASSERT_TRUE(group.AwaitEqual(2));
  for (const int replica : {2, 1, 3}) group.Stop(replica);
  group[2].disk.Restore(copy);
  group[2].machine.SetApplied(applied);
  lists_only_itself = true;
  for (const int replica : {1, 3, 2}) ASSERT_TRUE(group.Start(replica).ok());
  EXPECT_TRUE(Await([&] { return !group[2].Fatal().ok(); }));
  EXPECT_THAT(group[2].Fatal().ToString(), HasSubstr("is an old copy"));
}

TEST(GroupTest, T51_AnEmptyDirectoryUnderAnOldIdIsRefused) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  ASSERT_TRUE(group.ProposeSomewhere("x"));
  ASSERT_TRUE(group.AwaitEqual(1));
  group.Stop(3);
  group[3].disk.Restore({});
  group[3].machine.SetApplied(Position(0));
  ASSERT_TRUE(group.Start(3).ok());
  EXPECT_TRUE(Await([&] { return !group[3].Fatal().ok(); }));
  EXPECT_THAT(group[3].Fatal().ToString(), HasSubstr("an empty one under an old id"));
}

// A member that says what the test wants and remembers what it is told.
class ScriptedMember : private PeerReceiver {
 public:
  ScriptedMember(testing::MemoryNetwork* network, ReplicaId self)
      : self_(self), transport_(network->MakeTransport(self, FileSystem::System())) {
    transport_->Start(this);
  }
  ~ScriptedMember() override { transport_->Stop(); }
  void Send(ReplicaId to, StartId acknowledged, raft::Message message) {
    message.from = self_;
    message.to = to;
    PeerBatch batch{.cluster = "c1", .group = "g", .from = self_, .to = to, .start = {99, 1}};
    batch.acknowledged = acknowledged;
    batch.messages.push_back(std::move(message));
    transport_->Send(std::move(batch), true);
  }
  bool Received(raft::MessageType type) {
    std::lock_guard lock(mutex_);
    return received_.contains(type);
  }

 private:
  void OnBatch(PeerBatch batch) override {
    std::lock_guard lock(mutex_);
    for (const raft::Message& message : batch.messages) received_.insert(message.type);
  }
  void OnCheckpointWanted(ReplicaId, Position, const std::string&,
                          std::function<void(absl::StatusOr<std::shared_ptr<const Checkpoint>>)> done) override {
    done(absl::UnavailableError("none"));
  }

  const ReplicaId self_;
  std::mutex mutex_;
  std::set<raft::MessageType> received_;
  std::unique_ptr<Transport> transport_;
};

TEST(GroupTest, T51_AReplicaNeitherVotesNorCampaignsBeforeAPeerHasHeardOfItsStart) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.Start(1).ok());
  ScriptedMember candidate(&group.network(), ReplicaId(2));
  const LogStatistics one = group[1].log->Statistics();
  raft::Message vote;
  vote.type = raft::MessageType::kVote;
  vote.term = Term(5);
  vote.index = Position(100);
  vote.log_term = Term(5);
  const auto until = std::chrono::steady_clock::now() + std::chrono::milliseconds(800) * testing::kSlowness;
  while (std::chrono::steady_clock::now() < until) {
    candidate.Send(ReplicaId(1), StartId(), vote);
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  EXPECT_FALSE(candidate.Received(raft::MessageType::kVoteAnswer));
  EXPECT_FALSE(candidate.Received(raft::MessageType::kPreVote));
  EXPECT_TRUE(Await([&] {
    candidate.Send(ReplicaId(1), {one.incarnation, one.start_number}, vote);
    return candidate.Received(raft::MessageType::kVoteAnswer);
  }));
}

TEST(GroupTest, AFollowerBehindTheCutGetsACheckpoint) {
  ReplicaGroup group(3, [](auto* options) { options->keep_bytes = 128 << 10; });
  ASSERT_TRUE(group.StartAll().ok());
  ASSERT_TRUE(group.ProposeSomewhere("first"));
  ASSERT_TRUE(group.AwaitEqual(1));
  group.Stop(3);
  const Position behind = group[3].machine.Applied();
  int proposed = 1;
  ASSERT_TRUE(Await([&] {
    group.ProposeSomewhere(std::string(4000, 'x'));
    ++proposed;
    return group[group.Leader()].log->Statistics().first.value() > behind.value() + 1;
  }));
  ASSERT_TRUE(group.Start(3).ok());
  EXPECT_TRUE(group.AwaitEqual(static_cast<size_t>(proposed)));
  EXPECT_GE(group[3].machine.installs(), 1);
  EXPECT_TRUE(Await([&] { return group[3].log->Statistics().snapshots_installed >= 1; }));
  // And it goes on, also after a restart.
  ASSERT_TRUE(group.ProposeSomewhere("y"));
  EXPECT_TRUE(group.AwaitEqual(static_cast<size_t>(proposed) + 1));
  group.Stop(3);
  ASSERT_TRUE(group.Start(3).ok());
  ASSERT_TRUE(group.ProposeSomewhere("z"));
  EXPECT_TRUE(group.AwaitEqual(static_cast<size_t>(proposed) + 2));
}

TEST(GroupTest, ACrashAtAnyPlaceOfAnInstallationIsNoObstacle) {
  for (int n = 1; n <= 12; ++n) {
    SCOPED_TRACE(n);
    ReplicaGroup group(3, [](auto* options) {
      Hasty(options);
      options->keep_bytes = 64 << 10;
    });
    std::mt19937_64 random(static_cast<uint64_t>(n));
    ASSERT_TRUE(group.StartAll().ok());
    ASSERT_TRUE(group.ProposeSomewhere("first"));
    ASSERT_TRUE(group.AwaitEqual(1));
    group.Stop(3);
    int proposed = 1;
    ASSERT_TRUE(Await([&] {
      group.ProposeSomewhere(std::string(16'000, 'x'));
      ++proposed;
      return group[group.Leader()].log->Statistics().first.value() > 10;
    }));
    ASSERT_TRUE(group.Start(3).ok());
    group[3].disk.FailSync(n);
    Await([&] { return !group[3].Fatal().ok() || group[3].machine.Data().size() >= static_cast<size_t>(proposed); },
          std::chrono::milliseconds(500));
    group[3].disk.FailSync(0);
    group.PowerCut(3, &random);
    absl::Status restarted = group.Start(3);
    ASSERT_TRUE(restarted.ok()) << restarted;
    EXPECT_TRUE(group.AwaitEqual(static_cast<size_t>(proposed)));
  }
}

// A race between the apply thread and this one, to see that a run under ThreadSanitizer can fail:
//   ./build/tsan/tests/replication/replication_test --gtest_also_run_disabled_tests --gtest_filter='*PlantedRace'
TEST(GroupTest, DISABLED_PlantedRace) {
  ReplicaGroup group(3);
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t leader = group.Leader();
  const Term term = group[leader].log->Leader().term;
  int unguarded = 0;
  std::atomic<int> answered{0};
  for (int i = 0; i < 100; ++i) {
    group[leader].log->Propose(term, "x", [&](ProposeResult) {
      ++unguarded;
      answered.fetch_add(1, std::memory_order_relaxed);
    });
    ++unguarded;
  }
  EXPECT_TRUE(Await([&] { return answered.load(std::memory_order_relaxed) == 100; }));
}

// Power cuts of one, two or all replicas at random instants: what was acknowledged is there, everywhere, in order.
int GroupPowerCutRun(uint64_t seed, bool plant_no_sync) {
  std::mt19937_64 random(seed);
  ReplicaGroup group(3, [](auto* options) {
    options->segment_bytes = 8 << 10;
    options->keep_bytes = 32 << 10;
    Hasty(options);
  });
  if (!group.StartAll().ok()) return -1;
  std::mutex mutex;
  std::vector<std::string> acknowledged;
  int next = 0;
  for (int round = 0; round < 3; ++round) {
    const uint64_t leader = group.Leader();
    if (leader == 0) return -1;
    if (plant_no_sync) {
      for (uint64_t id = 1; id <= 3; ++id) group[id].disk.IgnoreSyncs(true);
    }
    const Term term = group[leader].log->Leader().term;
    std::atomic<int> answered{0};
    std::atomic<bool> cut{false};
    const int writes = static_cast<int>(1 + random() % 40);
    for (int i = 0; i < writes; ++i) {
      std::string entry = std::to_string(next++) + std::string(random() % 500, '.');
      group[leader].log->Propose(term, entry, [&, entry](ProposeResult result) {
        std::lock_guard lock(mutex);
        if (result.outcome == ProposeOutcome::kApplied && !cut) acknowledged.push_back(entry);
        ++answered;
      });
    }
    const int until = static_cast<int>(random() % static_cast<uint64_t>(writes));
    Await([&] { return answered >= until; });
    {
      std::lock_guard lock(mutex);
      cut = true;
    }
    const uint64_t victims = plant_no_sync ? 7 : 1 + random() % 7;
    for (uint64_t id = 1; id <= 3; ++id) {
      if ((victims >> (id - 1)) & 1) group.PowerCut(id, &random);
    }
    for (uint64_t id = 1; id <= 3; ++id) {
      group[id].disk.IgnoreSyncs(false);
      if (((victims >> (id - 1)) & 1) && !group.Start(id).ok()) return -1;
    }
    Await([&] { return answered == writes; });
  }
  if (!group.ProposeSomewhere("end") || !group.AwaitEqual(1)) return -1;
  const std::vector<std::string> data = group[1].machine.Data();
  int lost = 0;
  size_t at = 0;
  for (const std::string& entry : acknowledged) {
    while (at < data.size() && data[at] != entry) ++at;
    if (at == data.size()) {
      ++lost;
      at = 0;
    }
  }
  return lost;
}

TEST(GroupPowerCut, AcknowledgedWritesSurviveAtRandomInstants) {
  for (uint64_t seed = 1; seed <= 25; ++seed) EXPECT_EQ(GroupPowerCutRun(seed, false), 0) << "seed " << seed;
}

TEST(GroupPowerCut, APlantedMissingSyncIsFound) {
  int found = 0;
  for (uint64_t seed = 1; seed <= 6 && found == 0; ++seed) found += GroupPowerCutRun(seed, true) != 0 ? 1 : 0;
  EXPECT_EQ(found, 1);
}

}  // namespace
}  // namespace terrane::replication
