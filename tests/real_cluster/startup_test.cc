// A process that cannot start says why in one line, and with what exit code.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>

#include <filesystem>

#include "common/base/random.h"
#include "common/runtime/process.h"
#include "support/await.h"
#include "support/mini_cluster.h"
#include "tools/local_cluster/child_process.h"
#include "tools/local_cluster/free_ports.h"
#include "tools/local_cluster/health.h"

namespace terrane::testing {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// Runs a program to its end.
CliResult RunProgram(const std::string& program, const std::string& arguments) {
  const std::string file =
      (std::filesystem::path(::testing::TempDir()) / "terrane-startup").native() + std::to_string(getpid());
  const std::string command = "exec timeout 20 " + std::string(TERRANE_BINARY_DIR) + "/bin/" + program + " " +
                              arguments + " >" + file + ".out 2>" + file + ".err";
  CliResult result;
  result.exit = WEXITSTATUS(system(command.c_str()));
  result.out = ReadWholeFile(file + ".out").value();
  result.err = ReadWholeFile(file + ".err").value();
  std::filesystem::remove(file + ".out");
  std::filesystem::remove(file + ".err");
  return result;
}

TEST(StartupTest, VersionNamesTheCommit) {
  for (const char* program : {"terrane-meta", "terrane-shard", "terrane-proxy", "terrane"}) {
    const CliResult result = RunProgram(program, "--version");
    EXPECT_EQ(result.exit, kExitOk);
    EXPECT_THAT(result.out, ContainsRegex(std::string("^") + program + " [0-9.]+ \\(commit "));
  }
}

TEST(StartupTest, BadFlagsAreNamed) {
  EXPECT_EQ(RunProgram("terrane-shard", "--dir /tmp/x --name s1").exit, kExitUsage);
  EXPECT_THAT(RunProgram("terrane-shard", "--dir /tmp/x --name s1").err, HasSubstr("--metadata is required"));
  const CliResult wrong_number =
      RunProgram("terrane-meta", "--dir /tmp/x --listen 127.0.0.1:2 --replica 1 --members 1=127.0.0.1:1,2=127.0.0.1:2");
  EXPECT_EQ(wrong_number.exit, kExitUsage);
  EXPECT_THAT(wrong_number.err, HasSubstr("--replica is 1, but --members names 127.0.0.1:2 (--listen) as replica 2"));
  EXPECT_THAT(RunProgram("terrane-proxy", "--dir /tmp/x --metadata a:1 --max-hold 5").err,
              HasSubstr("is not a duration"));
}

// Shells give 1,024; a store has a file for each 64 MB.
TEST(StartupTest, ServersRaiseTheirLimitOfOpenFiles) {
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit low = before;
  low.rlim_cur = 1024;
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &low), 0);
  const auto cluster = MiniCluster::Start({.shards = 1});
  EXPECT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  ASSERT_TRUE(cluster.ok()) << cluster.status();
  for (const char* process : {"m1", "s1-a", "p1"}) {
    const pid_t pid = (*cluster)->processes().Process(process)->process.process.pid;
    const std::string limits = ReadWholeFile(StrCat("/proc/", pid, "/limits")).value();
    EXPECT_THAT(limits, ContainsRegex(StrCat("Max open files +", before.rlim_max, " +", before.rlim_max))) << process;
  }
}

class RunningCluster : public ::testing::Test {
 protected:
  void SetUp() override {
    auto cluster = MiniCluster::Start({.shards = 2});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    free_ = (cluster_->directory() / "free").native();
  }
  std::string Dir(const std::string& process) { return (cluster_->directory() / process).native(); }
  // Of a shard s1, with the real metadata service.
  std::string ShardFlags(const std::string& directory, const std::string& name) {
    return "--log-level off --dir " + directory + " --name " + name + " --metadata " + cluster_->Endpoint("m1");
  }

  std::unique_ptr<MiniCluster> cluster_;
  std::string free_;
};

TEST_F(RunningCluster, PortInUse) {
  const std::string port = cluster_->Endpoint("p1");
  const CliResult result = RunProgram("terrane-proxy", "--log-level off --dir " + free_ + " --listen " + port +
                                                           " --metadata " + cluster_->Endpoint("m1"));
  EXPECT_EQ(result.exit, kExitAddressInUse);
  EXPECT_THAT(result.err, StartsWith("error: "));
  EXPECT_THAT(result.err, HasSubstr(port));
}

TEST_F(RunningCluster, DirectoryInUse) {
  const CliResult result = RunProgram("terrane-shard", ShardFlags(Dir("s1-a"), "s1"));
  EXPECT_EQ(result.exit, kExitWrongDirectory);
  EXPECT_THAT(result.err, HasSubstr("is in use by process "));
}

TEST_F(RunningCluster, DirectoryOfSomebodyElse) {
  ASSERT_TRUE(cluster_->processes().StopProcess("s2-a").ok());
  const CliResult result = RunProgram("terrane-shard", ShardFlags(Dir("s2-a"), "s1"));
  EXPECT_EQ(result.exit, kExitWrongDirectory) << result.err;
  EXPECT_THAT(result.err, HasSubstr("s2"));
}

TEST_F(RunningCluster, ReportsAnUnreadableSectorAsDamageWithItsFile) {
  ASSERT_TRUE(cluster_->processes().StopProcess("s1-a").ok());
  const std::string rules = (cluster_->directory() / "rules").native();
  const std::string flags = ShardFlags(Dir("s1-a"), "s1") + " --test-disk-faults " + rules;
  for (const std::string files : {"log", "manifest"}) {
    ASSERT_TRUE(WriteFileAtomically(rules, "read " + files + " fail\n").ok());
    const CliResult result = RunProgram("terrane-shard", flags);
    EXPECT_EQ(result.exit, kExitDamagedData) << result.err;
    EXPECT_THAT(result.err, HasSubstr(Dir("s1-a") + "/data/"));
  }
  // Nothing was changed.
  EXPECT_TRUE(cluster_->processes().StartProcess("s1-a").ok());
}

TEST_F(RunningCluster, OpenNetworkWithoutTlsIsRefused) {
  const CliResult result = RunProgram(
      "terrane-proxy", "--log-level off --dir " + free_ + " --listen 0.0.0.0:0 --metadata " + cluster_->Endpoint("m1"));
  EXPECT_EQ(result.exit, kExitUsage) << result.err;
  EXPECT_THAT(result.err, StartsWith("error: "));
}

// Others cannot connect to 0.0.0.0, which earlier versions told them.
TEST_F(RunningCluster, ShardThatListensEverywhereAdvertisesAReachableAddress) {
  Random random(Random::SystemSeed());
  const std::string port = StrCat(":", local_cluster::ChooseFreePorts(1, random).value().front());
  std::filesystem::create_directory(free_);
  const auto start = [&](const std::string& advertise) {
    local_cluster::SpawnOptions options;
    options.arguments = {std::string(TERRANE_BINARY_DIR) + "/bin/terrane-shard",
                         "--dir=" + free_,
                         "--name=s3",
                         "--metadata=" + cluster_->Endpoint("m1"),
                         "--listen=0.0.0.0" + port,
                         "--insecure"};
    if (!advertise.empty()) options.arguments.push_back("--advertise=" + advertise);
    options.output = free_ + ".out";
    options.working_directory = free_;
    options.tied_to_thread = true;
    return local_cluster::Spawn(options).value();
  };
  const auto is_told = [&](const std::string& endpoint) {
    const auto list = cluster_->client().ListShards();
    if (!list.ok()) return false;
    for (const v1::Shard& shard : list->shards()) {
      if (shard.name() == "s3") return shard.leader_endpoint() == endpoint;
    }
    return false;
  };
  const local_cluster::ProcessId before = start("0.0.0.0" + port);
  EXPECT_TRUE(Await([&] { return is_told("0.0.0.0" + port); }));
  local_cluster::Signal(before, SIGTERM);
  ASSERT_TRUE(local_cluster::WaitForEnd(before, std::chrono::seconds(20)));
  const local_cluster::ProcessId now = start("");
  EXPECT_TRUE(Await([&] { return is_told("127.0.0.1" + port); }));
  EXPECT_TRUE(local_cluster::CheckHealth("127.0.0.1" + port, std::chrono::seconds(10)).ok());
  local_cluster::Signal(now, SIGTERM);
  EXPECT_TRUE(local_cluster::WaitForEnd(now, std::chrono::seconds(20)));
}

TEST_F(RunningCluster, ServersIntroduceThemselvesWhenTakenForAProxy) {
  const auto count = [&](const std::string& proxy) {
    return cluster_->Terrane({"count", "shop.orders", "--deadline", "1m", "--proxy", proxy}).err;
  };
  EXPECT_THAT(count(cluster_->Endpoint("m1")), HasSubstr("this is a metadata node; ask a proxy"));
  EXPECT_THAT(count(cluster_->Endpoint("s1-a")), HasSubstr("this is a replica of shard s1; ask a proxy"));
  EXPECT_THAT(count("http://" + cluster_->Endpoint("p1")),
              HasSubstr("write " + cluster_->Endpoint("p1") + ", without http://"));
  EXPECT_THAT(cluster_->Terrane({"status", "--proxy", cluster_->Endpoint("p1"), "--tls-ca", "missing.pem"}).err,
              HasSubstr("missing.pem: No such file"));
  // One that answers is enough.
  EXPECT_EQ(cluster_->Terrane({"status", "--proxy", "127.0.0.1:1," + cluster_->Endpoint("p1")}).exit, kExitOk);
}

}  // namespace
}  // namespace terrane::testing
