#include "metadata/balancer/batches.h"

#include <gmock/gmock.h>

#include "small_cluster.h"

namespace terrane::balancer {
namespace {

using ::testing::ElementsAre;

// s1 and s2 each give a copy of three chunks to s3.
class BatchChoiceTest : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.policy.batches = true;
    cluster_.policy.fold_bytes = 1000 * kMegabyte;
    for (ChunkIndex i = 0; i < 6; ++i) {
      cluster_.Add(1 + i / 3, 100).copy = 1 + i / 3;
      steps_.push_back({.chunk = i, .target = 2});
    }
  }
  Batch Choose(const std::set<ChunkIndex>& left_out = {}) const {
    return ChooseBatch(cluster_.snapshot, cluster_.policy, turns_, steps_, left_out);
  }
  static std::vector<ChunkIndex> ChunksOf(const Batch& batch) {
    std::vector<ChunkIndex> chunks;
    chunks.reserve(batch.steps.size());
    for (const Step& step : batch.steps) chunks.push_back(step.chunk);
    return chunks;
  }

  SmallCluster cluster_{4};
  Turns turns_{cluster_.snapshot, cluster_.policy};
  std::vector<Step> steps_;
};

TEST_F(BatchChoiceTest, TakesAllSourcesOfATargetInKeyOrder) {
  std::ranges::reverse(steps_);
  const Batch batch = Choose();
  EXPECT_THAT(ChunksOf(batch), ElementsAre(0, 1, 2, 3, 4, 5));
  EXPECT_EQ(batch.turns, 2);
  EXPECT_EQ(Describe(batch), "It fills one copy with 5 more chunks, 0.60 GB in all");
  turns_.BeginBatch(ChunksOf(batch), 2, batch.turns);
  for (const ShardIndex shard : {0, 1, 2}) EXPECT_EQ(turns_.FreeOn(shard), 0);
  EXPECT_EQ(turns_.FreeInCluster(), cluster_.policy.moves_in_cluster - 2);
}

TEST_F(BatchChoiceTest, LeavesOutOtherTargetsGoalsAndRestingChunks) {
  steps_[1].target = 3;
  steps_[2].goal = Goal::kLoad;
  steps_[3].kind = Step::Kind::kSplit;
  EXPECT_THAT(ChunksOf(Choose({4})), ElementsAre(0, 5));
}

TEST_F(BatchChoiceTest, EndsBeforeACopyThatDoesNotFit) {
  cluster_.policy.fold_bytes = 500 * kMegabyte;
  EXPECT_THAT(ChunksOf(Choose()), ElementsAre(0, 1, 2));
  EXPECT_EQ(Choose().bytes, 300 * kMegabyte);
  cluster_.policy.fold_bytes = 200 * kMegabyte;
  EXPECT_THAT(ChunksOf(Choose()), ElementsAre(0, 1));
}

TEST_F(BatchChoiceTest, GivesNoSourceMoreMovesThanItMayHave) {
  turns_.Begin(5, 3);
  steps_.pop_back();
  EXPECT_THAT(ChunksOf(Choose()), ElementsAre(0, 1, 2, 3));
}

TEST_F(BatchChoiceTest, NeedsItsFeatureLevel) {
  cluster_.policy.batches = false;
  EXPECT_THAT(ChunksOf(Choose()), ElementsAre(0));
}

}  // namespace
}  // namespace terrane::balancer
