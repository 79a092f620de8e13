// How a replica returns at feature level 20: from the log on disk, or by one whole copy during which it stores entries.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>

#include "absl/cleanup/cleanup.h"
#include "absl/synchronization/notification.h"
#include "common/base/disk.h"
#include "raft/replication/log_recovery.h"
#include "support/replica_group.h"

namespace terrane::replication {
namespace {

using testing::Await;

class ReturnTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kKeep = 256 << 10;

  void Begin() {
    for (const ReplicaId id : group_.ids()) group_[id.value()].machine.SetFeatureLevel(kVersion02Level);
    ASSERT_TRUE(group_.StartAll().ok());
    Write(1);
    ASSERT_TRUE(group_.AwaitEqual(count_));
    leader_ = group_.Leader();
    away_ = leader_ % 3 + 1;
    other_ = away_ % 3 + 1;
  }
  void TearDown() override {
    pause_after_ = UINT64_MAX;
    group_.StopAll();
  }
  void Write(int entries, size_t bytes = 50'000) {
    for (int i = 0; i < entries; ++i, ++count_) ASSERT_TRUE(group_.ProposeSomewhere(std::string(bytes, 'x')));
  }
  LogStatistics Of(uint64_t id) { return group_[id].log->Statistics(); }
  // The others write and cut their logs while `away_` is stopped.
  void FallBehind(int entries) {
    const Position last = Of(away_).last;
    group_.Stop(away_);
    Write(entries);
    for (const uint64_t id : {leader_, other_}) {
      ASSERT_TRUE(Await([&] {
        group_[id].log->CutLog([](const absl::Status&) {});
        return Of(id).first.value() > last.value() + 5;
      }));
    }
  }
  // Counts the bytes of copies. Their streams break while `pause_after_` bytes have come.
  void WatchCopies() {
    group_.network().SetChunkHook([this](ReplicaId from, ReplicaId, v1::CheckpointChunk* chunk) {
      if (copied_ >= pause_after_) return absl::UnavailableError("paused");
      sender_ = from.value();
      copied_ += chunk->data().size();
      return absl::OkStatus();
    });
  }
  bool Stores(uint64_t id) {
    return Await([&] { return Of(id).last >= Of(group_.Leader()).committed; });
  }

  uint64_t keep_for_members_ = 0;
  std::function<uint64_t()> unflushed_bytes_;
  std::chrono::milliseconds check_pause_ = std::chrono::hours(1);
  std::atomic<uint64_t> copied_{0};
  std::atomic<uint64_t> sender_{0};
  std::atomic<uint64_t> pause_after_{UINT64_MAX};
  size_t count_ = 0;
  uint64_t leader_ = 0;
  uint64_t away_ = 0;
  uint64_t other_ = 0;
  testing::ReplicaGroup group_{3, [this](ReplicatedLog::Options* options) {
                                 options->keep_bytes = options->memory_bytes = options->max_unapplied_bytes = kKeep;
                                 options->keep_for_members_bytes = keep_for_members_;
                                 options->check_pause = check_pause_;
                                 options->disk_reserve_bytes = 1000;
                                 options->unflushed_bytes = unflushed_bytes_;
                                 options->set_aside = {"/aside"};
                               }};
};

TEST_F(ReturnTest, ComesFromTheLogOfALaterLeaderThatHasRestarted) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  group_.Stop(away_);
  Write(100);
  EXPECT_LE(Of(leader_).entry_bytes, 2 * kKeep);
  ASSERT_TRUE(group_.AwaitEqual(count_));
  group_.Stop(leader_);
  group_.Stop(other_);
  ASSERT_TRUE(group_.Start(other_).ok());
  EXPECT_EQ(Of(other_).entry_bytes, 0U);
  ASSERT_TRUE(group_.Start(away_).ok());
  EXPECT_TRUE(group_.AwaitEqual(count_));
  EXPECT_EQ(group_[away_].machine.installs(), 0);
  // Without further writes, the logs shrink when no member lacks them.
  ASSERT_TRUE(group_.Start(leader_).ok());
  for (const uint64_t id : {leader_, other_}) EXPECT_TRUE(Await([&] { return Of(id).log_bytes <= 2 * kKeep; }));
}

TEST_F(ReturnTest, TheLogGivesWayWhenTheDiskFills) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  group_.Stop(away_);
  Write(60);
  EXPECT_GT(Of(leader_).log_bytes, 3'000'000U);
  group_[leader_].disk.SetSpace({.total_bytes = 1 << 30, .free_bytes = 1 << 20});
  EXPECT_TRUE(Await([&] { return Of(leader_).log_bytes <= 2 * kKeep; }));
}

TEST_F(ReturnTest, AFollowerCountsEntriesThatHaveNotReachedItsDisk) {
  constexpr uint64_t kTotal = 100 << 20;
  constexpr uint64_t kRoom = 2'000'000;
  constexpr uint64_t kFree = DiskFloors(kTotal).entries + kRoom;
  unflushed_bytes_ = [] { return 0; };
  ASSERT_NO_FATAL_FAILURE(Begin());
  auto& node = group_[away_];
  node.disk.SetSpace({.total_bytes = kTotal, .free_bytes = kFree});
  ASSERT_TRUE(Await([&] { return node.log->Condition().disk_free_bytes() == kFree; }));
  const Position before = Of(away_).last;
  // Until a follower has answered, the leader sends it only one message.
  ASSERT_TRUE(Await([&] {
    return std::ranges::all_of(group_[leader_].log->Members(),
                               [&](const MemberStatus& member) { return member.match >= before; });
  }));
  {
    const auto disk_continues = std::make_shared<absl::Notification>();
    const absl::Cleanup release = [&] { disk_continues->Notify(); };
    node.disk.SetSyncHook([disk_continues](const auto&) { disk_continues->WaitForNotification(); });
    Write(100);
    EXPECT_TRUE(Await([&] { return node.log->Condition().store_lacks_space(); }));
    EXPECT_LE(Of(away_).last.value() - before.value(), kRoom / 2 / 50'000)
        << "each needs room in the log and the store";
  }
  node.disk.SetSpace({.total_bytes = kTotal, .free_bytes = kTotal});
  EXPECT_TRUE(group_.AwaitEqual(count_));
  EXPECT_TRUE(Await([&] { return !node.log->Condition().store_lacks_space(); }));
}

TEST_F(ReturnTest, OneCopySurvivesMuchWritingAndPowerCutsOfBothSides) {
  keep_for_members_ = 4 * kKeep;
  ASSERT_NO_FATAL_FAILURE(Begin());
  ASSERT_NO_FATAL_FAILURE(FallBehind(280));
  pause_after_ = 9'000'000;
  WatchCopies();
  ASSERT_TRUE(group_.Start(away_).ok());
  ASSERT_TRUE(Await([&] { return copied_ >= pause_after_; }));
  ASSERT_TRUE(Stores(away_));
  v1::ReplicaCondition condition;
  EXPECT_TRUE(Await([&] {
    condition = group_[away_].log->Condition();
    return condition.copy().received_bytes() == static_cast<int64_t>(copied_);
  }));
  EXPECT_EQ(condition.copy().from(), sender_);
  EXPECT_GT(condition.copy().bytes(), 14'000'000);
  for (int i = 0; i < 10; ++i) {
    Write(8);
    ASSERT_TRUE(Stores(away_));
  }
  EXPECT_LE(Of(away_).unapplied_bytes + Of(away_).entry_bytes, 3 * kKeep);
  std::mt19937_64 random(1);
  for (const uint64_t id : {away_, sender_.load()}) {
    group_.PowerCut(id, &random);
    ASSERT_TRUE(group_.Start(id).ok());
  }
  pause_after_ = UINT64_MAX;
  EXPECT_TRUE(group_.AwaitEqual(count_));
  EXPECT_EQ(group_[away_].machine.installs(), 1);
  EXPECT_LE(copied_, condition.copy().bytes() + 2'100'000) << "only the unfinished file comes again";
  EXPECT_TRUE(Await([&] { return group_[away_].disk.List("/replica/checkpoints")->empty(); }));
  EXPECT_TRUE(Await([&] { return group_[away_].log->Condition().lacks_state().empty(); }));
}

TEST_F(ReturnTest, MakesRoomOnlyWhileTheOthersAreSound) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  ASSERT_NO_FATAL_FAILURE(FallBehind(20));
  group_.Stop(other_);
  auto& node = group_[away_];
  node.disk.SetSpace({.total_bytes = 2'000'000, .free_bytes = 500'000});
  node.disk.SetContent("/aside/old", "data");
  ASSERT_TRUE(group_.Start(away_).ok());
  const auto waits_for_room = [&] {
    return node.log->Condition().copy().waiting().find("bytes free") != std::string::npos;
  };
  ASSERT_TRUE(Await(waits_for_room));
  EXPECT_FALSE(
      Await([&] { return !node.disk.Exists("/aside/old") || node.machine.drops() > 0; }, std::chrono::seconds(1)));
  ASSERT_TRUE(group_.Start(other_).ok());
  ASSERT_TRUE(Await([&] { return node.machine.drops() == 1; }));
  EXPECT_FALSE(node.disk.Exists("/aside/old"));
  std::mt19937_64 random(1);
  group_.PowerCut(away_, &random);
  node.disk.SetSpace({.total_bytes = 20'000'000, .free_bytes = 15'000'000});
  ASSERT_TRUE(group_.Start(away_).ok());
  EXPECT_TRUE(group_.AwaitEqual(count_));
}

TEST_F(ReturnTest, ADamagedFollowerStillMakesTheMajority) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  group_.Stop(other_);
  pause_after_ = 0;
  WatchCopies();
  group_[away_].machine.FailApply(absl::DataLossError("a block is damaged"));
  Write(30);
  EXPECT_THAT(group_[away_].log->Condition().lacks_state(), ::testing::HasSubstr("a block is damaged"));
  EXPECT_EQ(group_[away_].log->LeaderContact(), std::nullopt) << "it serves no reads";
  group_.Stop(away_);
  ASSERT_TRUE(group_.Start(away_).ok());
  Write(5);
  pause_after_ = UINT64_MAX;
  EXPECT_TRUE(group_.AwaitEqual(count_));
  EXPECT_EQ(group_[away_].machine.installs(), 1);
  EXPECT_TRUE(group_[away_].Fatal().ok());
}

TEST_F(ReturnTest, AReplicaWithoutAStatePassesItsLogOn) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  group_.Stop(other_);
  pause_after_ = 0;
  WatchCopies();
  ASSERT_TRUE(group_[away_].log->StateIsDamaged(absl::DataLossError("a block is damaged")));
  Write(30);
  group_.Stop(leader_);
  pause_after_ = UINT64_MAX;
  ASSERT_TRUE(group_.Start(other_).ok());
  Write(1);
  EXPECT_TRUE(group_.AwaitEqual(count_));
  EXPECT_EQ(group_[other_].machine.installs(), 0);
}

TEST_F(ReturnTest, IfAllAreDamagedOneServesAndNoneIsOverwritten) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  pause_after_ = 0;
  WatchCopies();
  const Term before = group_[leader_].log->Leader().term;
  for (const uint64_t id : {away_, other_, leader_}) group_[id].log->StateIsDamaged(absl::DataLossError("a block"));
  Write(3);
  const uint64_t serving = group_.Leader();
  EXPECT_EQ(group_[serving].machine.Data().size(), count_);
  EXPECT_THAT(group_[serving].log->Condition().file_check().damage(), ::testing::HasSubstr("no other replica"));
  EXPECT_GE(group_[serving].log->Leader().term, before);
  pause_after_ = UINT64_MAX;
  EXPECT_FALSE(Await([&] { return copied_ > 0; }, std::chrono::seconds(1)));
}

TEST_F(ReturnTest, AReplicaThatOnlyTheLeaderCannotReachGetsAnotherLeader) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  group_.network().Cut(ReplicaId(leader_), ReplicaId(away_));
  Write(1);
  EXPECT_TRUE(group_.AwaitEqual(count_));
  EXPECT_EQ(group_.Leader(/*other_than=*/leader_), other_);
}

TEST_F(ReturnTest, ADamagedSegmentIsFoundAndRemoved) {
  check_pause_ = std::chrono::milliseconds(5);
  ASSERT_NO_FATAL_FAILURE(Begin());
  group_.Stop(away_);
  Write(20);
  const std::string damaged = "/replica/log/" + SegmentFileName(5);
  group_[other_].disk.FlipBit(damaged, 600);
  EXPECT_TRUE(Await([&] { return !group_[other_].disk.Exists(damaged); }));
  EXPECT_GT(Of(other_).segments, 10U) << "the later ones stay";
  group_.Stop(other_);
  EXPECT_TRUE(group_.Start(other_).ok());
}

TEST_F(ReturnTest, ALeaderWithADamagedSegmentOffersACopy) {
  ASSERT_NO_FATAL_FAILURE(Begin());
  group_.Stop(away_);
  Write(20);
  for (const uint64_t id : {leader_, other_}) group_[id].disk.FlipBit("/replica/log/" + SegmentFileName(5), 600);
  ASSERT_TRUE(group_.Start(away_).ok());
  EXPECT_TRUE(group_.AwaitEqual(count_));
  EXPECT_EQ(group_[away_].machine.installs(), 1);
}

}  // namespace
}  // namespace terrane::replication
