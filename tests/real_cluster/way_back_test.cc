// Reversible moves under traffic.
//
// TERRANE_LONG=1: 50 rollbacks, ten of them with a leader that is killed on the way back.
#include <gmock/gmock.h>

#include <iostream>

#include "replica_set.h"
#include "replicated_move.h"

namespace terrane::testing {
namespace {

class WayBackTest : public ReplicatedMoveTest {
 protected:
  Migration MoveReversibly(std::chrono::milliseconds window = std::chrono::hours(1)) {
    v1::MoveChunkRequest request;
    request.set_reversible_ms(window.count());
    const auto begun = BeginMove(request);
    EXPECT_TRUE(begun.ok()) << begun.status();
    const auto open =
        AwaitRecord(begun.value_or(Migration()).id(), [](const Migration& m) { return m.way_back() != 0 || Ended(m); });
    EXPECT_TRUE(open.ok() && open->way_back() != 0) << open.status() << open.value_or(Migration()).ShortDebugString();
    EXPECT_TRUE(workload_->AwaitProgress(50).ok());
    return open.value_or(Migration());
  }
  std::string Run(std::vector<std::string> words) {
    const CliResult result = cluster_->Terrane(std::move(words));
    EXPECT_EQ(result.exit, 0) << result.out << result.err;
    return result.out;
  }
  v1::Chunk FirstChunk() { return cluster_->client().ListChunks("test.counters").value().chunks(0).chunk(); }
  void ExpectRolledBack(const Migration& move) {
    const auto back = AwaitRecord(move.way_back(), Ended);
    ASSERT_TRUE(back.ok()) << back.status();
    ASSERT_EQ(back->stage(), Migration::DONE) << back->reason();
    EXPECT_EQ(back->figures().source_digest().SerializeAsString(), back->figures().target_digest().SerializeAsString());
    EXPECT_EQ(AwaitRecord(move.id(), Ended).value().stage(), Migration::ROLLED_BACK);
    EXPECT_EQ(FirstChunk().copy_id(), move.source_copy());
  }
};

TEST_F(WayBackTest, LosesNothingWhenLeadersDieOnTheWayBack) {
  constexpr Fault kFaults[] = {{kBehindF, Victim::kSourceLeader},
                               {kBehindK, Victim::kTargetLeader},
                               {kBehindG, Victim::kMetadataLeader},
                               {kBehindG, Victim::kTargetLeader},
                               {kBehindG, Victim::kSourceLeader}};
  const size_t rounds = Long() ? 50 : 4;
  const size_t every = Long() ? 5 : 2;
  for (size_t round = 0; round < rounds; ++round) {
    const Migration move = MoveReversibly();
    ASSERT_FALSE(HasFailure());
    if (round % every == 0) {
      const Fault fault = kFaults[round / every % std::size(kFaults)];
      ASSERT_TRUE(test::SetSetting(proxy_, "test.pause_at", fault.place.pause_at).ok());
      Run({"move", "rollback", StrCat(move.id()), "--detach"});
      const auto held = AwaitRecord(move.way_back(), [&](const Migration& back) { return Held(fault.place, back); });
      ASSERT_TRUE(held.ok()) << held.status();
      const std::string victim = VictimOf(fault.victim, *held);
      ASSERT_TRUE(cluster_->processes().Kill(victim).ok());
      ASSERT_TRUE(test::SetSetting(proxy_, "test.pause_at", "").ok());
      EXPECT_TRUE(AwaitRecord(move.way_back(), Ended).ok());
      ASSERT_TRUE(cluster_->processes().StartProcess(victim).ok());
    } else {
      EXPECT_THAT(Run({"move", "rollback", StrCat(move.id())}), ::testing::HasSubstr("sums equal"));
    }
    ASSERT_NO_FATAL_FAILURE(ExpectRolledBack(move));
  }
  std::cout << rounds << " rollbacks, " << workload_->acknowledged() << " acknowledged writes\n";
  ExpectSoundCluster();
}

// The old copy also holds the other half of a split, which its shard still owns.
TEST_F(WayBackTest, RehearsesAndRollsBackAHalfThatHasGotAnIndex) {
  Run({"chunk", "split", "test.counters", "--key=-inf"});
  const Migration move = MoveReversibly();
  Run({"index", "create", "test.counters", R"({"other": 1})"});
  for (int time = 0; time < 2; ++time) {
    EXPECT_THAT(Run({"move", "rehearse", StrCat(move.id())}), ::testing::HasSubstr("a rollback would hold writes"));
    EXPECT_EQ(FirstChunk().shard(), move.target());
  }
  EXPECT_THAT(Run({"move", "show", StrCat(move.id())}), ::testing::HasSubstr("reversible until"));
  Run({"check"});
  Run({"move", "rollback", StrCat(move.id())});
  ASSERT_NO_FATAL_FAILURE(ExpectRolledBack(move));
  EXPECT_THAT(Run({"move", "receipt", StrCat(move.way_back())}),
              ::testing::HasSubstr("each step is one that the model allows"));
  Run({"verify", "test.counters"});
  ExpectSoundCluster();
}

TEST_F(WayBackTest, DropsTheOldCopyWhenTheWindowCloses) {
  const Migration finished = MoveReversibly();
  Run({"move", "finish", StrCat(finished.id())});
  EXPECT_THAT(cluster_->Terrane({"move", "rollback", StrCat(finished.id())}).err,
              ::testing::HasSubstr("can no longer be taken back"));
  const Migration expired = MoveReversibly(std::chrono::milliseconds(500));
  for (const Migration& move : {finished, expired}) {
    EXPECT_EQ(AwaitRecord(move.way_back(), Ended).value().stage(), Migration::ABORTED);
    EXPECT_EQ(AwaitRecord(move.id(), Ended).value().stage(), Migration::DONE);
    EXPECT_TRUE(Await(
        [&] { return !SomeReplicaSays(move.source(), move.way_back(), [](const OwnedChunk&) { return true; }); }));
  }
  EXPECT_EQ(FirstChunk().shard(), expired.target());
  ExpectSoundCluster();
}

TEST_F(WayBackTest, MirrorsReadsBeforeTheSwitch) {
  v1::MoveChunkRequest request;
  request.set_mirror_ms(600'000);
  const Migration move = BeginMove(request).value();
  v1::MirrorFigures mirror;
  EXPECT_TRUE(Await([&] {
    mirror = cluster_->client().ShowMigration(move.id()).value().progress().mirror();
    return mirror.reads() >= 100;
  }));
  EXPECT_EQ(mirror.differences(), 0);
  Run({"move", "abort", StrCat(move.id()), "--wait"});
  request.set_mirror_ms(300);
  const Migration ended = AwaitRecord(BeginMove(request).value().id(), Ended).value();
  EXPECT_TRUE(ended.stage() == Migration::DONE && ended.figures().has_mirror()) << ended.ShortDebugString();
  ExpectSoundCluster();
}

}  // namespace
}  // namespace terrane::testing
