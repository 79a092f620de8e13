// Source and target are made to differ below the API, in the files of a stopped shard, before they are compared: it is
// found, named in `migration show`, repaired or refused, and the source serves on (traps T29, T33).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <iostream>

#include "absl/strings/escaping.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "document/shard_key.h"
#include "support/await.h"
#include "support/mini_cluster.h"
#include "support/settings.h"

namespace terrane::testing {
namespace {

using terrane::v1::Migration;
using ::testing::HasSubstr;

constexpr const char* kItems = "shop.items";
constexpr int kDocuments = 400;

std::string Document(int64_t n) {
  return document::Builder().Append("_id", n).Append("v", int64_t{7}).Finish();
}

class VerificationTest : public ::testing::Test {
 protected:
  virtual int Replicas() const { return 1; }
  void SetUp() override {
    // The background checks would repair the damage first.
    auto cluster = MiniCluster::Start(
        {.shards = 2, .replicas = Replicas(), .flags = {{local_cluster::Role::kShard, {"--check-rate=0"}}}});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    terrane::v1::CreateCollectionRequest create;
    create.set_name(kItems);
    create.set_chunks(1);
    const auto created = client().CreateCollection(create);
    ASSERT_TRUE(created.ok()) << created.status();
    std::vector<std::string> documents;
    for (int64_t n = 0; n < kDocuments; ++n) documents.push_back(Document(n));
    const auto inserted = client().Insert(kItems, documents);
    ASSERT_TRUE(inserted.ok()) << inserted.status();
    ASSERT_EQ(inserted->inserted, kDocuments);
  }
  client::Client& client() { return cluster_->client(); }
  std::string proxy() const { return cluster_->processes().ProxyEndpoints().front(); }

  Migration Record() {
    const auto shown = client().ShowMigration(id_);
    return shown.ok() ? shown->migration() : Migration();
  }
  // To the other shard.
  void Move() {
    const auto chunks = client().ListChunks(kItems);
    ASSERT_TRUE(chunks.ok()) << chunks.status();
    ASSERT_EQ(chunks->chunks_size(), 1);
    terrane::v1::MoveChunkRequest request;
    request.set_collection(kItems);
    request.set_key(chunks->chunks(0).chunk().range().min());
    request.set_target(chunks->chunks(0).chunk().shard() == "s1" ? "s2" : "s1");
    const auto registered = client().MoveChunk(request);
    ASSERT_TRUE(registered.ok()) << registered.status();
    id_ = registered->migration().id();
  }
  // Moves the chunk up to the stage before the comparison and holds it there.
  void MoveUpToCatchingUp() {
    ASSERT_TRUE(test::SetSetting(proxy(), "test.pause_at", "catching_up").ok());
    ASSERT_NO_FATAL_FAILURE(Move());
    ASSERT_TRUE(Await([&] { return Record().stage() == Migration::CATCHING_UP; }));
  }
  // Spoils document 17 in the files of `process`.
  void Spoil(const std::string& process, uint32_t copy, const std::string& how) {
    const auto info = cluster_->processes().Process(process);
    ASSERT_TRUE(info.ok()) << info.status();
    ASSERT_TRUE(cluster_->processes().StopProcess(process).ok());
    const auto pattern = document::ShardKeyPattern::Parse(document::Builder().Append("_id", "hashed").Finish());
    const std::string plant = std::filesystem::path(TERRANE_BINARY_DIR) / "bin/terrane-plant";
    const std::string command = StrCat(plant, " ", how, " ", (info->directory / "data/store").string(), " ", copy, " ",
                                       absl::BytesToHexString(*pattern->EncodeFromDocument(Document(17))), " ",
                                       absl::BytesToHexString(*document::EncodeIdFromDocument(Document(17))));
    ASSERT_EQ(std::system(command.c_str()), 0) << command;
    const absl::Status started = cluster_->processes().StartProcess(process);
    ASSERT_TRUE(started.ok()) << started;
  }
  void LetGo() {
    ASSERT_TRUE(test::SetSetting(proxy(), "test.pause_at", "").ok());
    ASSERT_TRUE(Await([&] {
      const Migration::Stage stage = Record().stage();
      return stage == Migration::DONE || stage == Migration::ABORTED;
    }));
  }
  int64_t Findings() {
    const auto findings = client().Check({}, [](const terrane::v1::CheckEvent&) {});
    EXPECT_TRUE(findings.ok()) << findings.status();
    return findings.value_or(-1);
  }

  std::unique_ptr<MiniCluster> cluster_;
  uint64_t id_ = 0;
};

TEST_F(VerificationTest, T33_ADamagedTargetIsNamedAndMended) {
  for (const std::string how : {"lost", "stale", "flipped"}) {
    SCOPED_TRACE(how);
    ASSERT_NO_FATAL_FAILURE(MoveUpToCatchingUp());
    ASSERT_NO_FATAL_FAILURE(Spoil(Record().target() + "-a", Record().target_copy(), how));
    ASSERT_NO_FATAL_FAILURE(LetGo());
    EXPECT_EQ(Record().stage(), Migration::DONE) << Record().reason();
    EXPECT_GE(Record().figures().repaired_ranges(), 1);
    EXPECT_THAT(cluster_->Terrane({"migration", "show", StrCat(id_)}).out,
                HasSubstr("1 range differed on the target and was copied again"));
    EXPECT_EQ(Findings(), 0);
    const auto found = client().FindOne(kItems, document::Builder().Append("_id", int64_t{17}).Finish());
    ASSERT_TRUE(found.ok() && *found) << found.status();
    EXPECT_EQ(**found, Document(17));
  }
}

TEST_F(VerificationTest, T33_ADamagedSourceIsNamedAndServesOn) {
  ASSERT_NO_FATAL_FAILURE(MoveUpToCatchingUp());
  ASSERT_NO_FATAL_FAILURE(Spoil(Record().source() + "-a", Record().source_copy(), "stale"));
  ASSERT_NO_FATAL_FAILURE(LetGo());
  EXPECT_EQ(Record().stage(), Migration::ABORTED);
  const std::string shown = cluster_->Terrane({"migration", "show", StrCat(id_)}).out;
  EXPECT_THAT(shown, HasSubstr("source"));
  EXPECT_THAT(shown, HasSubstr(Record().source() + " owns the chunk as before"));
  // The source serves on, and `check` names what is wrong there.
  const auto updated = client().Update(kItems, document::Builder().Append("_id", int64_t{18}).Finish(),
                                       document::Builder().Append("$inc", document::Builder().Append("v", 1)).Finish());
  ASSERT_TRUE(updated.ok()) << updated.status();
  EXPECT_EQ(updated->modified, 1);
  EXPECT_EQ(*client().Count(kItems), kDocuments);
  EXPECT_GE(Findings(), 1);
}

TEST_F(VerificationTest, AbortsAMoveWhoseMirroredReadsDiffer) {
  terrane::v1::MoveChunkRequest request;
  request.set_collection(kItems);
  request.set_target(client().ListChunks(kItems).value().chunks(0).chunk().shard() == "s1" ? "s2" : "s1");
  request.set_mirror_ms(600'000);
  id_ = client().MoveChunk(request).value().migration().id();
  ASSERT_TRUE(Await([&] { return client().ShowMigration(id_).value().progress().has_mirror(); }));
  // The coordinator does not verify again when only the target has restarted.
  ASSERT_NO_FATAL_FAILURE(Spoil(Record().target() + "-a", Record().target_copy(), "stale"));
  EXPECT_TRUE(Await([&] {
    client().FindOne(kItems, document::Builder().Append("_id", int64_t{17}).Finish()).IgnoreError();
    return Record().stage() == Migration::ABORTED;
  }));
  EXPECT_THAT(Record().reason(), HasSubstr("mirrored reads had another answer"));
}

TEST_F(VerificationTest, RollsBackToSoundDataWhenTheNewOwnerIsDamaged) {
  terrane::v1::MoveChunkRequest request;
  request.set_collection(kItems);
  request.set_target(client().ListChunks(kItems).value().chunks(0).chunk().shard() == "s1" ? "s2" : "s1");
  request.set_reversible_ms(600'000);
  id_ = client().MoveChunk(request).value().migration().id();
  ASSERT_TRUE(Await([&] { return Record().way_back() != 0; }));
  ASSERT_NO_FATAL_FAILURE(Spoil(Record().target() + "-a", Record().target_copy(), "lost"));
  // The way back verifies again after a rehearsal.
  for (const char* command : {"rehearse", "rollback"}) {
    const CliResult result = cluster_->Terrane({"move", command, StrCat(id_)});
    ASSERT_EQ(result.exit, 0) << result.out << result.err;
  }
  EXPECT_EQ(client().FindOne(kItems, document::Builder().Append("_id", int64_t{17}).Finish()).value(), Document(17));
  EXPECT_EQ(Findings(), 0);
}

class ReplicaVerificationTest : public VerificationTest {
 protected:
  int Replicas() const override { return 3; }
  void AwaitEqualReplicas() {
    CliResult verified;
    ASSERT_TRUE(Await(
        [&] {
          verified = cluster_->Terrane({"verify", kItems});
          return verified.exit == 0 && cluster_->Terrane({"status"}).exit == 0;
        },
        std::chrono::seconds(60)))
        << verified.out << verified.err;
    EXPECT_THAT(verified.out, HasSubstr("all replicas are equal: 1 chunk, 400 documents"));
  }
};

TEST_F(ReplicaVerificationTest, LocatesAndRepairsTheDamageOfOneReplica) {
  const terrane::v1::Chunk chunk = client().ListChunks(kItems).value().chunks(0).chunk();
  const std::string key = document::ShardKeyPattern().EncodeFromDocument(Document(17)).value();
  char replica = 'a';
  for (const auto& [how, named] : {std::pair("lost", "a document is missing in"),
                                   {"stale", "a document has other content in"},
                                   {"flipped", "a document has other content in"}}) {
    SCOPED_TRACE(how);
    ASSERT_NO_FATAL_FAILURE(AwaitEqualReplicas());
    ASSERT_NO_FATAL_FAILURE(Spoil(StrCat(chunk.shard(), "-", std::string(1, replica)), chunk.copy_id(), how));
    CliResult found;
    EXPECT_TRUE(Await([&] {
      found = cluster_->Terrane({"verify", kItems, "--repair"});
      return found.out.find("now copies all data") != std::string::npos;
    })) << found.out
        << found.err;
    std::cout << found.out;
    EXPECT_EQ(found.exit, 1);
    EXPECT_THAT(found.out, HasSubstr(StrCat("replica ", replica++ - 'a' + 1, " of ", chunk.shard())));
    // The range begins with the document's hash.
    EXPECT_THAT(found.out,
                HasSubstr(StrCat(named, " [hash:", absl::BytesToHexString(key.substr(key.size() - 8)).substr(0, 12))));
  }
  ASSERT_NO_FATAL_FAILURE(AwaitEqualReplicas());
}

TEST_F(ReplicaVerificationTest, MovesTheSoundDataWhenAReplicaOfTheSourceIsDamaged) {
  for (const std::string how : {"lost", "stale", "flipped"}) {
    SCOPED_TRACE(how);
    ASSERT_NO_FATAL_FAILURE(AwaitEqualReplicas());
    const terrane::v1::Chunk chunk = client().ListChunks(kItems).value().chunks(0).chunk();
    // The target reads from a follower, and at least one follower is among these two.
    for (const char* replica : {"-a", "-b"})
      ASSERT_NO_FATAL_FAILURE(Spoil(chunk.shard() + replica, chunk.copy_id(), how));
    ASSERT_NO_FATAL_FAILURE(Move());
    ASSERT_NO_FATAL_FAILURE(LetGo());
    EXPECT_EQ(Record().stage(), Migration::DONE) << Record().reason();
    std::cout << cluster_->Terrane({"move", "show", StrCat(id_)}).out;
    EXPECT_EQ(client().FindOne(kItems, document::Builder().Append("_id", int64_t{17}).Finish()).value(), Document(17));
  }
  ASSERT_NO_FATAL_FAILURE(AwaitEqualReplicas());
}

}  // namespace
}  // namespace terrane::testing
