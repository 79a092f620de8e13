// The queue of moves, their limits, shards that are gone, and shards of both storage formats.
#include <gmock/gmock.h>

#include <set>

#include "document/builder.h"
#include "replicated_move.h"

namespace terrane::testing {
namespace {

class ManyMovesTest : public ReplicatedMoveTest {
 protected:
  void SetUp() override { StartCluster({.shards = 3, .process_flags = {{"s2-a", {"--storage-format=2"}}}}); }
  void Set(const std::string& name, const std::string& value) {
    ASSERT_TRUE(test::SetSetting(proxy_, name, value).ok());
  }
  void Fill(int chunks, int documents, size_t bytes) {
    v1::CreateCollectionRequest create;
    create.set_name("test.counters");
    create.set_chunks(chunks);
    ASSERT_TRUE(cluster_->client().CreateCollection(create).ok());
    std::vector<std::string> batch;
    batch.reserve(static_cast<size_t>(documents));
    for (int n = 0; n < documents; ++n)
      batch.push_back(document::Builder().Append("_id", n).Append("pad", std::string(bytes, 'x')).Finish());
    ASSERT_TRUE(cluster_->client().Insert("test.counters", batch, {.deadline = std::chrono::seconds(60)}).ok());
  }
  absl::StatusOr<v1::MoveChunkResponse> MoveTo(const std::string& key, const std::string& target) {
    v1::MoveChunkRequest request;
    request.set_collection("test.counters");
    request.set_key(key);
    request.set_target(target);
    return cluster_->client().MoveChunk(request);
  }
  void ExpectNoProblem() {
    ExpectSoundReceipts();
    const CliResult checked = cluster_->Terrane({"check"});
    EXPECT_EQ(checked.exit, 0) << checked.out << checked.err;
  }
};

TEST_F(ManyMovesTest, RunsTwoHundredMovesInTheirOrderAndAbortsSingleOnes) {
  ASSERT_NO_FATAL_FAILURE(Fill(200, 2000, 10));
  Set("test.pause_at", "planned");
  Set("migration.moves_in_cluster", "1");
  std::vector<uint64_t> ids;
  const v1::ListChunksResponse chunks = cluster_->client().ListChunks("test.counters").value();
  for (const v1::ChunkInfo& info : chunks.chunks())
    ids.push_back(
        MoveTo(info.chunk().range().min(), info.chunk().shard() == "s1" ? "s2" : "s1").value().migration().id());
  for (size_t i = 0; i < ids.size(); i += 10) ASSERT_TRUE(cluster_->client().AbortMigration(ids[i]).ok());
  Set("test.pause_at", "");
  int64_t last_begin = 0;
  for (size_t i = 0; i < ids.size(); ++i) {
    if (i == 30) Set("migration.moves_in_cluster", "");
    const Migration ended = AwaitRecord(ids[i], Ended).value();
    ASSERT_EQ(ended.stage(), i % 10 == 0 ? Migration::ABORTED : Migration::DONE) << ended.reason();
    if (i % 10 == 0 || i >= 30) continue;
    EXPECT_LE(std::exchange(last_begin, ended.events(1).wall_ms()), ended.events(1).wall_ms());
  }
  EXPECT_EQ(cluster_->client().Count("test.counters").value(), 2000);
  ExpectNoProblem();
}

TEST_F(ManyMovesTest, FollowsALimitThatChangesWhileItCopies) {
  ASSERT_NO_FATAL_FAILURE(Fill(1, 600, 50'000));
  Set("migration.mb_per_s_per_shard", "1");
  const Migration move = BeginMove().value();
  std::string shown;
  EXPECT_TRUE(Await([&] {
    shown = cluster_->Terrane({"move", "show", StrCat(move.id())}).out;
    return shown.find("at its share of the limit") != std::string::npos && shown.find(" left") != std::string::npos;
  })) << shown;
  Set("migration.mb_per_s_per_shard", "");
  const Migration ended = AwaitRecord(move.id(), Ended).value();
  EXPECT_EQ(ended.stage(), Migration::DONE);
  EXPECT_GT(ended.figures().copy_mb_per_s(), 1.2) << "the old limit would not have allowed this";
}

TEST_F(ManyMovesTest, FreesTheChunkWhenTheShardThatDoesNotOwnItIsGone) {
  ASSERT_NO_FATAL_FAILURE(Fill(1, 100, 10));
  for (const auto& [place, stage] : {std::pair("copying", Migration::COPYING), {"committed", Migration::COMMITTED}}) {
    SCOPED_TRACE(place);
    Set("test.pause_at", place);
    const Migration first = BeginMove().value();
    ASSERT_TRUE(AwaitRecord(first.id(), [&, stage = stage](const Migration& m) { return m.stage() == stage; }).ok());
    const std::string gone = stage == Migration::COPYING ? first.target() : first.source();
    ASSERT_TRUE(cluster_->processes().Kill(gone + "-a").ok());
    Set("migration.give_up_seconds", "1");
    Set("test.pause_at", "");
    ASSERT_TRUE(AwaitRecord(first.id(), [](const Migration& m) { return m.chunk_freed(); }).ok());
    Set("migration.give_up_seconds", "");
    const std::set<std::string> used = {first.source(), first.target()};
    const std::string third = !used.contains("s3") ? "s3" : !used.contains("s2") ? "s2" : "s1";
    EXPECT_EQ(AwaitRecord(MoveTo("", third).value().migration().id(), Ended).value().stage(), Migration::DONE);
    ASSERT_TRUE(cluster_->processes().StartProcess(gone + "-a").ok());
    EXPECT_TRUE(AwaitRecord(first.id(), Ended).ok());
  }
  EXPECT_EQ(cluster_->client().Count("test.counters").value(), 100);
  ExpectNoProblem();
}

TEST_F(ManyMovesTest, KeepsTheOldCopyWhileTheNewOwnerIsAway) {
  ASSERT_NO_FATAL_FAILURE(Fill(1, 100, 10));
  v1::MoveChunkRequest request;
  request.set_reversible_ms(600'000);
  const Migration move =
      AwaitRecord(BeginMove(request).value().id(), [](const Migration& m) { return m.way_back() != 0; }).value();
  EXPECT_THAT(cluster_->Terrane({"status"}).out, ::testing::HasSubstr("no move is running, 1 can be taken back"));
  ASSERT_TRUE(cluster_->processes().Kill(move.target() + "-a").ok());
  for (const char* command : {"finish", "rollback"})
    EXPECT_THAT(cluster_->Terrane({"move", command, StrCat(move.id())}).err,
                ::testing::HasSubstr(move.target() + " does not answer"));
  ASSERT_TRUE(cluster_->processes().StartProcess(move.target() + "-a").ok());
  EXPECT_TRUE(Await([&] { return cluster_->Terrane({"move", "rollback", StrCat(move.id())}).exit == 0; }));
  EXPECT_EQ(cluster_->client().Count("test.counters").value(), 100);
}

TEST_F(ManyMovesTest, MovesBothWaysBetweenStorageFormats) {
  ASSERT_NO_FATAL_FAILURE(Fill(1, 500, 1000));
  // On a busy machine, a list can come without the digest.
  const auto digest = [&] {
    v1::ChunkDigest listed;
    EXPECT_TRUE(Await([&] {
      listed = cluster_->client().ListChunks("test.counters").value().chunks(0).digest();
      return listed.has_documents();
    }));
    return listed.documents().SerializeAsString();
  };
  const std::string before = digest();
  for (int time = 0; time < 3; ++time) {
    EXPECT_EQ(AwaitRecord(BeginMove().value().id(), Ended).value().stage(), Migration::DONE);
    EXPECT_EQ(digest(), before);
  }
  EXPECT_EQ(Describe(cluster_->Endpoint("s1-a")).value().statistics().storage_format(), 1);
  EXPECT_EQ(Describe(cluster_->Endpoint("s2-a")).value().statistics().storage_format(), 2);
  ExpectNoProblem();
}

}  // namespace
}  // namespace terrane::testing
