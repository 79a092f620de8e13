// Find-and-modify and bulk writes on real processes: whatever is lost, a repeated write returns its first answer.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <functional>
#include <numeric>
#include <thread>
#include <vector>

#include "document/extended_json.h"
#include "document/shard_key.h"
#include "support/await.h"
#include "support/mini_cluster.h"

namespace terrane::testing {
namespace {

using std::chrono::milliseconds;
using ::testing::HasSubstr;

constexpr char kAnswersCollection[] = "test.answers";

class AnswersClusterTest : public ::testing::Test {
 protected:
  void Start(MiniClusterOptions options) {
    auto cluster = MiniCluster::Start(std::move(options));
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    v1::CreateCollectionRequest create;
    create.set_name(kAnswersCollection);
    const auto created = cluster_->client().CreateCollection(create, {.deadline = milliseconds(10'000)});
    ASSERT_TRUE(created.ok()) << created.status();
  }
  static std::string Json(std::string_view text) {
    return document::DocumentFromJson(text, document::JsonMode::kQuery).value();
  }
  std::string ShardOf(std::string_view id) {
    const auto chunks = cluster_->client().ListChunks(kAnswersCollection, {.deadline = milliseconds(10'000)});
    EXPECT_TRUE(chunks.ok()) << chunks.status();
    const auto key = document::ShardKeyPattern::Parse(Json(R"({"_id": "hashed"})"))->EncodeFromDocument(Json(id));
    for (const v1::ChunkInfo& info : chunks->chunks()) {
      const v1::KeyRange& range = info.chunk().range();
      if (range.min() <= *key && (range.unbounded() || *key < range.max())) return info.chunk().shard();
    }
    return "";
  }
  void KillLeaderOf(const std::string& name) {
    const auto shards = cluster_->client().ListShards({.deadline = milliseconds(10'000)});
    ASSERT_TRUE(shards.ok()) << shards.status();
    for (const v1::Shard& shard : shards->shards()) {
      for (const local_cluster::ProcessInfo& info : cluster_->processes().Processes()) {
        if (shard.name() != name || info.process.endpoint != shard.leader_endpoint()) continue;
        ASSERT_TRUE(cluster_->processes().Kill(info.process.name).ok());
        killed_.push_back(info.process.name);
      }
    }
    ASSERT_FALSE(killed_.empty());
  }
  void StartKilled() {
    for (const std::string& process : killed_) EXPECT_TRUE(cluster_->processes().StartProcess(process).ok());
    killed_.clear();
  }
  void Move(const std::string& id, const std::string& to) {
    const CliResult moved = cluster_->Terrane({"chunk", "move", kAnswersCollection, "--key", id, "--to", to, "--wait"});
    ASSERT_EQ(moved.exit, 0) << moved.out << moved.err;
  }

  std::unique_ptr<MiniCluster> cluster_;
  std::vector<std::string> killed_;
};

TEST_F(AnswersClusterTest, RepeatsAnswersAfterFailoversAndAMove) {
  Start({.shards = 2, .replicas = 3});
  if (HasFatalFailure()) return;
  client::Client& client = cluster_->client();
  const std::string id = R"({"_id": 7})";
  ASSERT_TRUE(client.Insert(kAnswersCollection, {Json(R"({"_id": 7, "n": 0})")}).ok());

  client::FindAndModifyOptions options{.return_new = true, .call = {.deadline = milliseconds(20'000)}};
  options.call.retry.emplace().set_session("find and modify ");
  v1::BulkOperation operation;
  operation.mutable_update()->set_filter(Json(id));
  operation.mutable_update()->set_update(Json(R"({"$inc": {"bulk": 1}})"));
  v1::BulkOperation nothing = operation;
  nothing.mutable_update()->set_filter(Json(R"({"_id": 7, "n": 100})"));  // matches later
  client::BulkWriteOptions bulk{.idle_deadline = milliseconds(20'000)};
  bulk.retry.emplace().set_session("a bulk of writes");

  const auto expect_first_answers = [&](const char* when) {
    const auto found =
        client.FindAndModify(kAnswersCollection, Json(id), {.document = Json(R"({"$inc": {"n": 1}})")}, options);
    ASSERT_TRUE(found.ok()) << when << ": " << found.status();
    ASSERT_TRUE(found->document) << when;
    EXPECT_EQ(document::ToRelaxedJson(*found->document), R"({"_id": 7, "n": 1})") << when;
    const auto written = client.BulkWrite(kAnswersCollection, {operation, nothing}, bulk);
    ASSERT_TRUE(written.ok()) << when << ": " << written.status();
    EXPECT_EQ(written->matched, 1) << when;
  };
  expect_first_answers("at first");
  ASSERT_TRUE(client.Update(kAnswersCollection, Json(id), Json(R"({"$set": {"n": 100}})")).ok());
  expect_first_answers("after another change");
  const std::string source = ShardOf(id);
  KillLeaderOf(source);
  expect_first_answers("after a failover");
  StartKilled();
  const std::string target = source == "s1" ? "s2" : "s1";
  Move(id, target);
  expect_first_answers("after a move");
  KillLeaderOf(target);
  expect_first_answers("after a failover of the new owner");
  StartKilled();

  const auto stored = client.FindOne(kAnswersCollection, Json(id), {.deadline = milliseconds(20'000)});
  ASSERT_TRUE(stored.ok() && *stored) << stored.status();
  EXPECT_EQ(document::ToRelaxedJson(**stored), R"({"_id": 7, "n": 100, "bulk": 1})") << "each write has one effect";
}

// Workers take the jobs of a queue that lies on two shards, the most urgent ones first.
TEST_F(AnswersClusterTest, GivesEachJobToOneWorkerInTheSortOrder) {
  Start({.shards = 2});
  if (HasFatalFailure()) return;
  constexpr int kJobs = 60;
  std::vector<std::string> jobs;
  jobs.reserve(kJobs);
  for (int id = 0; id < kJobs; ++id) {
    jobs.push_back(Json(StrCat(R"({"_id": )", id, R"(, "urgency": )", id * 7 % kJobs, "}")));
  }
  ASSERT_TRUE(cluster_->client().Insert(kAnswersCollection, jobs).ok());
  std::vector<std::vector<int>> taken(3);  // by worker: the urgency of its jobs
  std::vector<std::thread> workers;
  workers.reserve(taken.size());
  for (std::vector<int>& mine : taken) {
    workers.emplace_back([&] {
      client::FindAndModifyOptions options{.sort = Json(R"({"urgency": -1})"),
                                           .call = {.deadline = milliseconds(20'000)}};
      while (true) {
        const auto job = cluster_->client().FindAndModify(kAnswersCollection, Json(R"({"taken": null})"),
                                                          {.document = Json(R"({"$set": {"taken": true}})")}, options);
        ASSERT_TRUE(job.ok()) << job.status();
        if (!job->document) return;
        mine.push_back(document::FindDirect(*job->document, "urgency")->AsInt32());
      }
    });
  }
  for (std::thread& worker : workers) worker.join();
  std::vector<int> all;
  for (const std::vector<int>& mine : taken) {
    EXPECT_TRUE(std::ranges::is_sorted(mine, std::greater<>())) << ::testing::PrintToString(mine);
    all.insert(all.end(), mine.begin(), mine.end());
  }
  std::ranges::sort(all);
  std::vector<int> expected(kJobs);
  std::iota(expected.begin(), expected.end(), 0);
  EXPECT_EQ(all, expected);
}

TEST_F(AnswersClusterTest, CommandsReturnDocumentsAndRunFiles) {
  Start({.shards = 2});
  if (HasFatalFailure()) return;
  const auto terrane = [&](std::vector<std::string> arguments) { return cluster_->Terrane(std::move(arguments)); };
  const std::filesystem::path file = cluster_->directory() / "changes.ndjson";
  std::ofstream(file) << R"({"insert": {"_id": 1, "n": 0}}
{"insertOne": {"document": {"_id": 2, "n": 0}}}
{"updateMany": {"filter": {}, "update": {"$inc": {"n": 1}}}}
{"replaceOne": {"filter": {"_id": 3}, "replacement": {"n": 3}, "upsert": true}}
{"insert": {"_id": 1}}
{"deleteOne": {"filter": {"_id": 2}}}
)";
  CliResult bulk = terrane({"bulk", kAnswersCollection, file});
  EXPECT_EQ(bulk.exit, 1);
  EXPECT_EQ(bulk.out, "5 operations: inserted 3, matched 2, modified 2, deleted 0, failed 1\n");
  EXPECT_THAT(bulk.err, HasSubstr("error: line 5: "));
  bulk = terrane({"bulk", kAnswersCollection, file, "--unordered", "--json"});
  EXPECT_EQ(bulk.exit, 1);
  EXPECT_THAT(bulk.out, HasSubstr("\"line\": 5"));

  std::ofstream(file) << "{\"insert\": {\"_id\": 9}}\n{\"insrt\": {}}\n";
  bulk = terrane({"bulk", kAnswersCollection, file});
  EXPECT_EQ(bulk.exit, 2);
  EXPECT_THAT(bulk.err, HasSubstr("error: line 2 column 2: \"insrt\" is none of insert, "));
  EXPECT_EQ(terrane({"count", kAnswersCollection, R"({"_id": 9})"}).out, "0\n");

  ASSERT_EQ(terrane({"insert", kAnswersCollection, R"({"_id": 7, "n": 0})"}).exit, 0);
  const std::vector<std::string> update = {"update", kAnswersCollection, R"({"_id": 7})", R"({"$inc": {"n": 1}})",
                                           "--return"};
  const auto returning = [&](std::vector<std::string> more) {
    more.insert(more.begin(), update.begin(), update.end());
    return terrane(std::move(more));
  };
  EXPECT_EQ(returning({"before"}).out, "{\"_id\": 7, \"n\": 0}\n");
  EXPECT_EQ(returning({"after", "--projection", R"({"n": 1, "_id": 0})"}).out, "{\"n\": 2}\n");
  EXPECT_EQ(returning({"after", "--json"}).out,
            "{\"matched\": 1, \"modified\": 1, \"deleted\": 0, \"document\": {\"_id\": 7, \"n\": 3}}\n");
  EXPECT_EQ(returning({"after", "--multi"}).exit, 2);
  EXPECT_EQ(terrane({"update", kAnswersCollection, "{}", R"({"$set": {"last": true}})", "--return", "before", "--sort",
                     R"({"_id": -1})"})
                .out,
            "{\"_id\": 7, \"n\": 3}\n");
  const CliResult alone =
      terrane({"update", kAnswersCollection, "{}", R"({"$inc": {"n": 1}})", "--sort", R"({"n": 1})"});
  EXPECT_EQ(alone.exit, 2);
  EXPECT_THAT(alone.err, HasSubstr("--sort is for --return only"));
  EXPECT_EQ(terrane({"replace", kAnswersCollection, R"({"_id": 7})", R"({"n": 9})", "--return", "after"}).out,
            "{\"_id\": 7, \"n\": 9}\n");
  EXPECT_EQ(terrane({"delete", kAnswersCollection, R"({"_id": 7})", "--return", "before"}).out,
            "{\"_id\": 7, \"n\": 9}\n");
  const CliResult gone = terrane({"delete", kAnswersCollection, R"({"_id": 7})", "--return", "before"});
  EXPECT_EQ(gone.exit, 0);
  EXPECT_EQ(gone.out, "");
  EXPECT_EQ(gone.err, "no document matches\n");
}

}  // namespace
}  // namespace terrane::testing
