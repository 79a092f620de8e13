// Versions that mix: upgrades from each release, whose programs old_programs.sh provides, while clients work; and
// replicas that are older than their cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <future>
#include <string>
#include <vector>

#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "raft/replication/replicated_log.h"
#include "real_cluster/old_programs.h"
#include "support/await.h"
#include "support/counter_workload.h"
#include "support/mini_cluster.h"
#include "support/temp_directory.h"
#include "tools/local_cluster/cluster_file.h"

namespace terrane::testing {
namespace {

using ::testing::HasSubstr;

namespace fs = std::filesystem;

enum class Version { kOld, kNew };

class UpgradeTest : public ::testing::TestWithParam<OldRelease> {
 protected:
  void SetUp() override {
    if (const std::string why = GetParam().WhyMissing(); !why.empty()) GTEST_SKIP() << why;
    Use(Version::kOld);
    auto cluster = MiniCluster::Start({.replicas = 3, .metadata = 3, .proxies = 2, .programs = programs_.path()});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
  }

  // Processes that start from now on have this version.
  void Use(Version version) {
    const fs::path from = version == Version::kOld ? GetParam().Programs() : fs::path(TERRANE_BINARY_DIR) / "bin";
    for (const char* program : {"terrane-meta", "terrane-shard", "terrane-proxy"}) {
      fs::remove(programs_.path() / program);
      fs::create_symlink(from / program, programs_.path() / program);
    }
  }
  // Restarts one process with this version under traffic, and waits until it takes part again.
  void Change(const std::string& process, Version version) {
    SCOPED_TRACE(process);
    Use(version);
    const absl::Status restarted = cluster_->processes().Restart(process);
    ASSERT_TRUE(restarted.ok()) << restarted;
    ASSERT_TRUE(Await([&] { return Healthy(); }, std::chrono::seconds(30))) << cluster_->Terrane({"status"}).out;
    const absl::Status progress = workload_->AwaitProgress(100);
    ASSERT_TRUE(progress.ok()) << progress;
  }
  void ChangeAll(const std::vector<std::string>& processes, Version version) {
    for (const std::string& process : processes) {
      if (!HasFatalFailure()) Change(process, version);
    }
  }
  // Every replica answers and has what the others have.
  bool Healthy() {
    const auto status = cluster_->client().Status({.deadline = std::chrono::seconds(2)});
    if (!status.ok() || !status->problems().empty() || status->shards_size() != 2) return false;
    for (const v1::Shard& shard : status->shards()) {
      if (shard.statistics().replicas_size() != 3) return false;
      for (const v1::ReplicaStatus& replica : shard.statistics().replicas()) {
        if (!replica.leader() && (replica.silent_ms() > 500 || replica.fetching_checkpoint())) return false;
      }
    }
    return true;
  }
  void MoveAChunk(const std::string& to) {
    const CliResult moved =
        cluster_->Terrane({"chunk", "move", "test.counters", "--key", R"({"_id": "counter-1"})", "--to", to, "--wait"});
    ASSERT_EQ(moved.exit, 0) << moved.out << moved.err;
  }

  TempDirectory programs_{"programs"};
  std::unique_ptr<MiniCluster> cluster_;
  std::unique_ptr<test::CounterWorkload> workload_;
};

INSTANTIATE_TEST_SUITE_P(Releases, UpgradeTest, ::testing::ValuesIn(kOldReleases));

TEST_P(UpgradeTest, RollingUpgradeUnderTraffic) {
  auto workload = test::CounterWorkload::Start(
      {.proxy = cluster_->Endpoint("p1"), .other_proxies = {cluster_->Endpoint("p2")}, .collection = "test.counters"});
  ASSERT_TRUE(workload.ok()) << workload.status();
  workload_ = *std::move(workload);

  Change("m1", Version::kNew);
  if (GetParam().feature_level > kFirstFeatureLevel && GetParam().feature_level < kFeatureLevel) {
    // The command talks to an old proxy, and an old node leads.
    EXPECT_TRUE(Await([&] {
      const CliResult early = cluster_->Terrane({"upgrade", "finish"});
      return early.exit == 1 && early.err.find("metadata node 2") != std::string::npos;
    }));
  }
  ChangeAll({"m2", "m3", "s1-a", "s1-b", "s1-c"}, Version::kNew);
  ASSERT_FALSE(HasFatalFailure());
  // Between shards of different versions, both ways.
  if (GetParam().feature_level >= 3) {
    ASSERT_EQ(cluster_->Terrane({"index", "create", "test.counters", R"({"n": 1})"}).exit, 0);
  }
  MoveAChunk("s1");
  MoveAChunk("s2");
  Change("p1", Version::kNew);
  ASSERT_FALSE(HasFatalFailure());
  CliResult finish = cluster_->Terrane({"upgrade", "finish", "--proxy=" + cluster_->Endpoint("p1")});
  if (GetParam().feature_level < kFeatureLevel) {
    EXPECT_EQ(finish.exit, 1);
    EXPECT_THAT(finish.err, HasSubstr("replica 1 of shard s2")) << "it is still the old program";
    EXPECT_THAT(finish.err, HasSubstr("the proxy at 127.0.0.1"));
  } else {
    EXPECT_EQ(finish.exit, 0) << finish.err;
  }

  ChangeAll({"s2-a", "s2-b", "s2-c", "p2"}, Version::kNew);
  // One of each goes back, and forward again.
  ChangeAll({"m2", "s1-b", "p1"}, Version::kOld);
  ChangeAll({"m2", "s1-b", "p1"}, Version::kNew);
  ASSERT_FALSE(HasFatalFailure());

  // The metadata service learns from the next report of each shard.
  ASSERT_TRUE(Await([&] {
    const auto status = cluster_->client().Status();
    return status.ok() && status->possible_level() == kFeatureLevel;
  }));
  finish = cluster_->Terrane({"upgrade", "finish"});
  ASSERT_EQ(finish.exit, 0) << finish.err;
  const auto status = cluster_->client().Status();
  ASSERT_TRUE(status.ok()) << status.status();
  EXPECT_EQ(status->feature_level(), kFeatureLevel);
  for (const v1::Shard& shard : status->shards()) {
    EXPECT_EQ(shard.statistics().feature_level(), kFeatureLevel) << shard.name();
  }
  MoveAChunk("s1");
  EXPECT_EQ(cluster_->Terrane({"verify", "test.counters"}).exit, 0);
  ASSERT_TRUE(workload_->AwaitProgress(100).ok());
  const absl::Status verified = workload_->StopAndVerify();
  EXPECT_TRUE(verified.ok()) << verified;
}

// Applies nothing: for adding entries to the log of a replica that does not run.
class NoMachine final : public replication::StateMachine {
 public:
  Position AppliedPosition() override { return {}; }
  absl::Status Apply(std::span<const replication::CommittedEntry>, std::span<replication::ApplyResult>) override {
    return absl::OkStatus();
  }
  absl::StatusOr<Position> MakeDurable() override { return Position(); }
  absl::Status TakeCheckpoint(const fs::path&) override { return absl::UnimplementedError("no state"); }
  absl::Status InstallCheckpoint(const fs::path&) override { return absl::UnimplementedError("no state"); }
};

// As a newer version would have left it.
absl::Status AddUnknownEntry(const fs::path& cluster, const std::string& process) {
  TERRANE_ASSIGN_OR_RETURN(local_cluster::ClusterFile file, local_cluster::ClusterFile::Load(cluster));
  const local_cluster::ClusterProcess& replica = *file.Find(process);
  replication::ReplicatedLog::Options options;
  options.directory = cluster / process / "data" / "raft";
  options.identity = {file.cluster, replica.shard, ReplicaId(replica.replica)};
  options.members = {{options.identity.replica, replica.endpoint}};
  NoMachine machine;
  TERRANE_ASSIGN_OR_RETURN(auto log, replication::ReplicatedLog::Open(std::move(options), &machine));
  if (!Await([&] { return log->Leader().ready_to_serve; })) return Unavailable("the log has no leader");
  std::promise<replication::ProposeResult> promise;
  log->Propose(log->Leader().term, std::string("\xfa\xff\x03\x02\x08\x01", 6),
               [&](replication::ProposeResult result) { promise.set_value(std::move(result)); });
  return promise.get_future().get().status;
}

TEST(VersionsTest, AnUnknownEntryEndsNoReplica) {
  auto cluster = MiniCluster::Start();
  ASSERT_TRUE(cluster.ok()) << cluster.status();
  ASSERT_EQ((*cluster)->Terrane({"collection", "create", "a.b"}).exit, 0);
  ASSERT_TRUE((*cluster)->processes().StopProcess("s1-a").ok());
  const absl::Status added = AddUnknownEntry((*cluster)->directory(), "s1-a");
  ASSERT_TRUE(added.ok()) << added;
  const absl::Status started = (*cluster)->processes().StartProcess("s1-a");
  ASSERT_TRUE(started.ok()) << started;
  CliResult status;
  EXPECT_TRUE(Await([&] {
    status = (*cluster)->Terrane({"status"});
    return status.out.find("is not one that this program knows") != std::string::npos;
  })) << status.out;
  EXPECT_EQ((*cluster)->processes().Process("s1-a")->state, local_cluster::ProcessState::kRunning);
}

// All its programs are of a newer version, but one that is added.
TEST(VersionsTest, AReplicaOfAnOlderVersionIsNamedAndWaits) {
  const TempDirectory programs("programs");
  const auto use = [&](uint32_t level) {
    for (const char* program : {"terrane-meta", "terrane-shard", "terrane-proxy"}) {
      const fs::path file = programs.path() / program;
      fs::remove(file);
      std::ofstream(file) << "#!/bin/sh\nexec " << TERRANE_BINARY_DIR << "/bin/" << program
                          << " --test-feature-level=" << level << " \"$@\"\n";
      fs::permissions(file, fs::perms::owner_all);
    }
  };
  use(kFeatureLevel + 1);
  auto cluster = MiniCluster::Start({.shards = 1, .programs = programs.path()});
  ASSERT_TRUE(cluster.ok()) << cluster.status();
  const auto level = [&] {
    const auto status = (*cluster)->client().Status();
    return status.ok() && status->shards_size() > 0 ? status->shards(0).statistics().feature_level() : 0;
  };
  ASSERT_TRUE(Await([&] { return level() == kFeatureLevel + 1; })) << "a new cluster has the level of its programs";
  ASSERT_EQ((*cluster)->Terrane({"collection", "create", "a.b"}).exit, 0);

  use(kFeatureLevel);
  const CliResult added = (*cluster)->Terrane({"shard", "replica", "add", "s1", "--wait=2s"});
  EXPECT_EQ(added.exit, 1) << added.out;
  CliResult status;
  EXPECT_TRUE(Await([&] {
    status = (*cluster)->Terrane({"status"});
    return status.out.find(StrCat("runs an older version, which knows feature level ", kFeatureLevel)) !=
           std::string::npos;
  })) << status.out;

  use(kFeatureLevel + 1);
  const absl::Status restarted = (*cluster)->processes().Restart("s1-b");
  ASSERT_TRUE(restarted.ok()) << restarted;
  EXPECT_TRUE(Await([&] {
    const auto now = (*cluster)->client().Status();
    if (!now.ok() || now->shards(0).statistics().replicas_size() != 2) return false;
    const auto& replicas = now->shards(0).statistics().replicas();
    return std::none_of(replicas.begin(), replicas.end(), [](const auto& replica) { return replica.learner(); });
  })) << (*cluster)->Terrane({"status"}).out;
}

// The shard uses the time of the other processes, so the new owner can continue from its times.
TEST(VersionsTest, AChunkLeavesAShardWhoseClockIsAhead) {
  auto cluster = MiniCluster::Start({.process_flags = {{"s1-a", {"--test-clock-offset=20s"}}}});
  ASSERT_TRUE(cluster.ok()) << cluster.status();
  ASSERT_EQ((*cluster)->Terrane({"collection", "create", "a.b", "--shard-key", R"({"k": 1})"}).exit, 0);
  ASSERT_EQ((*cluster)->Terrane({"insert", "a.b", R"({"k": 1})"}).exit, 0);
  const auto chunks = (*cluster)->client().ListChunks("a.b");
  ASSERT_TRUE(chunks.ok()) << chunks.status();
  if (chunks->chunks(0).chunk().shard() != "s1") {
    const CliResult there =
        (*cluster)->Terrane({"chunk", "move", "a.b", "--key", R"({"k": 1})", "--to", "s1", "--wait"});
    ASSERT_EQ(there.exit, 0) << there.out << there.err;
  }
  const CliResult moved = (*cluster)->Terrane({"chunk", "move", "a.b", "--key", R"({"k": 1})", "--to", "s2", "--wait"});
  EXPECT_EQ(moved.exit, 0) << moved.out << moved.err;
  EXPECT_EQ((*cluster)->Terrane({"insert", "a.b", R"({"k": 2})"}).exit, 0);
}

}  // namespace
}  // namespace terrane::testing
