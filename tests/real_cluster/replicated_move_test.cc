// Moves between shards of three replicas under traffic, while their processes and the metadata service's are killed: in
// the stages before, and between F, K, G and the commit (the setting test.pause_at holds the coordinator there; what
// stands is read from the shards before the kill).
//
// TERRANE_LONG=1: 40 moves, 8 with each kind of victim inside fencing.
#include "replicated_move.h"

#include <cstdlib>
#include <iostream>

#include "absl/strings/str_format.h"

namespace terrane::testing {
namespace {

std::vector<Fault> Faults() {
  const char* is_long = std::getenv("TERRANE_LONG");
  if (is_long == nullptr || std::string_view(is_long) == "0") {
    return {{kCopying, Victim::kSourceFollower},
            {kCatchingUp, Victim::kTargetLeader},
            {kBehindF, Victim::kSourceLeader},
            {kBehindK, Victim::kTargetLeader},
            {kBehindG, Victim::kMetadataLeader}};
  }
  std::vector<Fault> faults;
  for (int round = 0; round < 2; ++round) {
    for (const Place& place : {kBeforeF, kBehindF, kBehindK, kBehindG}) {
      for (const Victim victim : kVictims) faults.push_back({place, victim});
    }
  }
  return faults;
}

// A new follower serves neither reads nor moves until it knows that it is up to date.
bool IsUpToDate(const std::string& endpoint) {
  const auto stub = v1::ShardDocuments::NewStub(grpc::CreateChannel(endpoint, grpc::InsecureChannelCredentials()));
  grpc::ClientContext context;
  v1::ShardGetRequest request;
  request.mutable_read()->set_mode(v1::FOLLOWER);
  v1::ShardGetResponse response;
  return stub->Get(&context, request, &response).error_code() != grpc::StatusCode::UNAVAILABLE;
}

TEST_F(ReplicatedMoveTest, TheLeaderOfTheSourceOnlyFeelsTheFence) {
  for (const auto& [shard, replicas] : replicas_) {
    for (const std::string& replica : replicas) {
      const std::string endpoint = cluster_->Endpoint(replica);
      ASSERT_TRUE(Await([&endpoint] { return IsUpToDate(endpoint); })) << replica;
    }
  }
  const auto registered = BeginMove();
  ASSERT_TRUE(registered.ok()) << registered.status();
  const Roles source = RolesOf(registered->source());
  const auto ended = AwaitRecord(registered->id(), Ended);
  ASSERT_TRUE(ended.ok()) << ended.status();
  EXPECT_EQ(ended->stage(), Migration::DONE) << ended->reason();
  ASSERT_EQ(RolesOf(registered->source()).leader, source.leader) << "the counters are of a leader that stayed";
  const auto leader = Describe(cluster_->Endpoint(source.leader));
  ASSERT_TRUE(leader.ok()) << leader.status();
  EXPECT_EQ(leader->exported().segments(), 0) << leader->exported().ShortDebugString();
  EXPECT_EQ(leader->exported().segment_bytes(), 0);
  EXPECT_EQ(leader->exported().hashed_bytes(), 0);
  EXPECT_EQ(leader->exported().oplog_bytes(), leader->exported().oplog_bytes_behind_fence());
  int64_t segments = 0;
  int64_t hashed = 0;
  for (const std::string& follower : source.followers) {
    const auto described = Describe(cluster_->Endpoint(follower));
    ASSERT_TRUE(described.ok()) << described.status();
    segments += described->exported().segments();
    hashed += described->exported().hashed_bytes();
  }
  EXPECT_GT(segments, 0);
  EXPECT_GT(hashed, 0);
  ExpectSoundCluster();
}

TEST_F(ReplicatedMoveTest, KillsInEveryStageLoseNothingAndEveryMoveEnds) {
  std::map<std::string, int> ended_as;
  for (const Fault& fault : Faults()) {
    SCOPED_TRACE(std::string(fault.place.pause_at) + ", victim " + std::to_string(static_cast<int>(fault.victim)));
    ASSERT_TRUE(test::SetSetting(proxy_, "test.pause_at", fault.place.pause_at).ok());
    const auto registered = BeginMove();
    ASSERT_TRUE(registered.ok()) << registered.status();
    const auto held = AwaitRecord(registered->id(), [&](const Migration& record) { return Held(fault.place, record); });
    ASSERT_TRUE(held.ok()) << held.status();
    const std::string victim = VictimOf(fault.victim, *held);
    ASSERT_FALSE(victim.empty());
    ASSERT_TRUE(cluster_->processes().Kill(victim).ok()) << victim;
    ASSERT_TRUE(test::SetSetting(proxy_, "test.pause_at", "").ok());
    const auto ended = AwaitRecord(registered->id(), Ended);
    const absl::Status restarted = cluster_->processes().StartProcess(victim);
    ASSERT_TRUE(restarted.ok()) << restarted;
    ASSERT_TRUE(ended.ok()) << "did not end without " << victim << ": " << ended.status();
    ++ended_as[Migration::Stage_Name(ended->stage())];
    // The pauses hold the time for which the test has held the move, and the election.
    std::cout << absl::StrFormat("held at %-19s %-15s killed: %s in attempt %d, writes paused %.0f ms, reads %.0f ms",
                                 fault.place.pause_at, NameOf(fault.victim), Migration::Stage_Name(ended->stage()),
                                 ended->attempt(), ended->figures().write_pause_ms(), ended->figures().read_pause_ms())
              << std::endl;
  }
  for (const auto& [stage, count] : ended_as) RecordProperty(stage, count);
  EXPECT_GT(ended_as["DONE"], 0);
  ExpectSoundCluster();
}

}  // namespace
}  // namespace terrane::testing
