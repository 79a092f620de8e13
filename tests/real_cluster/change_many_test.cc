// Updates of many documents on real processes: each document is changed exactly once, whatever is killed, moved or
// split meanwhile.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <thread>

#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "support/await.h"
#include "support/mini_cluster.h"
#include "tools/local_cluster/child_process.h"

namespace terrane::testing {
namespace {

using std::chrono::milliseconds;

constexpr char kCollection[] = "test.many";
constexpr int kManyDocuments = 60'000;

class ChangeManyTest : public ::testing::Test {
 protected:
  void Start(MiniClusterOptions options) {
    options.disk_faults = true;
    auto cluster = MiniCluster::Start(std::move(options));
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    v1::CreateCollectionRequest create;
    create.set_name(kCollection);
    const auto created = cluster_->client().CreateCollection(create, {.deadline = milliseconds(10'000)});
    ASSERT_TRUE(created.ok()) << created.status();
    std::vector<std::string> batch;
    for (int id = 0; id < kManyDocuments; ++id) {
      batch.push_back(Json(StrCat("{\"_id\": ", id, "}")));
      if (batch.size() < 2000 && id + 1 < kManyDocuments) continue;
      const auto inserted = cluster_->client().Insert(kCollection, batch, {.deadline = milliseconds(30'000)});
      ASSERT_TRUE(inserted.ok()) << inserted.status();
      ASSERT_TRUE(inserted->errors.empty());
      batch.clear();
    }
  }

  // A statement needs at least 30 syncs, one after the other. With slow disks it has several steps on any machine.
  void SetSlowDisks(bool slow) {
    for (const local_cluster::ProcessInfo& info : cluster_->processes().Processes()) {
      if (info.process.role != local_cluster::Role::kShard) continue;
      cluster_->disk(info.process.name).Set(slow ? "sync log delay 100ms" : "");
    }
  }

  static std::string Json(const std::string& text) {
    return document::DocumentFromJson(text, document::JsonMode::kQuery).value();
  }
  int64_t Count(const std::string& filter) {
    const auto count = cluster_->client().Count(kCollection, Json(filter), {.deadline = milliseconds(30'000)});
    EXPECT_TRUE(count.ok()) << count.status();
    return count.value_or(-1);
  }
  // The process that leads the shard.
  std::string LeaderOf(const std::string& name) {
    const auto shards = cluster_->client().ListShards({.deadline = milliseconds(10'000)});
    if (!shards.ok()) return "";
    for (const v1::Shard& shard : shards->shards()) {
      for (const local_cluster::ProcessInfo& info : cluster_->processes().Processes()) {
        if (shard.name() == name && info.process.endpoint == shard.leader_endpoint()) return info.process.name;
      }
    }
    return "";
  }

  // The real program, as a process of its own. What it prints is appended to a file.
  local_cluster::ProcessId Begin(std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), std::string(TERRANE_BINARY_DIR) + "/bin/terrane");
    arguments.insert(arguments.end(), {"--dir", cluster_->directory().native(), "--deadline", "1s"});
    return local_cluster::Spawn({.arguments = arguments,
                                 .output = Output(),
                                 .working_directory = cluster_->directory(),
                                 .tied_to_thread = true})
        .value();
  }
  std::filesystem::path Output() const { return cluster_->directory() / "terrane.out"; }

  std::unique_ptr<MiniCluster> cluster_;
};

TEST_F(ChangeManyTest, T21_CountsEachDocumentOnceDespiteFailoverSplitAndMove) {
  Start({.shards = 2, .replicas = 3, .proxies = 2});
  if (HasFatalFailure()) return;
  int steps = 0;
  std::vector<std::string> killed;
  std::vector<std::thread> killers;
  // While the next step is at work.
  const auto kill = [&](const std::string& process) {
    ASSERT_NE(process, "");
    killed.push_back(process);
    killers.emplace_back([this, process] { EXPECT_TRUE(cluster_->processes().Kill(process).ok()); });
  };
  const auto trouble = [&](const client::ManyProgress&) {
    switch (++steps) {
      case 1: {
        const auto chunks = cluster_->client().ListChunks(kCollection, {.deadline = milliseconds(10'000)});
        ASSERT_TRUE(chunks.ok()) << chunks.status();
        // The last ones are not done yet.
        const v1::Chunk& moved = chunks->chunks().rbegin()->chunk();
        v1::MoveChunkRequest move;
        move.set_collection(kCollection);
        move.set_key(moved.range().min());
        move.set_target(moved.shard() == "s1" ? "s2" : "s1");
        const auto begun = cluster_->client().MoveChunk(move, {.deadline = milliseconds(10'000)});
        EXPECT_TRUE(begun.ok()) << begun.status();
        v1::SplitChunkRequest split;
        split.set_collection(kCollection);
        split.set_key((chunks->chunks().rbegin() + 1)->chunk().range().min());
        const auto cut = cluster_->client().SplitChunk(split, {.deadline = milliseconds(30'000)});
        EXPECT_TRUE(cut.ok()) << cut.status();
        kill(LeaderOf("s1"));
        break;
      }
      case 2:
        kill("p1");
        SetSlowDisks(false);
        break;
    }
  };
  SetSlowDisks(true);
  const auto updated = cluster_->client().UpdateMany(kCollection, "", Json("{\"$inc\": {\"n\": 1}}"),
                                                     {.idle_deadline = milliseconds(30'000), .progress = trouble});
  for (std::thread& killer : killers) killer.join();
  ASSERT_TRUE(updated.ok()) << updated.status();
  EXPECT_EQ(killed.size(), 2u) << "it was done before anything went wrong";
  for (const std::string& process : killed) EXPECT_TRUE(cluster_->processes().StartProcess(process).ok());
  EXPECT_EQ(updated->matched, kManyDocuments);
  EXPECT_EQ(updated->modified, kManyDocuments);
  EXPECT_EQ(Count("{\"n\": 1}"), kManyDocuments);
  EXPECT_TRUE(Await([&] {
    const auto moves = cluster_->client().ListMigrations(true, {.deadline = milliseconds(10'000)});
    return moves.ok() && moves->migrations().empty();
  }));
  EXPECT_EQ(Count("{\"n\": 1}"), kManyDocuments) << "after the move";
}

TEST_F(ChangeManyTest, T21_RepeatsKilledCommandsAndResumesInterruptedOnes) {
  Start({.shards = 2});
  if (HasFatalFailure()) return;
  const std::vector<std::string> update = {"update",
                                           kCollection,
                                           "{}",
                                           "{\"$inc\": {\"n\": 1}}",
                                           "--multi",
                                           "--retry-id",
                                           "f47ac10b-58cc-4372-a567-0e02b2c3d479"};
  SetSlowDisks(true);
  const local_cluster::ProcessId lost = Begin(update);
  ASSERT_TRUE(Await([&] { return Count("{\"n\": 1}") > 0; }));
  local_cluster::Signal(lost, SIGKILL);
  ASSERT_TRUE(local_cluster::WaitForEnd(lost, milliseconds(10'000)));
  EXPECT_LT(Count("{\"n\": 1}"), kManyDocuments) << "it was done before it was killed";
  SetSlowDisks(false);
  const local_cluster::ProcessId repeated = Begin(update);
  ASSERT_TRUE(local_cluster::WaitForEnd(repeated, milliseconds(60'000)));
  EXPECT_EQ(local_cluster::ExitCodeOf(repeated), 0) << ReadWholeFile(Output()).value();
  EXPECT_EQ(Count("{\"n\": 1}"), kManyDocuments);

  std::filesystem::remove(Output());
  SetSlowDisks(true);
  const local_cluster::ProcessId interrupted = Begin({"delete", kCollection, "{\"n\": 1}", "--multi"});
  ASSERT_TRUE(Await([&] { return Count("{}") < kManyDocuments; }));
  local_cluster::Signal(interrupted, SIGINT);
  ASSERT_TRUE(local_cluster::WaitForEnd(interrupted, milliseconds(10'000)));
  SetSlowDisks(false);
  EXPECT_EQ(local_cluster::ExitCodeOf(interrupted), 128 + SIGINT);
  const std::string said = ReadWholeFile(Output()).value();
  EXPECT_THAT(said, ::testing::ContainsRegex("error: interrupted\n[0-9]+ documents were deleted."));
  EXPECT_GT(Count("{}"), 0) << "it was done before it was interrupted";
  // The very line that was printed.
  const size_t command = said.find("\n  ");
  ASSERT_NE(command, std::string::npos) << said;
  const std::string resume = said.substr(command + 3, said.find('\n', command + 1) - command - 3);
  EXPECT_EQ(system((resume + " >" + Output().native()).c_str()), 0) << resume;
  EXPECT_EQ(ReadWholeFile(Output()).value(), StrCat("deleted ", kManyDocuments, " documents\n"));
  EXPECT_EQ(Count("{}"), 0);
}

}  // namespace
}  // namespace terrane::testing
