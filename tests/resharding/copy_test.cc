// How documents and indexes get into the new chunks.
#include <filesystem>
#include <fstream>

#include "common/limits/feature_level.h"
#include "resharding/reshard_fixture.h"
#include "support/temp_directory.h"

namespace terrane::testing {
namespace {

TEST_F(ReshardTest, SendsFromAllShardsAtOnceAndNothingThroughTheMetadataService) {
  StartWith({.network = true});
  Fill(6000, {"--chunks", "2"}, /*padding=*/1000);
  const FaultNetwork& network = cluster_->network();
  Set("migration.mb_per_s_in_cluster", "1");
  Set("test.pause_at", "catching_up");
  Reshard({"--shard-key", kByGroup, "--background"});
  ASSERT_TRUE(HasCopiedMoreThan(0));
  EXPECT_GT(network.Passed("s1-a", "s2-a"), 200'000);
  EXPECT_GT(network.Passed("s2-a", "s1-a"), 200'000);
  Run({"settings", "reset", "migration.mb_per_s_in_cluster"});
  ASSERT_TRUE(Reaches(v1::Resharding::CATCHING_UP));
  ASSERT_EQ(client().UpdateMany(kItems, "", Bson(R"({"$set": {"n": 1}})")).value().modified, 6000);
  ReleaseAndAwaitSwitch();
  EXPECT_EQ(Record().progress().documents(), 6000);
  EXPECT_EQ(client().Count(kItems, Bson(R"({"n": 1})")).value(), 6000);
  EXPECT_LT(network.Passed("s1-a", "m1") + network.Passed("s2-a", "m1"), 1'000'000);
}

TEST_F(ReshardTest, NamesAShardThatAnotherCannotReachAndContinuesLater) {
  StartWith({.network = true});
  Fill(500, {"--chunks", "2"});
  BeginAndHold();
  cluster_->network().Block("s1-a", "s2-a");
  const std::string more = Bson(R"({"$inc": {"n": 1}})");
  ASSERT_EQ(client().UpdateMany(kItems, "", more).value().modified, 500);
  EXPECT_TRUE(
      Await([&] { return Reshard({}).find("cannot send to shard s") != std::string::npos; }, std::chrono::seconds(60)));
  ASSERT_EQ(client().UpdateMany(kItems, "", more).value().modified, 500);
  cluster_->network().Heal();
  ReleaseAndAwaitSwitch();
  EXPECT_EQ(client().Count(kItems, Bson(R"({"n": 2})")).value(), 500);
}

TEST_F(ReshardTest, KeepsAUniqueIndexWhileDocumentsSwapTheirValues) {
  Begin(2);
  Fill(6000, {"--unsharded"}, /*padding=*/1000);
  // The first and the last document of the copy. Each fills an entry, so the new chunk has both with the same value.
  const auto with_value = [](int32_t id, int32_t n) {
    return document::Builder()
        .Append("_id", id)
        .Append("g", 1)
        .Append("n", n)
        .Append("text", std::string(150'000, 'x'))
        .Finish();
  };
  ASSERT_EQ(client().Insert(kItems, {with_value(-1, 0), with_value(9000, 1)}).value().inserted, 2);
  Run({"index", "create", kItems, R"({"g": 1, "n": 1})", "--unique", "--filter", R"({"n": {"$exists": true}})"});
  const auto set = [](int32_t id, int32_t n) {
    v1::ApplyOperation operation;
    operation.set_collection(kItems);
    operation.mutable_operation()->mutable_update()->set_filter(Bson(StrCat(R"({"g": 1, "_id": )", id, "}")));
    operation.mutable_operation()->mutable_update()->set_update(Bson(StrCat(R"({"$set": {"n": )", n, "}}")));
    return operation;
  };
  Reshard({"--shard-key", kByGroup, "--chunks", "2", "--background"});
  int32_t first = 0;
  ASSERT_TRUE(Await(
      [&] {
        EXPECT_EQ(client().Apply({set(-1, 2), set(9000, first), set(-1, 1 - first)}).status(), absl::OkStatus());
        first = 1 - first;
        return Record().stage() >= v1::Resharding::KEEPING_OLD;
      },
      std::chrono::seconds(60)));
  ASSERT_EQ(Record().stage(), v1::Resharding::KEEPING_OLD) << Record().reason();
  for (const int32_t n : {0, 1}) EXPECT_EQ(client().Insert(kItems, {Item(9001, 1, n)}).value().inserted, 0);
  EXPECT_EQ(client().Insert(kItems, {Item(9001, 1, 2)}).value().inserted, 1);
  Run({"check"});
}

TEST_F(ReshardTest, CancelsItselfAndNamesTheCauseWhenAnIndexCannotBeBuilt) {
  // Writes need the reserve, and a build needs a quarter more.
  const uint64_t reserve = std::filesystem::space(::testing::TempDir()).available / 100 * 87;
  StartWith({.shards = 1, .flags = {{local_cluster::Role::kShard, {StrCat("--disk-reserve=", reserve)}}}});
  Fill(0);
  Run({"index", "create", kItems, R"({"n": 1})"});
  std::vector<std::string> items;
  while (items.size() < 1000) items.push_back(Item(static_cast<int32_t>(items.size()), 1));
  ASSERT_EQ(client().Insert(kItems, items).value().inserted, 1000);
  Reshard({"--shard-key", kByGroup, "--background"});
  ASSERT_TRUE(Reaches(v1::Resharding::CANCELLED));
  EXPECT_THAT(Record().reason(), ::testing::ContainsRegex("shard s1 cannot build index n_1: .* is too full"));
  EXPECT_EQ(client().Count(kItems, Bson(R"({"n": 0})")).value(), 1000);
  ExpectNothingLeft();
}

TEST_F(ReshardTest, WorksBeforeAnUpgradeIsFinishedAndContinuesACopyAfterwards) {
  const TempDirectory programs("programs");
  const auto use = [&](uint32_t level) {
    for (const char* program : {"terrane-meta", "terrane-shard", "terrane-proxy"}) {
      const std::filesystem::path file = programs.path() / program;
      std::ofstream(file) << "#!/bin/sh\nexec " << TERRANE_BINARY_DIR << "/bin/" << program
                          << " --test-feature-level=" << level << " \"$@\"\n";
      std::filesystem::permissions(file, std::filesystem::perms::owner_all);
    }
  };
  use(kDirectReshardingLevel - 1);
  StartWith({.programs = programs.path()});
  Fill(6000, {"--unsharded"}, /*padding=*/1000);
  Run({"index", "create", kItems, R"({"g": 1, "_id": 1})", "--unique"});
  const std::vector<std::string> before = All();
  Reshard({"--shard-key", kByGroup, "--chunks", "2"});
  Set("migration.mb_per_s_in_cluster", "1");
  Reshard({"--shard-key", R"({"_id": "hashed"})", "--background"});
  ASSERT_TRUE(HasCopiedMoreThan(0));
  Reshard({"--stop"});
  use(kFeatureLevel);
  for (const char* process : {"m1", "s1-a", "s2-a", "p1"}) ASSERT_TRUE(cluster_->processes().Restart(process).ok());
  ASSERT_TRUE(Await([&] { return cluster_->Terrane({"upgrade", "finish"}).exit == 0; }, std::chrono::seconds(60)));
  ASSERT_EQ(Record().stage(), v1::Resharding::COPYING);
  Run({"settings", "reset", "migration.mb_per_s_in_cluster"});
  Reshard({"--resume"});
  EXPECT_EQ(Record().progress().documents(), 6000);
  EXPECT_TRUE(All() == before);
  Run({"check"});
}

}  // namespace
}  // namespace terrane::testing
