// What an operator can do with a resharding, and what it refuses.
#include <future>

#include "resharding/reshard_fixture.h"

namespace terrane::testing {
namespace {

using ::testing::HasSubstr;

TEST_F(ReshardTest, StopsResumesAndSplitsByASample) {
  Begin(2);
  Fill(3000, {"--unsharded"}, /*padding=*/1000);
  const std::vector<std::string> before = All();
  Set("migration.mb_per_s_in_cluster", "1");
  Reshard({"--shard-key", R"({"g": 1})", "--chunks", "4", "--background"});
  ASSERT_TRUE(Reaches(v1::Resharding::COPYING));
  EXPECT_THAT(Reshard({"--stop"}), HasSubstr("stopped while copying"));
  EXPECT_THAT(Run({"status"}), HasSubstr("the resharding of test.items is stopped"));
  KillMetadataLeader();
  EXPECT_EQ(Record().stage(), v1::Resharding::COPYING);
  Run({"settings", "reset", "migration.mb_per_s_in_cluster"});
  EXPECT_THAT(Reshard({"--resume"}), HasSubstr("3000 documents"));
  EXPECT_EQ(All(), before);
  const v1::ListChunksResponse chunks = client().ListChunks(kItems).value();
  ASSERT_EQ(chunks.chunks_size(), 4);
  for (const v1::ChunkInfo& chunk : chunks.chunks()) EXPECT_EQ(chunk.digest().documents().count(), 750);
  EXPECT_THAT(Reshard({"--shard-key", R"({"g": 1.0})"}), HasSubstr("has this shard key already"));
  EXPECT_THAT(Refusal({"collection", "reshard", kItems, "--cancel"}), HasSubstr("has its new key already"));
  Reshard({"--finish"});
  ExpectNothingLeft();
}

TEST_F(ReshardTest, ServesAsBeforeWhenCancelledDuringTheSwitch) {
  Begin(2);
  Fill(500, {"--chunks", "4"});
  BeginAndHold();
  for (const std::vector<std::string>& command : std::vector<std::vector<std::string>>{
           {"chunk", "split", kItems, "--key", "-inf"},
           {"chunk", "move", kItems, "--key", "-inf", "--to", Chunks(kItems)[0].shard() == "s1" ? "s2" : "s1"},
           {"collection", "reshard", kItems, "--shard-key", R"({"n": 1})"}}) {
    EXPECT_THAT(Refusal(command), HasSubstr("is being resharded"));
  }
  Run({"check"});
  HoldInSwitch();
  auto held = std::async(std::launch::async, [&] { return client().Insert(kItems, {Bson(R"({"_id": "no group"})")}); });
  EXPECT_THAT(Reshard({"--cancel"}), HasSubstr("an operator has cancelled it"));
  EXPECT_EQ(held.get().value().inserted, 1);
  Release();
  EXPECT_EQ(client().Count(kItems).value(), 501);
  ExpectNothingLeft();
  Run({"chunk", "split", kItems, "--key", "-inf"});
  Run({"chunk", "move", kItems, "--key", "-inf", "--to", Chunks(kItems)[0].shard() == "s1" ? "s2" : "s1", "--wait"});
}

TEST_F(ReshardTest, CancelsItselfAndNamesADocumentThatCannotHaveTheKey) {
  Begin(2);
  Fill(100, {"--shard-key", R"({"g": 1})"});
  const auto failure = [&](const std::string& key) {
    const CliResult result = cluster_->Terrane({"collection", "reshard", kItems, "--shard-key", key});
    EXPECT_EQ(result.exit, 1);
    return result.out;
  };
  ASSERT_TRUE(client().Insert(kItems, {Bson(R"({"_id": 7, "g": 1000, "n": [1]})")}).ok());
  EXPECT_THAT(failure(R"({"n": "hashed"})"), HasSubstr(R"(the document {"_id": 7} cannot have the new key)"));
  EXPECT_THAT(failure(R"({"_id": "hashed"})"),
              HasSubstr(R"(two documents with {"_id": 7} have the same new shard key)"));
  ASSERT_EQ(client().Delete(kItems, Bson(R"({"g": 1000})")).value(), 1);
  BeginAndHold(R"({"n": "hashed"})");
  ASSERT_TRUE(client().Insert(kItems, {Bson(R"({"_id": "late", "g": 1})")}).ok());
  ASSERT_TRUE(Reaches(v1::Resharding::CANCELLED));
  EXPECT_THAT(Record().reason(), HasSubstr(R"({"_id": "late"})"));
  EXPECT_EQ(client().Count(kItems).value(), 101);
  ExpectNothingLeft();
}

TEST_F(ReshardTest, KeepsIndexes) {
  Begin(2);
  Fill(300);
  const std::vector<std::string> unique = {
      "index", "create", kItems, R"({"g": 1, "mail": 1})", "--unique", "--filter", R"({"mail": {"$exists": true}})"};
  Run(unique);
  std::string indexes = Run({"index", "list", kItems});
  indexes.erase(indexes.find("  ready  ") + std::string_view("  ready  ").size());  // size and uses follow
  BeginAndHold();
  Run(unique);  // as an application does when it starts
  ASSERT_EQ(client().Insert(kItems, {Bson(R"({"_id": "a", "g": 1, "mail": "x"})")}).value().inserted, 1);
  ReleaseAndAwaitSwitch();
  const std::string after = Run({"index", "list", kItems});
  EXPECT_TRUE(after.starts_with(indexes) && after.find('\n') + 1 == after.size()) << after;
  EXPECT_EQ(client().Insert(kItems, {Bson(R"({"_id": "b", "g": 1, "mail": "x"})")}).value().inserted, 0);
  Run({"check"});
}

// The copy must not expire by itself, or the digests would differ.
TEST_F(ReshardTest, ExpiresDocumentsBeforeAndAfterTheSwitch) {
  Begin(2);
  Fill(100);
  Run({"index", "create", kItems, R"({"at": 1})", "--expire-after", "1s"});
  const auto expires = [&](int group) {
    const std::string old = Bson(R"({"$set": {"at": {"$date": "2020-01-01T00:00:00Z"}}})");
    const std::string filter = Bson(StrCat(R"({"g": )", group, "}"));
    return client().UpdateMany(kItems, filter, old).value().modified == 1 &&
           Eventually([&] { return client().Count(kItems, filter).value() == 0; }, std::chrono::seconds(90));
  };
  BeginAndHold();
  EXPECT_TRUE(expires(1));
  ReleaseAndAwaitSwitch();
  EXPECT_TRUE(expires(2));
  EXPECT_EQ(client().Count(kItems).value(), 98);
}

TEST_F(ReshardTest, RemovesBothCollectionsWhenItIsDropped) {
  Begin(2);
  Fill(100);
  BeginAndHold();
  Run({"collection", "drop", kItems});
  EXPECT_TRUE(Eventually([&] { return client().Status().value().chunks() == 0; }));
  Release();
  Fill(100);
  Reshard({"--shard-key", kByGroup});
  Run({"collection", "drop", kItems});
  EXPECT_TRUE(Eventually([&] { return client().Status().value().chunks() == 0; }));
  Run({"check"});
}

}  // namespace
}  // namespace terrane::testing
