// Damage and hanging reads that no write meets, on real processes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "absl/strings/escaping.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "document/shard_key.h"
#include "real_cluster/replica_set.h"

namespace terrane::testing {
namespace {

class BackgroundChecksTest : public ReplicaSetTest {
 protected:
  static std::string Stored(int64_t id) { return document::Builder().Append("_id", id).Append("v", id).Finish(); }

  void StartWith(const std::string& flag) {
    ASSERT_NO_FATAL_FAILURE(
        Start({.shards = 1, .replicas = 3, .disk_faults = true, .flags = {{local_cluster::Role::kShard, {flag}}}}));
    ASSERT_EQ(cluster_->Terrane({"collection", "create", "test.cold", "--chunks", "1"}).exit, 0);
    std::vector<std::string> documents;
    documents.reserve(2000);
    for (int64_t id = 0; id < 2000; ++id) documents.push_back(Stored(id));
    ASSERT_TRUE(cluster_->client().Insert("test.cold", documents).ok());
    ASSERT_TRUE(Await([&] { return (follower_ = Leader()) != 0; }));
    follower_ = follower_ % 3 + 1;
    AwaitEqual();
  }
  void AwaitEqual() {
    ASSERT_TRUE(Await(
        [&] {
          return cluster_->Terrane({"verify", "test.cold"}).exit == 0;
        },
        std::chrono::seconds(60)))
        << StateOfGroup();
  }
  // A clean stop leaves all data in table files.
  void WhileStopped(const std::function<void()>& spoil) {
    ASSERT_TRUE(cluster_->processes().StopProcess(Name(follower_)).ok());
    spoil();
    ASSERT_TRUE(cluster_->processes().StartProcess(Name(follower_)).ok());
  }
  void Plant(const std::string& how) {
    const uint32_t copy = cluster_->client().ListChunks("test.cold").value().chunks(0).chunk().copy_id();
    const std::string command =
        StrCat(TERRANE_BINARY_DIR, "/bin/terrane-plant ", how, " ", (Data(follower_) / "store").string(), " ", copy,
               " ", absl::BytesToHexString(*document::ShardKeyPattern().EncodeFromDocument(Stored(17))), " ",
               absl::BytesToHexString(*document::EncodeIdFromDocument(Stored(17))));
    WhileStopped([&] { ASSERT_EQ(std::system(command.c_str()), 0) << command; });
  }
  void FlipABitOfTheDocuments() const {
    for (const auto& entry : std::filesystem::recursive_directory_iterator(Data(follower_) / "store")) {
      if (entry.path().extension() != ".sst") continue;
      std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
      const std::string content{std::istreambuf_iterator<char>(file), {}};
      if (content.find("namedocuments") == std::string::npos) continue;  // the family, in its properties
      file.clear();
      file.seekp(static_cast<std::streamoff>(content.size() / 2));
      file.put(static_cast<char>(content[content.size() / 2] ^ 4));
      // A round that was stopped among the chunks would continue there, and meet the damage by a read.
      std::filesystem::remove(entry.path().parent_path() / "check-progress");
    }
  }
  v1::ReplicaCondition ConditionOf(uint64_t replica) const {
    const v1::Shard shard = Shard();
    for (const v1::ReplicaStatus& status : shard.statistics().replicas()) {
      if (status.replica_id() == replica) return status.condition();
    }
    return {};
  }
  void AwaitRoundOfFollower() {
    const int64_t now = WallMs();
    ASSERT_TRUE(
        Await([&] { return ConditionOf(follower_).file_check().finished_ms() > now; }, std::chrono::seconds(60)))
        << StateOfGroup();
  }
  void AwaitRepairOf(const std::string& damage) {
    const auto found = ::testing::Matches(::testing::ContainsRegex("background check has found damage.*" + damage));
    ASSERT_TRUE(Await([&] { return found(LogOf(follower_)); })) << LogOf(follower_);
    AwaitRoundOfFollower();
    EXPECT_EQ(ConditionOf(follower_).file_check().damage(), "");
    AwaitEqual();
  }

  uint64_t follower_ = 0;
};

TEST_F(BackgroundChecksTest, AFollowerRepairsAColdFileAndALostDocument) {
  ASSERT_NO_FATAL_FAILURE(StartWith("--check-interval=600ms"));
  // Otherwise a compaction after the start may meet the damage first.
  ASSERT_EQ(cluster_->Terrane({"collection", "compact", "test.cold"}).exit, 0);
  ASSERT_NO_FATAL_FAILURE(WhileStopped([this] { FlipABitOfTheDocuments(); }));
  ASSERT_NO_FATAL_FAILURE(AwaitRepairOf("sst is damaged"));
  ASSERT_NO_FATAL_FAILURE(Plant("lost"));
  ASSERT_NO_FATAL_FAILURE(AwaitRepairOf("do not match their digest"));
}

TEST_F(BackgroundChecksTest, SoundReplicasThatDifferAreReportedAndKept) {
  ASSERT_NO_FATAL_FAILURE(StartWith("--check-interval=600ms"));
  StartTraffic();
  ASSERT_NO_FATAL_FAILURE(AwaitRoundOfFollower());
  ASSERT_NO_FATAL_FAILURE(AwaitRoundOfFollower());
  for (uint64_t replica = 1; replica <= 3; ++replica)
    EXPECT_THAT(LogOf(replica), ::testing::Not(::testing::ContainsRegex("replicas differ|found damage")));
  Judge();

  ASSERT_NO_FATAL_FAILURE(Plant("diverged"));
  std::string report;
  const auto is_reported = [&] { return !(report = ConditionOf(Leader()).file_check().damage()).empty(); };
  ASSERT_TRUE(Await(is_reported)) << StateOfGroup();
  EXPECT_THAT(report, ::testing::MatchesRegex(StrCat("chunk test.cold .* differs between replicas ... and replica ",
                                                     follower_, ". Run terrane verify test.cold --repair")));
  ASSERT_NO_FATAL_FAILURE(AwaitRoundOfFollower());
  ASSERT_NO_FATAL_FAILURE(AwaitRoundOfFollower());
  EXPECT_THAT(cluster_->Terrane({"verify", "test.cold", "--repair"}).out, ::testing::HasSubstr("now copies all data"));
  ASSERT_NO_FATAL_FAILURE(AwaitEqual());
  EXPECT_TRUE(Await([&] { return !is_reported(); })) << report;
}

TEST_F(BackgroundChecksTest, T56_ALeaderWhoseReadsHangIsReplaced) {
  ASSERT_NO_FATAL_FAILURE(StartWith("--check-rate=0"));
  ASSERT_NO_FATAL_FAILURE(WhileStopped([] {}));
  const uint64_t sick = follower_;
  ASSERT_TRUE(Await([&] {
    return cluster_->Terrane({"shard", "step-down", "s1", "--to", StrCat(sick)}).exit == 0 && Leader() == sick;
  }));
  cluster_->disk(Name(sick)).Set("read sst stall");
  const auto found = cluster_->client().FindOne("test.cold", document::Builder().Append("_id", int64_t{17}).Finish());
  EXPECT_TRUE(found.ok() && *found == Stored(17)) << found.status();
  EXPECT_TRUE(Await([&] { return Leader() != sick && ConditionOf(sick).store_wait_ms() > 1000; })) << StateOfGroup();
  cluster_->disk(Name(sick)).Heal();
  EXPECT_TRUE(Await([&] { return ConditionOf(sick).store_wait_ms() < 200; }));
}

}  // namespace
}  // namespace terrane::testing
