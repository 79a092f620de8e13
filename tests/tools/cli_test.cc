// What a person sees who mistypes, or adds a replica in vain; nothing here needs a cluster.
#include "tools/cli.h"

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <stdlib.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <thread>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/strings.h"
#include "net/rpc/server.h"
#include "support/no_room_for_files.h"
#include "terrane/v1/cluster.stubs.h"
#include "tools/interrupt.h"
#include "tools/local_cluster/cluster_file.h"
#include "tools/local_cluster/local_cluster.h"

namespace terrane::tools {
namespace {
using local_cluster::ClusterFile;
using local_cluster::ClusterProcess;
using local_cluster::LocalCluster;
using local_cluster::ProcessState;
using local_cluster::Role;

using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

struct Result {
  int exit = 0;
  std::string out, err;
};

Result Terrane(std::vector<const char*> arguments) {
  arguments.insert(arguments.begin(), "terrane");
  std::ostringstream out, err;
  Result result;
  result.exit = RunCli(static_cast<int>(arguments.size()), arguments.data(), out, err);
  result.out = out.str();
  result.err = err.str();
  return result;
}

class CliTest : public ::testing::Test {
 protected:
  void SetUp() override { unsetenv("TERRANE_PROXY"); }
};

TEST_F(CliTest, ErrorsSayWhatToDo) {
  struct Case {
    std::vector<const char*> arguments;
    const char* message;
  };
  for (const Case& c : std::vector<Case>{
           {{"fnd", "shop.orders"}, "error: no command terrane fnd. Did you mean find?"},
           {{"collection", "creat", "x"}, "error: no command terrane collection creat. Did you mean create?"},
           {{"collection"},
            "error: terrane collection needs a command: create, set, shard, spread, advise, reshard, unshard, compact, "
            "rename, close, open, drop, "
            "list, stats"},
           {{"ls"}, "error: no command terrane ls. See terrane --help"},
           {{"create", "a.b"},
            "error: no command terrane create. Did you mean terrane collection create, or terrane index create, or"},
           {{"start"}, "error: no command terrane start. Did you mean terrane cluster start?"},
           {{"move", "a.b", "--to", "s2"}, "error: no command terrane move a.b. To start a move: terrane chunk move"},
           {{"status", "--jsn"}, "error: terrane status has no option --jsn. Did you mean --json?"},
           {{"find"}, "error: COLLECTION is missing. Usage: terrane find COLLECTION [FILTER]"},
           {{"status"}, "error: which cluster? Give --proxy HOST:PORT, set TERRANE_PROXY, or give the --dir"},
           {{"status", "--dir", "/proc/nowhere"},
            "error: no local cluster in /proc/nowhere. Make one: terrane cluster"},
           {{"cluster", "start"}, "error: --dir is missing"},
           {{"cluster", "start", "--dir", "/tmp/x", "--replicas", "2"}, "error: --replicas: 1, 3 or 5"},
           {{"cluster", "start", "--dir", "/tmp/x", "--metadata", "2"}, "error: --metadata: 1, 3 or 5 nodes"},
           {{"find", "a.b", "{}", "--limit", "-1"}, "error: --limit: -1 is negative"},
           {{"find", "a.b", "{}", "--limit", "x"}, "error: --limit: \"x\" is not a whole number"},
           {{"import", "--collection", "a.b", "x", "--workers", "0"}, "error: --workers: at least 1, not 0"},
           {{"import", "--collection", "a.b", "/proc"}, "error: /proc is a directory"},
           {{"import", "/proc", "--collection", "a.b"}, "error: /proc is a directory"},
           {{"import", "a.b", "/proc"}, "error: /proc is a directory"},
           {{"insert", "a.b", "orders.ndjson"},
            "error: \"orders.ndjson\" is not JSON. To insert the documents of a file: terrane import a.b FILE"},
           {{"find", "a.b", "{a:", "1}"},
            "error: \"1}\" is one word too many: put JSON in single quotes, or the shell splits it"},
           {{"collection", "create", "a.b", "--shard-key", "customer"},
            "error: --shard-key: write '{\"customer\": \"hashed\"}' to spread the documents evenly, or "
            "'{\"customer\": 1}' to keep them in order"},
           {{"settings", "set", "migration.moves_per_shard", ""},
            "error: the value is empty. To restore the default: "},
           {{"migration", "show", "-1"}, "error: id: at least 1, not -1"},
           {{"fnd", "--help"}, "error: no command terrane fnd. Did you mean find?"},
           {{"chunk", "mve", "--help"}, "error: no command terrane chunk mve. Did you mean move?"},
           {{"find", "a.b", "{\"a\": NaN}"}, "error: not JSON at column 7: NaN (write {\"$numberDouble\": \"NaN\"})"},
           {{"update", "a.b", "{}", "{x}", "--proxy", "127.0.0.1:1"}, "error: update: not JSON"},
           {{"collection", "create", "a.b", "--shard-key", "{\"a\": 2}"}, "error: --shard-key: "},
           {{"delete", "a.b", "", "--multi"}, "error: filter: it is empty. Write '{}' if you mean every document"},
           {{"delete", "a.b", " \t\n"}, "error: filter: it is empty"},
           {{"update", "a.b", "", "{\"$set\": {\"a\": 1}}"}, "error: filter: it is empty"},
           {{"replace", "a.b", "", "{\"a\": 1}"}, "error: filter: it is empty"},
           {{"delete", "a.b", "{}", "--retry-id", "17"}, "error: --retry-id: \"17\" is not a UUID, such as 5a5a5a5a-"},
           {{"status", "--deadline", "5"}, "--deadline: \"5\" is not a duration"},
           {{"import", "--collection", "a.b", "/proc/nowhere"}, "error: cannot open /proc/nowhere"},
           {{"chunk", "move", "a.b", "--key", "{}", "--to", "s2", "--max-pause", "0s"},
            "error: --max-pause: from 1ms to 2s"},
           {{"chunk", "move", "a.b", "--key", "{}", "--to", "s2", "--max-pause", "1h"},
            "error: --max-pause: from 1ms to 2s"},
           {{"chunk", "move", "a.b", "--to", "s2"}, "error: --key is missing"},
           {{"queries", "--block", ""}, "error: --block: \"\" is not the id of a shape"},
           {{"queries", "--block", "6832e751c618", "--reset"}, "error: give only one of --reset, --block"},
           {{"queries", "--reason", "slow"}, "error: --reason needs --block"},
           {{"chunk", "split", "a.b"}, "error: give --at KEY"}}) {
    const Result result = Terrane(c.arguments);
    EXPECT_EQ(result.exit, 2) << c.message;
    EXPECT_THAT(result.err, HasSubstr(c.message));
    EXPECT_EQ(result.out, "");
  }
}

TEST_F(CliTest, CommandsOfLaterVersionsAreRefusedByName) {
  for (const std::vector<const char*>& arguments : std::vector<std::vector<const char*>>{{"top"}}) {
    const Result result = Terrane(arguments);
    EXPECT_EQ(result.exit, 2);
    EXPECT_THAT(result.err, HasSubstr("is not in this version"));
  }
}

TEST_F(CliTest, JsonErrorsAreJson) {
  const Result result = Terrane({"status", "--json", "--dir", "/proc/nowhere"});
  EXPECT_EQ(result.exit, 2);
  EXPECT_THAT(result.err, StartsWith("{\"error\": \"no local cluster in /proc/nowhere"));
  EXPECT_THAT(result.err, HasSubstr("\"code\": \"NOT_FOUND\""));
}

TEST_F(CliTest, HelpAndVersion) {
  EXPECT_THAT(Terrane({"--version"}).out, StartsWith("terrane 0.3.0 (commit "));
  EXPECT_THAT(Terrane({"version", "--json"}).out, StartsWith("{\"version\": \"0.3.0\", \"commit\": "));
  const std::string move = Terrane({"help", "chunk", "move"}).out;
  EXPECT_THAT(move, HasSubstr("Usage: terrane chunk move COLLECTION --to SHARD [OPTIONS]"));
  EXPECT_THAT(move, HasSubstr("--max-pause"));
  EXPECT_THAT(move, HasSubstr("With every command:\n  --proxy HOST:PORT"));
  EXPECT_THAT(move, HasSubstr("--reversible"));
}

// The commands that the help text of a group lists.
std::vector<std::string> CommandsOf(const std::string& help) {
  std::vector<std::string> names;
  if (help.find(" COMMAND --help tells more") == std::string::npos) return names;
  for (const auto line : absl::StrSplit(help.substr(0, help.find(" COMMAND --help tells more")), '\n')) {
    if (line.size() <= 2 || line.substr(0, 2) != "  " || line[2] == ' ') continue;
    for (const auto name : absl::StrSplit(line.substr(2, line.find("  ", 2) - 2), ", ")) names.emplace_back(name);
  }
  return names;
}

TEST_F(CliTest, ExplainsEveryCommandWithAnExample) {
  std::deque<std::vector<std::string>> commands = {{}};
  int seen = 0;
  for (; !commands.empty(); commands.pop_front(), ++seen) {
    std::vector<const char*> arguments = {"help"};
    for (const std::string& word : commands.front()) arguments.push_back(word.c_str());
    const std::string help = Terrane(arguments).out;
    const std::string words = absl::StrJoin(commands.front(), " ");
    const std::vector<std::string> below = CommandsOf(help);
    for (const std::string& name : below) {
      commands.push_back(commands.front());
      commands.back().push_back(name);
    }
    if (below.empty()) {
      EXPECT_THAT(help.substr(help.find("\nExample") + 1), HasSubstr(StrCat("terrane ", words))) << "an example";
    }
    const std::string text = help.substr(0, help.find("\nExample"));
    for (const auto line : absl::StrSplit(text, '\n')) EXPECT_LE(line.size(), 80u) << words << ": " << line;
  }
  EXPECT_GT(seen, 40);
}

TEST_F(CliTest, CompletesCommandsAndOptions) {
  EXPECT_THAT(Terrane({"completion"}).out, HasSubstr("terrane complete -- "));
  EXPECT_EQ(Terrane({"complete", "--", "ch"}).out, "check\nchunk\n");
  EXPECT_EQ(Terrane({"complete", "--", "chunk", ""}).out, "list\nsplit\nmove\nmerge\npin\nunpin\n");
  EXPECT_EQ(Terrane({"complete", "--", "chunk", "move", "shop.orders", "--ma"}).out, "--max-pause\n");
  EXPECT_EQ(Terrane({"complete", "--", "find", "--js"}).out, "--json\n");
}

TEST_F(CliTest, MainHelpFitsOneScreen) {
  const std::string help = Terrane({"--help"}).out;
  EXPECT_LE(std::count(help.begin(), help.end(), '\n'), 24) << help;
}

// A local cluster that does not run.
class CliDirectoryTest : public CliTest {
 protected:
  void SetUp() override {
    CliTest::SetUp();
    ASSERT_NE(mkdtemp(directory_.data()), nullptr);
    ClusterFile file;
    for (const char* shard : {"s1", "s2"}) {
      for (uint64_t replica : {1, 2, 3}) {
        file.processes.push_back({StrCat(shard, "-", std::string(1, static_cast<char>('a' + replica - 1))),
                                  Role::kShard,
                                  shard,
                                  replica,
                                  "127.0.0.1:1",
                                  {}});
      }
    }
    file.processes.push_back({"p1", Role::kProxy, "", 0, "127.0.0.1:1", {}});
    ASSERT_TRUE(file.Save(directory_).ok());
  }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  std::string directory_ = ::testing::TempDir() + "terrane-cli-XXXXXX";
};

TEST_F(CliDirectoryTest, AReplicaOfAnotherShardIsNotMeant) {
  for (std::vector<const char*> arguments :
       std::vector<std::vector<const char*>>{{"shard", "replica", "remove", "s1", "--replica", "s2-b"},
                                             {"shard", "replica", "replace", "s1", "--replica", "s2-b"},
                                             {"shard", "replica", "promote", "s1", "--replica", "s2-b"},
                                             {"shard", "step-down", "s1", "--to", "s2-b"}}) {
    const std::string words = arguments[2];
    arguments.insert(arguments.end(), {"--dir", directory_.c_str(), "--proxy", "127.0.0.1:1", "--deadline", "100ms"});
    const Result result = Terrane(arguments);
    EXPECT_EQ(result.exit, 2) << words;
    EXPECT_THAT(result.err, HasSubstr("s2-b is a replica of s2, not of s1")) << words;
  }
}

TEST_F(CliDirectoryTest, WhatALocalClusterChoosesByItselfIsRefused) {
  for (std::vector<const char*> arguments : std::vector<std::vector<const char*>>{
           {"shard", "replica", "add", "s1", "--replica", "4"},
           {"shard", "replica", "add", "s1", "--endpoint", "127.0.0.1:1"},
           {"shard", "replica", "add", "s1", "--replica", "4", "--endpoint", "127.0.0.1:1"}}) {
    arguments.insert(arguments.end(), {"--dir", directory_.c_str(), "--proxy", "127.0.0.1:1", "--deadline", "100ms"});
    const Result result = Terrane(arguments);
    EXPECT_EQ(result.exit, 2);
    EXPECT_THAT(result.err, HasSubstr(" is not for a local cluster"));
  }
}

// A proxy with one shard, whose replicas are not changed, and one collection.
class FakeProxy : public v1::Cluster::Service, public v1::Collections::Service {
 public:
  FakeProxy() {
    server_ = rpc::Server::Start({.address = "127.0.0.1:0"}, {static_cast<v1::Cluster::Service*>(this),
                                                              static_cast<v1::Collections::Service*>(this)})
                  .value();
  }
  ~FakeProxy() override { server_.reset(); }
  const std::string& address() const { return server_->address(); }

  grpc::Status List(grpc::ServerContext*, const v1::ListCollectionsRequest*,
                    v1::ListCollectionsResponse* response) override {
    response->add_collections()->mutable_collection()->set_name("shop.orders");
    return grpc::Status::OK;
  }
  grpc::Status ListShards(grpc::ServerContext*, const v1::ListShardsRequest*,
                          v1::ListShardsResponse* response) override {
    if (interrupt.exchange(false)) raise(SIGINT);
    v1::Shard* shard = response->add_shards();
    shard->set_name("s1");
    shard->set_leader_endpoint("127.0.0.1:1");
    return grpc::Status::OK;
  }
  grpc::Status ChangeReplica(grpc::ServerContext*, const v1::ChangeReplicaRequest*,
                             v1::ChangeReplicaResponse*) override {
    ++changes;
    return answer;
  }

  grpc::Status answer;
  std::atomic<bool> interrupt = false;  // of the command, once
  std::atomic<int> changes = 0;

 private:
  std::unique_ptr<rpc::Server> server_;
};

// With a replica that starts at once: a process that does nothing, healthy thanks to this test.
class CliAddReplicaTest : public CliDirectoryTest {
 protected:
  void SetUp() override {
    CliDirectoryTest::SetUp();
    const std::filesystem::path program = std::filesystem::path(directory_) / "programs" / "terrane-shard";
    std::filesystem::create_directory(program.parent_path());
    std::ofstream(program) << "#!/bin/sh\nexec sleep 600\n";
    std::filesystem::permissions(program, std::filesystem::perms::owner_all);
    ClusterFile file = ClusterFile::Load(directory_).value();
    file.programs = program.parent_path().native();
    ASSERT_TRUE(file.Save(directory_).ok());
  }
  void TearDown() override {
    if (auto cluster = LocalCluster::Open(directory_); cluster.ok()) (void)(*cluster)->Stop();
    CliDirectoryTest::TearDown();
  }

  Result Add(const FakeProxy& proxy) {
    std::atomic<bool> over = false;
    std::unique_ptr<rpc::Server> healthy;
    std::thread serve([&] {
      while (!over && healthy == nullptr) {
        const auto file = ClusterFile::Load(directory_);
        const ClusterProcess* added = file.ok() ? file->Find("s1-d") : nullptr;
        if (added == nullptr) {
          std::this_thread::sleep_for(std::chrono::milliseconds(5));
          continue;
        }
        healthy = rpc::Server::Start({.address = added->endpoint}, {}).value();
      }
    });
    const Result result = Terrane({"shard", "replica", "add", "s1", "--dir", directory_.c_str(), "--proxy",
                                   proxy.address().c_str(), "--deadline", "20s"});
    ForgetInterrupt();
    over = true;
    serve.join();
    return result;
  }
  bool Runs() {
    const ClusterFile file = ClusterFile::Load(directory_).value();
    const ClusterProcess* added = file.Find("s1-d");
    return added != nullptr && State(added->process) != ProcessState::kStopped;
  }
};

// Somebody on the way has given up; nobody knows whether the shard has taken it in.
TEST_F(CliAddReplicaTest, AProcessThatMayBeAReplicaIsNotStopped) {
  FakeProxy proxy;
  proxy.answer = grpc::Status(grpc::StatusCode::ABORTED, "shard s1: shutting down");
  const Result result = Add(proxy);
  EXPECT_EQ(proxy.changes, 1);
  EXPECT_EQ(result.exit, 1);
  EXPECT_THAT(result.err, StartsWith("error: shard s1: shutting down. s1-d was started for it and runs; it may be a "
                                     "replica by now. To see it: terrane shard replica list s1."));
  EXPECT_TRUE(Runs());
}

TEST_F(CliAddReplicaTest, AProcessThatNobodyWasAskedToTakeInIsStopped) {
  FakeProxy proxy;
  proxy.interrupt = true;
  Result result = Add(proxy);
  EXPECT_EQ(proxy.changes, 0);
  EXPECT_EQ(result.exit, 128 + SIGINT);
  EXPECT_THAT(result.err, HasSubstr("interrupted. s1-d, started for it, is stopped again"));
  EXPECT_FALSE(Runs());
}

TEST_F(CliAddReplicaTest, AProcessThatWasRefusedIsStopped) {
  FakeProxy proxy;
  proxy.answer = grpc::Status(grpc::StatusCode::FAILED_PRECONDITION, "another change is under way");
  const Result result = Add(proxy);
  EXPECT_EQ(result.exit, 1);
  EXPECT_THAT(result.err, HasSubstr("another change is under way. s1-d, started for it, is stopped again"));
  EXPECT_FALSE(Runs());
}

// They would be lost, and who looks for them would find no file.
TEST_F(CliDirectoryTest, AnImportThatCannotPutRefusedLinesAsideEnds) {
  FakeProxy proxy;
  const std::string file = directory_ + "/lines", rejected = directory_ + "/nowhere/rejected";
  std::ofstream(file) << "{\"_id\": }\n{\n";
  std::vector<const char*> arguments = {"import",  "--collection",          "shop.orders", file.c_str(),
                                        "--proxy", proxy.address().c_str(), "--rejected",  rejected.c_str()};
  Result result = Terrane(arguments);
  EXPECT_EQ(result.exit, 1);
  EXPECT_THAT(result.out, StartsWith("imported 0 documents "));
  EXPECT_THAT(result.out, EndsWith("; 2 documents refused\n"));
  EXPECT_THAT(result.err, StartsWith(StrCat("error: the import ended early: cannot write the refused documents to ",
                                            rejected, ": No such file or directory\n")));
  arguments.push_back("--json");
  result = Terrane(arguments);
  EXPECT_EQ(result.exit, 1);
  EXPECT_THAT(result.out, Not(HasSubstr("rejected_file")));

  // Where there is room for them both are put aside.
  const std::string kept = directory_ + "/kept";
  arguments[7] = kept.c_str();
  result = Terrane(arguments);
  EXPECT_EQ(result.exit, 1);
  EXPECT_THAT(result.out, HasSubstr("\"refused\": 2"));
  EXPECT_THAT(result.out, HasSubstr(StrCat("\"rejected_file\": \"", kept, "\"")));
  EXPECT_EQ(result.err, "");

  // A disk that is full is noticed when they are written at last.
  {
    const NoRoomForFiles full;
    result = Terrane(arguments);
  }
  EXPECT_EQ(result.exit, 1);
  EXPECT_THAT(result.err, HasSubstr(StrCat("cannot write the refused documents to ", kept, ": File too large")));
}

TEST_F(CliTest, AReplicaThatDoesNotAnswerIsNotAskedFor) {
  const Result result = Terrane({"shard", "replica", "add", "s1", "--replica", "4", "--endpoint", "127.0.0.1:1",
                                 "--proxy", "127.0.0.1:1", "--deadline", "200ms"});
  EXPECT_EQ(result.exit, 1);
  EXPECT_EQ(result.err, "error: 127.0.0.1:1 does not answer: start terrane-shard with --join there first\n");
}

TEST_F(CliTest, ANameOfAReplicaNeedsTheDirectory) {
  const Result result = Terrane({"shard", "replica", "remove", "s1", "--replica", "s1-a", "--proxy", "127.0.0.1:1"});
  EXPECT_EQ(result.exit, 2);
  EXPECT_EQ(result.err,
            "error: replica: \"s1-a\" is not the number of a replica; give its number (terrane shard replica list "
            "s1), or --dir of the local cluster to use names\n");
}

TEST_F(CliTest, AProxyThatIsNotThereCouldNotAnswer) {
  const Result result = Terrane({"status", "--proxy", "127.0.0.1:1", "--deadline", "200ms"});
  EXPECT_EQ(result.exit, 1);
  EXPECT_THAT(result.err, StartsWith("error: proxy 127.0.0.1:1: "));
}

TEST_F(CliTest, AResultThatCannotBeWrittenIsAnError) {
  std::string directory = ::testing::TempDir() + "terrane-cli-XXXXXX";
  ASSERT_NE(mkdtemp(directory.data()), nullptr);
  ClusterFile file;
  file.processes.push_back({"p1", Role::kProxy, "", 0, "127.0.0.1:1", {}});
  ASSERT_TRUE(file.Save(directory).ok());
  std::ostringstream err;
  std::ofstream out(directory + "/result");
  const std::vector<const char*> arguments = {"terrane", "cluster", "status", "--dir", directory.c_str()};
  int exit = 0;
  {
    const NoRoomForFiles full;
    exit = RunCli(static_cast<int>(arguments.size()), arguments.data(), out, err);
  }
  EXPECT_EQ(exit, 1);
  EXPECT_EQ(err.str(), "error: cannot write the result: File too large\n");
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace terrane::tools
