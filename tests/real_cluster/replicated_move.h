// Shards of three replicas on real processes, with counters that clients raise all the time, and what tests need to hold a
// move at a place and to find a victim.
#pragma once

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "client/client.h"
#include "support/await.h"
#include "support/counter_workload.h"
#include "support/mini_cluster.h"
#include "support/settings.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::testing {

using terrane::v1::Migration;
using terrane::v1::OwnedChunk;

enum class Victim { kSourceLeader, kSourceFollower, kTargetLeader, kTargetFollower, kMetadataLeader };
inline constexpr Victim kVictims[] = {Victim::kSourceLeader, Victim::kSourceFollower, Victim::kTargetLeader,
                                      Victim::kTargetFollower, Victim::kMetadataLeader};

inline const char* NameOf(Victim victim) {
  switch (victim) {
    case Victim::kSourceLeader:
      return "source leader";
    case Victim::kSourceFollower:
      return "source follower";
    case Victim::kTargetLeader:
      return "target leader";
    case Victim::kTargetFollower:
      return "target follower";
    case Victim::kMetadataLeader:
      return "metadata leader";
  }
  return "";
}

// Where the move is held when the victim dies.
struct Place {
  const char* pause_at;
  Migration::Stage stage;
};
inline constexpr Place kCopying{"copying", Migration::COPYING};
inline constexpr Place kCatchingUp{"catching_up", Migration::CATCHING_UP};
inline constexpr Place kVerifying{"verifying", Migration::VERIFYING};
inline constexpr Place kBeforeF{"fencing", Migration::FENCING};
inline constexpr Place kBehindF{"fencing.complete", Migration::FENCING};
inline constexpr Place kBehindK{"fencing.read_fence", Migration::FENCING};
inline constexpr Place kBehindG{"fencing.commit", Migration::FENCING};

struct Fault {
  Place place;
  Victim victim;
};

class ReplicatedMoveTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(StartCluster({.shards = 2, .replicas = 3, .metadata = 3}));
    StartCounters();
  }
  void StartCluster(MiniClusterOptions options) {
    auto cluster = MiniCluster::Start(std::move(options));
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    for (const local_cluster::ProcessInfo& info : cluster_->processes().Processes()) {
      if (!info.process.shard.empty()) replicas_[info.process.shard].push_back(info.process.name);
    }
    proxy_ = cluster_->processes().ProxyEndpoints().back();
  }
  void StartCounters() {
    auto workload =
        test::CounterWorkload::Start({.proxy = proxy_, .collection = "test.counters", .ballast = 1000, .clients = 2});
    ASSERT_TRUE(workload.ok()) << workload.status();
    workload_ = *std::move(workload);
  }
  void TearDown() override {
    workload_.reset();
    cluster_.reset();
  }

  static absl::StatusOr<v1::DescribeResponse> Describe(const std::string& endpoint) {
    auto stub = v1::ShardAdmin::NewStub(grpc::CreateChannel(endpoint, grpc::InsecureChannelCredentials()));
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(2));
    v1::DescribeResponse response;
    const grpc::Status status = stub->Describe(&context, v1::DescribeRequest(), &response);
    if (!status.ok()) return absl::UnavailableError(status.error_message());
    return response;
  }
  // The replica that leads the shard and its followers, as they say themselves.
  struct Roles {
    std::string leader;
    std::vector<std::string> followers;
  };
  Roles RolesOf(const std::string& shard) {
    Roles roles;
    EXPECT_TRUE(Await(
        [&] {
          roles = Roles();
          for (const std::string& replica : replicas_[shard]) {
            const auto described = Describe(cluster_->Endpoint(replica));
            if (!described.ok()) return false;
            if (described->leader()) {
              roles.leader = replica;
            } else {
              roles.followers.push_back(replica);
            }
          }
          return !roles.leader.empty() && roles.followers.size() == 2;
        },
        std::chrono::seconds(30)))
        << shard << " has no leader with two followers";
    return roles;
  }
  std::string VictimOf(Victim victim, const Migration& record) {
    switch (victim) {
      case Victim::kSourceLeader:
        return RolesOf(record.source()).leader;
      case Victim::kSourceFollower:
        return RolesOf(record.source()).followers.back();
      case Victim::kTargetLeader:
        return RolesOf(record.target()).leader;
      case Victim::kTargetFollower:
        return RolesOf(record.target()).followers.back();
      case Victim::kMetadataLeader:
        break;
    }
    std::string leader;
    EXPECT_TRUE(Await([&] {
      const auto status = cluster_->client().Status({.deadline = std::chrono::seconds(2)});
      if (!status.ok()) return false;
      for (const auto& node : status->metadata()) {
        if (node.leader()) leader = "m" + std::to_string(node.replica_id());
      }
      return !leader.empty();
    }));
    return leader;
  }

  // What the replicas of a shard say about the chunk that the move is about.
  bool SomeReplicaSays(const std::string& shard, uint64_t migration,
                       const std::function<bool(const OwnedChunk&)>& says) {
    for (const std::string& replica : replicas_[shard]) {
      const auto described = Describe(cluster_->Endpoint(replica));
      if (!described.ok()) continue;
      for (const OwnedChunk& chunk : described->ownership().chunks()) {
        if (chunk.move().migration_id() == migration && says(chunk)) return true;
      }
    }
    return false;
  }
  // The move is held at its place, and what comes before it stands.
  bool Held(const Place& place, const Migration& record) {
    if (record.stage() != place.stage) return false;
    const std::string_view at = place.pause_at;
    auto fenced = [](const OwnedChunk& chunk) { return chunk.fence() != 0; };
    if (at == "fencing.complete") return SomeReplicaSays(record.source(), record.id(), fenced);
    auto complete = [](const OwnedChunk& chunk) { return chunk.state() == OwnedChunk::COMPLETE; };
    if (at == "fencing.read_fence") return SomeReplicaSays(record.target(), record.id(), complete);
    auto closed = [](const OwnedChunk& chunk) { return chunk.state() == OwnedChunk::READ_FENCED; };
    if (at == "fencing.commit") {
      return SomeReplicaSays(record.source(), record.id(), closed) &&
             SomeReplicaSays(record.target(), record.id(), complete);
    }
    return true;
  }

  absl::StatusOr<Migration> BeginMove(v1::MoveChunkRequest request = {}) {
    if (request.collection().empty()) request.set_collection("test.counters");
    Migration registered;
    absl::Status last;
    const bool begun = Await(
        [&] {
          const auto chunks = cluster_->client().ListChunks(request.collection());
          if (!chunks.ok()) {
            last = chunks.status();
            return false;
          }
          const auto& chunk = chunks->chunks(0).chunk();
          request.set_key(chunk.range().min());
          request.set_target(chunk.shard() == "s1" ? "s2" : "s1");
          request.set_max_pause_ms(5000);
          const auto answer = cluster_->client().MoveChunk(request);
          last = answer.status();
          if (answer.ok()) registered = answer->migration();
          return answer.ok();
        },
        std::chrono::seconds(30));
    if (!begun) return last;
    return registered;
  }
  // The record, when `condition` holds for it.
  absl::StatusOr<Migration> AwaitRecord(uint64_t id, const std::function<bool(const Migration&)>& condition) {
    Migration record;
    const bool holds = Await(
        [&] {
          const auto shown = cluster_->client().ShowMigration(id);
          if (shown.ok()) record = shown->migration();
          return shown.ok() && condition(record);
        },
        std::chrono::seconds(90));
    if (holds) return record;
    return absl::DeadlineExceededError(record.ShortDebugString());
  }
  static bool Ended(const Migration& record) {
    return record.stage() == Migration::DONE || record.stage() == Migration::ABORTED ||
           record.stage() == Migration::ROLLED_BACK;
  }
  void ExpectSoundReceipts() {
    const auto list = cluster_->client().ListMigrations(/*active_only=*/false);
    ASSERT_TRUE(list.ok()) << list.status();
    for (const Migration& record : list->migrations()) {
      const auto shown = cluster_->client().ShowMigration(record.id());
      ASSERT_TRUE(shown.ok()) << shown.status();
      EXPECT_TRUE(shown->migration().events_size() > 1 && shown->broken_rules().empty()) << shown->ShortDebugString();
    }
  }

  void ExpectSoundCluster() {
    const absl::Status progress = workload_->AwaitProgress(200);
    EXPECT_TRUE(progress.ok()) << progress;
    const absl::Status verified = workload_->StopAndVerify();
    EXPECT_TRUE(verified.ok()) << verified;
    ExpectSoundReceipts();
    const CliResult checked = cluster_->Terrane({"check"});
    EXPECT_EQ(checked.exit, 0) << checked.out << checked.err;
  }

  std::unique_ptr<MiniCluster> cluster_;
  std::map<std::string, std::vector<std::string>> replicas_;  // names by shard
  std::string proxy_;
  std::unique_ptr<test::CounterWorkload> workload_;
};

}  // namespace terrane::testing
