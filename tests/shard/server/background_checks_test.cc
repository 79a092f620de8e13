#include <gmock/gmock.h>

#include <atomic>
#include <future>

#include "shard/jobs/check_pace.h"
#include "shard/jobs/chunk_check.h"
#include "shard/jobs/running_digests.h"
#include "shard/jobs/scrubber.h"
#include "shard/server/stored_figures.h"
#include "shard/shard_fixture.h"
#include "support/await.h"

namespace terrane::shard {
namespace {

using namespace std::chrono_literals;

static_assert(CheckSettings::kBurst == 100ms, "a check saves up almost no time while it is idle");

TEST(CheckPaceTest, RestsLongerForALargerStoreButNotBeyondAWeek) {
  constexpr int64_t kRate = CheckSettings().bytes_per_second;
  const CheckPace pace({});
  EXPECT_EQ(pace.RestAfter(kRate), 1min);
  EXPECT_EQ(pace.RestAfter(kRate * 3600), 9h);
  EXPECT_EQ(pace.RestAfter(kRate * 3600 * 48), 5 * 24h);
  EXPECT_EQ(pace.RestAfter(INT64_MAX), 1min);
  EXPECT_EQ(pace.RestLeft(kRate * 3600, 100h, 104h), 5h);
  EXPECT_EQ(pace.RestLeft(kRate * 3600, 100h, 1h), 9h);  // the clock was set back
  EXPECT_EQ(pace.RestLeft(kRate * 3600, 100h, 200h), 20s);
}

TEST(RunningDigestsTest, NamesTheChunkAndTheSides) {
  Ownership same;
  terrane::v1::CreateChunk create = Create({"", std::nullopt}, CopyId(1));
  create.set_collection("shop.orders");
  same.ApplyCreateChunk(create, Position(1));
  Ownership other = same;
  ChunkDigest added;
  added.AddDocument("k", "id", "text");
  other.Replace(other.At(CopyId(1), "k"), "k", {}, added);
  EXPECT_NE(RunningDigestsOf(same).sum().low(), RunningDigestsOf(other).sum().low());
  const auto text = [&](const Ownership& first, const Ownership& third) {
    return DivergenceText(FindDivergences({{ReplicaId(1), RunningDigestsOf(first)},
                                           {ReplicaId(2), RunningDigestsOf(same)},
                                           {ReplicaId(3), RunningDigestsOf(third)}}),
                          same);
  };
  EXPECT_EQ(text(same, same), "");
  EXPECT_THAT(text(other, same),
              ::testing::MatchesRegex("chunk shop.orders .* differs between replicas 2.3 and replica "
                                      "1. Run terrane verify shop.orders --repair"));
  EXPECT_THAT(text(other, Ownership()), ::testing::HasSubstr("replica 1 and replica 2 and replica 3"));
}

TEST(StoredFiguresTest, AnswersWithTheLastFiguresWhileTheDiskHangs) {
  std::promise<void> healed;
  int reads = 0;
  StoredFigures figures([&] {
    if (++reads == 2) healed.get_future().wait();
    terrane::v1::ShardStatistics statistics;
    statistics.set_documents(reads);
    return statistics;
  });
  EXPECT_EQ(figures.Get().documents(), 1);
  for (int i = 0; i < 1000; ++i) EXPECT_EQ(figures.Get().documents(), 1);
  healed.set_value();
  EXPECT_TRUE(terrane::testing::Await([&] { return figures.Get().documents() > 2; }));
}

class ScrubberTest : public ShardFixture {
 protected:
  static constexpr int kStored = 40;

  void SetUp() override {
    ShardFixture::SetUp();
    CreateWholeChunk();
    for (int id = 0; id < kStored; ++id)
      ASSERT_TRUE(Insert(StrCat(R"({"_id": )", id, R"(, "k": "k)", id, R"(", "n": 0})")).ok());
  }
  void Spoil() {
    const auto batch = host_->store().NewBatch();
    batch->DeleteDocument(kCopy, KeyOf("k7"), IdOf(7));
    ASSERT_TRUE(batch->Commit(host_->store().AppliedPosition()).ok());
  }
  std::unique_ptr<Scrubber> Scrub(const CheckSettings& settings) {
    const auto on_damage = [this](const absl::Status&) { return ++repairs_ > 0; };
    return std::make_unique<Scrubber>(
        &host_->core(), Scrubber::Options{.settings = settings, .peers = no_peers_.get(), .on_damage = on_damage});
  }
  void ReplaceDatabase(const std::filesystem::path& checkpoint) {
    ASSERT_TRUE(host_->applier().InstallCheckpoint(checkpoint).ok());
  }

  const std::unique_ptr<PeerReplicas> no_peers_ =
      MakeGrpcPeerReplicas(nullptr, [] { return std::vector<PeerReplica>(); });
  std::atomic<int> repairs_{0};
};

TEST_F(ScrubberTest, WritesBetweenViewsNeitherMakeNorHideADifference) {
  int parts = 0;
  const auto write = [&](int64_t bytes, bool) {
    const int id = 10 + ++parts * 7 % 30;
    if (bytes > 0 && parts % 3 != 0) {
      EXPECT_TRUE(Modify(ModifyOf(StrCat("k", id), id, R"({"$inc": {"n": 1}})")).ok());
    }
    return true;
  };
  const ChunkCheckOptions options{.pace = write, .part_bytes = 1, .view_lasts = 0ms};
  EXPECT_EQ(CheckChunk(host_->core(), kCopy, KeyRange(), options).value(), ChunkDigest());
  EXPECT_GE(parts, kStored);
  Spoil();
  EXPECT_EQ(CheckChunk(host_->core(), kCopy, KeyRange(), options).value().documents.count, -1);
}

TEST_F(ScrubberTest, KeepsItsDataIfNoOtherReplicaIsSound) {
  Spoil();
  const auto scrubber = Scrub({.interval = 10ms});
  ASSERT_TRUE(terrane::testing::Await([&] { return scrubber->Progress().finished_ms() != 0; }));
  EXPECT_THAT(scrubber->Progress().damage(), ::testing::HasSubstr("do not match their digest"));
  EXPECT_EQ(repairs_, 0);
}

TEST_F(ScrubberTest, ContinuesItsRoundAfterARestart) {
  ASSERT_TRUE(host_->store().MakeDurable().ok());
  int64_t file_bytes = 0;
  for (const storage::LiveFile& file : host_->store().Tables().List()) file_bytes += static_cast<int64_t>(file.bytes);
  const std::string first = host_->store().Tables().List().front().path;
  auto scrubber = Scrub({.bytes_per_second = 50'000, .interval = 10ms});
  ASSERT_TRUE(terrane::testing::Await([&] { return scrubber->Progress().checked_bytes() > file_bytes + 60'000; }));
  scrubber.reset();
  std::filesystem::remove(first);
  scrubber = Scrub({.interval = 10ms});
  // Only the next round comes to that file again.
  ASSERT_TRUE(terrane::testing::Await([&] { return repairs_ > 0; }));
  EXPECT_NE(scrubber->Progress().finished_ms(), 0);
}

TEST_F(ScrubberTest, ReportsAMissingFileOnceAndThenChecksTheFetchedState) {
  std::filesystem::create_directory(directory_ / "checkpoint");
  ASSERT_TRUE(host_->applier().TakeCheckpoint(directory_ / "checkpoint").ok());
  std::filesystem::remove(host_->store().Tables().List().front().path);
  const auto scrubber = Scrub({.interval = 10ms});
  ASSERT_TRUE(terrane::testing::Await([&] { return repairs_ > 0; }));
  EXPECT_EQ(scrubber->Progress().finished_ms(), 0);
  ASSERT_NO_FATAL_FAILURE(ReplaceDatabase(directory_ / "checkpoint"));
  ASSERT_TRUE(terrane::testing::Await([&] { return scrubber->Progress().finished_ms() != 0; }));
  EXPECT_EQ(scrubber->Progress().damage(), "");
  EXPECT_EQ(repairs_, 1);
}

}  // namespace
}  // namespace terrane::shard
