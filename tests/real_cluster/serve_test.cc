// `terrane serve`: one process to start with, more nodes later, and disks that are not what they seem.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <latch>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "client/client.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "common/runtime/store_memory.h"
#include "real_cluster/old_programs.h"
#include "support/await.h"
#include "support/counter_workload.h"
#include "support/disk_control.h"
#include "support/mini_cluster.h"
#include "support/node_process.h"
#include "support/temp_directory.h"
#include "tools/local_cluster/child_process.h"
#include "tools/local_cluster/free_ports.h"

namespace terrane::testing {
namespace {

using ::testing::HasSubstr;

namespace fs = std::filesystem;

constexpr int kAddresses = 6;

class ServeTest : public ::testing::Test {
 protected:
  // Node `number` gets a directory and an address. All nodes after the first join it.
  NodeProcess& Add(std::vector<std::string> arguments = {}, const std::string& join = "") {
    const size_t number = nodes_.size() + 1;
    if (number > 1) arguments.push_back("--join=" + (join.empty() ? nodes_.front()->address() : join));
    nodes_.push_back(
        std::make_unique<NodeProcess>(directory_ / StrCat("node", number), addresses_[number - 1], arguments));
    const absl::Status started = nodes_.back()->Start();
    EXPECT_TRUE(started.ok()) << started;
    return *nodes_.back();
  }
  NodeProcess& Node(size_t number) { return *nodes_[number - 1]; }

  std::unique_ptr<client::Client> Connect(const std::vector<std::string>& addresses) {
    return client::Client::Connect({.proxies = addresses}).value();
  }
  // Whether metadata service and s1 have these voters, all of them answering.
  bool HaveVoters(const std::string& at, const std::vector<uint64_t>& voters) {
    const auto status = Connect({at})->Status({.deadline = std::chrono::seconds(2)});
    if (!status.ok() || !status->problems().empty()) return false;
    std::vector<uint64_t> of_metadata, of_shard;
    for (const v1::MetadataNode& node : status->metadata()) {
      if (!node.learner()) of_metadata.push_back(node.replica_id());
    }
    for (const v1::Shard& shard : status->shards()) {
      for (const v1::ReplicaStatus& replica : shard.statistics().replicas()) {
        if (shard.name() == "s1" && !replica.learner()) of_shard.push_back(replica.replica_id());
      }
    }
    return of_metadata == voters && of_shard == voters;
  }

  // The `terrane` command. Its output replaces that of the last one.
  absl::StatusOr<local_cluster::ProcessId> StartCommand(std::vector<std::string> arguments) {
    local_cluster::SpawnOptions options;
    arguments.insert(arguments.begin(), std::string(TERRANE_BINARY_DIR) + "/bin/terrane");
    options.arguments = std::move(arguments);
    options.output = directory_ / "output";
    options.working_directory = directory_.path();
    fs::remove(options.output);
    return local_cluster::Spawn(options);
  }
  static std::optional<int> EndOf(const local_cluster::ProcessId& command) {
    EXPECT_TRUE(local_cluster::WaitForEnd(command, std::chrono::seconds(10) * kSlowness));
    return local_cluster::ExitCodeOf(command);
  }
  std::string Output() const { return ReadWholeFile(directory_ / "output").value_or(""); }

  // Starts several nodes at the same time and returns when all serve.
  class JoiningTogether {
   public:
    JoiningTogether(ServeTest* test, const std::vector<size_t>& numbers, const std::vector<std::string>& arguments)
        : serving_(static_cast<std::ptrdiff_t>(numbers.size()) + 1) {
      for (const size_t number : numbers) {
        threads_.emplace_back([this, test, number, arguments] {
          std::vector<std::string> all = arguments;
          all.push_back("--join=" + test->addresses_[0]);
          NodeProcess node(test->directory_ / StrCat("node", number), test->addresses_[number - 1], all);
          const absl::Status started = node.Start();
          EXPECT_TRUE(started.ok()) << started;
          serving_.count_down();
          end_.wait();  // the process ends with its thread
        });
      }
      serving_.arrive_and_wait();
    }
    ~JoiningTogether() { end_.count_down(); }

   private:
    std::latch serving_, end_{1};
    std::vector<std::jthread> threads_;
  };

  TempDirectory directory_{"serve"};
  const std::vector<std::string> addresses_ = [] {
    std::vector<std::string> addresses(kAddresses);
    Random random(Random::SystemSeed());
    const std::vector<uint16_t> ports = local_cluster::ChooseFreePorts(kAddresses, random).value();
    std::transform(ports.begin(), ports.end(), addresses.begin(),
                   [](uint16_t port) { return StrCat("127.0.0.1:", port); });
    return addresses;
  }();
  std::vector<std::unique_ptr<NodeProcess>> nodes_;
};

TEST_F(ServeTest, GrowsToThreeUnderTrafficAndSurvivesTheFirst) {
  Add();
  auto workload = test::CounterWorkload::Start(
      {.proxy = addresses_[0], .other_proxies = {addresses_[1], addresses_[2]}, .collection = "test.counters"});
  ASSERT_TRUE(workload.ok()) << workload.status();
  Add();
  ASSERT_TRUE((*workload)->AwaitProgress(100).ok());
  // A second voter alone would make both groups weaker.
  EXPECT_TRUE(HaveVoters(addresses_[0], {1}));
  Add();
  ASSERT_TRUE(Await([&] { return HaveVoters(addresses_[2], {1, 2, 3}); }));
  ASSERT_TRUE((*workload)->AwaitProgress(100).ok());
  Node(1).Kill();
  ASSERT_TRUE((*workload)->AwaitProgress(100).ok());

  // Another node takes the place of the first, which is gone for good.
  Add({"--replace=1"}, addresses_[1]);
  ASSERT_TRUE(Await([&] { return HaveVoters(addresses_[1], {2, 3, 4}); })) << Node(4).Output();
  ASSERT_TRUE((*workload)->AwaitProgress(100).ok());
  // It asks the cluster for a short time only, and a busy machine may need more.
  std::string refused;
  EXPECT_TRUE(Await([&] {
    Node(1).Kill();
    refused = Node(1).Start().ToString();
    return refused.find("another node has taken its place") != std::string::npos;
  })) << refused;
  const absl::Status verified = (*workload)->StopAndVerify();
  EXPECT_TRUE(verified.ok()) << verified;
  // Nodes that have joined start by themselves.
  for (const size_t number : {2, 3, 4}) ASSERT_TRUE(Node(number).Stop());
  for (const size_t number : {2, 3, 4}) ASSERT_TRUE(Node(number).Start().ok());
  EXPECT_TRUE(Await([&] { return HaveVoters(addresses_[3], {2, 3, 4}); }));
}

// A node's settings name only itself, so the nodes must have learned each other's addresses.
TEST_F(ServeTest, NodesFindEachOtherAfterRestarts) {
  Add();
  Add();
  Add();
  ASSERT_TRUE(Await([&] { return HaveVoters(addresses_[0], {1, 2, 3}); }));
  ASSERT_TRUE(Node(3).Stop());  // while the first one leads
  ASSERT_TRUE(Node(3).Start().ok());
  EXPECT_TRUE(Await([&] { return HaveVoters(addresses_[0], {1, 2, 3}); })) << "one node restarted";
  for (const size_t number : {1, 2, 3}) ASSERT_TRUE(Node(number).Stop());
  for (const size_t number : {2, 3, 1}) ASSERT_TRUE(Node(number).Start().ok());
  for (const std::string& address : {addresses_[0], addresses_[1], addresses_[2]}) {
    EXPECT_TRUE(Await([&] { return HaveVoters(address, {1, 2, 3}); })) << "all nodes restarted";
  }
}

TEST_F(ServeTest, AJoinThatCannotWorkLeavesNoTrace) {
  Add();
  const std::string everywhere = "0.0.0.0" + addresses_[1].substr(addresses_[1].find(':'));
  NodeProcess open(directory_ / "other", everywhere, {"--join=" + addresses_[0]});
  EXPECT_THAT(open.Start().ToString(), HasSubstr("unencrypted"));
  NodeProcess later(directory_ / "other", addresses_[1], {"--join=" + addresses_[0]});
  const absl::Status started = later.Start();
  EXPECT_TRUE(started.ok()) << started;
  const auto status = Connect({addresses_[0]})->Status();
  ASSERT_TRUE(status.ok()) << status.status();
  EXPECT_EQ(status->metadata_size(), 2);
}

// Each chooses its number from what the cluster knows, so both may choose the same.
TEST_F(ServeTest, TwoNodesJoinAtTheSameTime) {
  Add();
  const JoiningTogether others(this, {2, 3}, {});
  EXPECT_TRUE(Await([&] { return HaveVoters(addresses_[0], {1, 2, 3}); }));
}

TEST_F(ServeTest, ThreeNodesBeginAShardAtTheSameTime) {
  Add();
  Add();
  Add();
  const JoiningTogether others(this, {4, 5, 6}, {"--shard=s2"});
  EXPECT_TRUE(Await([&] {
    const auto status = Connect({addresses_[0]})->Status();
    return status.ok() && std::any_of(status->shards().begin(), status->shards().end(), [](const v1::Shard& shard) {
             return shard.name() == "s2" && shard.replicas_size() == 3 &&
                    std::none_of(shard.replicas().begin(), shard.replicas().end(),
                                 [](const v1::ShardReplica& replica) { return replica.learner(); });
           });
  }));
}

// One attempt of gRPC to connect may take 5 s, and needs a thread that waits for it.
TEST_F(ServeTest, ACommandFindsANodeThatIsJustStarting) {
  const auto command = StartCommand({"status", "--proxy", addresses_[0], "--deadline", "4s"});
  ASSERT_TRUE(command.ok()) << command.status();
  Add();
  EXPECT_EQ(EndOf(*command), 0) << Output();
}

TEST_F(ServeTest, ACommandFindsTheNodeOfADirectory) {
  NodeProcess& node = Add();
  ASSERT_TRUE(Await([&] { return std::filesystem::exists(node.directory() / "endpoint"); }));  // follows its health
  const std::vector<std::string> status = {"status", "--dir", node.directory()};
  EXPECT_EQ(EndOf(StartCommand(status).value()), 0) << Output();
  EXPECT_THAT(Output(), HasSubstr("node 1     " + node.address() + ", metadata (leader), s1 (leader)"));
  EXPECT_THAT(Output(), HasSubstr("only this copy"));
  ASSERT_TRUE(node.Stop());
  EXPECT_NE(EndOf(StartCommand(status).value()), 0);
  EXPECT_THAT(Output(), HasSubstr("Start it: terrane serve --dir " + node.directory().native()));
}

TEST_F(ServeTest, CacheFollowsTheMemoryUnlessItIsSet) {
  Add();
  const auto status = [&](const std::string& expected) {
    // The shard reports once a second.
    EXPECT_TRUE(Await([&] {
      EXPECT_EQ(EndOf(StartCommand({"status", "--proxy", addresses_[0]}).value()), 0) << Output();
      return Output().find("  cache s1") != std::string::npos;
    }));
    EXPECT_THAT(Output(), HasSubstr(expected));
  };
  const MachineMemory memory = MemoryForThisProcess();
  const auto cache = static_cast<int64_t>(UsualStoreMemory(memory).cache_bytes);
  status("  cache s1   " + FormatBytes(cache) + ", ");
  EXPECT_THAT(Output(), HasSubstr(" of " + FormatBytes(static_cast<int64_t>(memory.bytes)) + "\n"));
  EXPECT_THAT(Output(), HasSubstr("  requests   to shards: none yet\n"));
  EXPECT_EQ(EndOf(StartCommand({"status", "--json", "--proxy", addresses_[0]}).value()), 0);
  EXPECT_THAT(Output(), HasSubstr(StrCat("\"cache\": {\"bytes\": ", cache)));
  ASSERT_TRUE(Node(1).Stop());

  NodeProcess fixed(Node(1).directory(), addresses_[0], {"--cache=100MB"});
  ASSERT_TRUE(fixed.Start().ok());
  status("  cache s1   100 MB, ");
  EXPECT_THAT(Output(), HasSubstr("of fixed size"));
  ASSERT_TRUE(fixed.Stop());

  NodeProcess wrong(Node(1).directory(), addresses_[0], {"--cache=lots"});
  EXPECT_FALSE(wrong.Start().ok());
  EXPECT_THAT(wrong.Output(), HasSubstr("--cache: \"lots\" is neither a size"));
}

TEST_F(ServeTest, ListensWhereItDidBefore) {
  NodeProcess& node = Add();
  ASSERT_TRUE(node.Stop());
  const absl::Status started = node.Start(/*names_address=*/false);
  EXPECT_TRUE(started.ok()) << started;
}

TEST_F(ServeTest, DoesNotLeaveItsOwnClusterToJoinAnother) {
  NodeProcess& first = Add();
  ASSERT_TRUE(first.Stop());
  NodeProcess joining(first.directory(), first.address(), {"--join=" + addresses_[1]});
  EXPECT_THAT(joining.Start().ToString(), HasSubstr("contains a cluster of its own"));
}

TEST_F(ServeTest, KeepsEverythingThroughStopsAndKills) {
  NodeProcess& node = Add();
  auto workload = test::CounterWorkload::Start({.proxy = addresses_[0], .collection = "test.counters", .ballast = 100});
  ASSERT_TRUE(workload.ok()) << workload.status();
  for (int round = 0; round < 10; ++round) {
    ASSERT_TRUE((*workload)->AwaitProgress(20).ok());
    if (round % 2 == 0) {
      ASSERT_TRUE(node.Stop()) << "it hangs: " << node.Output();
      EXPECT_EQ(node.exit_code(), 0);
    } else {
      node.Kill();
    }
    const absl::Status started = node.Start();
    ASSERT_TRUE(started.ok()) << started;
  }
  const absl::Status verified = (*workload)->StopAndVerify();
  EXPECT_TRUE(verified.ok()) << verified;
}

TEST_F(ServeTest, EndsWhenItsDiskFailsAndKeepsEverything) {
  NodeProcess& node = Add({"--test-disk-faults=faults"});
  const DiskControl disk(node.directory() / "faults");
  auto workload = test::CounterWorkload::Start({.proxy = addresses_[0], .collection = "test.counters", .ballast = 100});
  ASSERT_TRUE(workload.ok()) << workload.status();
  for (const char* fault : {"sync log fail", "write log fail"}) {
    ASSERT_TRUE((*workload)->AwaitProgress(20).ok());
    disk.Set(fault);
    ASSERT_TRUE(Await([&] { return !node.Runs(); })) << fault << ": " << node.Output();
    EXPECT_EQ(node.exit_code(), kExitFatal) << fault;
    disk.Heal();
    const absl::Status started = node.Start();
    ASSERT_TRUE(started.ok()) << started;
  }
  const absl::Status verified = (*workload)->StopAndVerify();
  EXPECT_TRUE(verified.ok()) << verified;
}

// Yesterday's disk holds metadata and shard, which agree with each other. The chunk has moved to another machine since.
TEST_F(ServeTest, ADiskThatWasPutBackIsRefused) {
  NodeProcess& first = Add();
  Add({"--shard=s2"});
  const auto client = Connect({addresses_[0]});
  v1::CreateCollectionRequest create;
  create.set_name("a.b");
  create.set_shard_key(R"({"k": 1})");
  const auto created = client->CreateCollection(create);
  ASSERT_TRUE(created.ok()) << created.status();
  const std::string source = created->chunks(0).shard();
  const auto move = [&](const std::string& to) {
    v1::MoveChunkRequest request;
    request.set_collection("a.b");
    request.set_target(to);
    const auto moved = client->MoveChunk(request);
    ASSERT_TRUE(moved.ok()) << moved.status();
    ASSERT_TRUE(Await([&] {
      const auto shown = client->ShowMigration(moved->migration().id());
      return shown.ok() && shown->migration().stage() == v1::Migration::DONE;
    }));
  };
  if (source != "s1") move("s1");
  ASSERT_TRUE(first.Stop());
  const fs::path backup = directory_ / "yesterday";
  fs::copy(first.directory(), backup, fs::copy_options::recursive);
  ASSERT_TRUE(first.Start().ok());
  move("s2");
  ASSERT_TRUE(first.Stop());
  fs::remove_all(first.directory());
  fs::copy(backup, first.directory(), fs::copy_options::recursive);

  (void)first.Start();  // it may answer for a moment
  EXPECT_TRUE(Await([&] { return !first.Runs(); })) << first.Output();
  EXPECT_NE(first.exit_code(), 0);
  EXPECT_THAT(first.Output(), HasSubstr("old copy"));
}

class AdoptTest : public ServeTest, public ::testing::WithParamInterface<OldRelease> {
 protected:
  static std::unique_ptr<MiniCluster> OldCluster(int shards) {
    if (!GetParam().WhyMissing().empty()) return nullptr;
    return MiniCluster::Start({.shards = shards, .programs = GetParam().Programs()}).value();
  }
};

INSTANTIATE_TEST_SUITE_P(Releases, AdoptTest, ::testing::ValuesIn(kOldReleases));

TEST_P(AdoptTest, OpensALocalClusterOfTheRelease) {
  const auto old = OldCluster(1);
  if (old == nullptr) GTEST_SKIP() << GetParam().WhyMissing();
  ASSERT_EQ(old->Terrane({"collection", "create", "a.b"}).exit, 0);
  ASSERT_EQ(old->Terrane({"insert", "a.b", R"({"_id": 1, "text": "old"})"}).exit, 0);
  NodeProcess node(old->directory(), addresses_[0]);
  EXPECT_THAT(node.Start().ToString(), HasSubstr("is running"));
  ASSERT_TRUE(old->processes().Stop().ok());
  const absl::Status started = node.Start();
  ASSERT_TRUE(started.ok()) << started;
  const auto found = Connect({addresses_[0]})->Count("a.b");
  ASSERT_TRUE(found.ok()) << found.status();
  EXPECT_EQ(*found, 1);
}

TEST_P(AdoptTest, RefusesALargerClusterWithWhatToDo) {
  const auto old = OldCluster(2);
  if (old == nullptr) GTEST_SKIP() << GetParam().WhyMissing();
  ASSERT_TRUE(old->processes().Stop().ok());
  NodeProcess node(old->directory(), addresses_[0]);
  EXPECT_THAT(node.Start().ToString(), HasSubstr("terrane cluster start --dir " + old->directory().native()));
  EXPECT_EQ(node.exit_code(), 4);
}

}  // namespace
}  // namespace terrane::testing
