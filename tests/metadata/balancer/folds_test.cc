#include "metadata/balancer/folds.h"

#include <gmock/gmock.h>

#include <map>
#include <set>

#include "small_cluster.h"

namespace terrane::balancer {
namespace {

class FoldChoiceTest : public ::testing::Test {
 protected:
  FoldChoiceTest() { cluster_.snapshot.shards[0].disk_bytes = 2'000'000 * kMegabyte; }
  void AddStill(int count, int64_t megabytes, float seconds = 3600) {
    for (int i = 0; i < count; ++i) cluster_.Add(1, megabytes).still_seconds = seconds;
  }
  std::vector<Fold> Choose(const std::vector<Step>& steps = {}) const {
    return ChooseFolds(cluster_.snapshot, cluster_.policy, steps);
  }

  SmallCluster cluster_{2};
};

TEST_F(FoldChoiceTest, DoesNotFollowTheFirstTwoBatchesOfAHashedCollection) {
  AddStill(4 + 2, 100);
  EXPECT_TRUE(Choose().empty());
  AddStill(1, 100);
  EXPECT_THAT(Choose().at(0).chunks, ::testing::ElementsAre(0, 1, 2, 3, 4, 5, 6));
}

TEST_F(FoldChoiceTest, DoesNotRewriteALargeCopyForSmallOnes) {
  AddStill(1, 10'000);
  AddStill(7, 100);
  EXPECT_THAT(Choose().at(0).chunks, ::testing::ElementsAre(1, 2, 3, 4, 5, 6, 7));
}

TEST_F(FoldChoiceTest, WaitsLessForManyCopies) {
  AddStill(31, 100, /*seconds=*/30);
  EXPECT_TRUE(Choose().empty());
  AddStill(1, 100, /*seconds=*/30);
  EXPECT_EQ(Choose().at(0).copies, 32);
}

TEST_F(FoldChoiceTest, SkipsWindowsAndYieldsToOtherWork) {
  AddStill(9, 100);
  cluster_.snapshot.chunks[2].busy = true;
  cluster_.snapshot.chunks[3].copy = cluster_.snapshot.chunks[2].copy;
  EXPECT_THAT(Choose().at(0).chunks, ::testing::ElementsAre(0, 1, 4, 5, 6, 7, 8));
  EXPECT_TRUE(Choose({Step{.chunk = 0, .target = 1}}).empty());
  cluster_.Add(2, 1).moving_to = 0;
  EXPECT_TRUE(Choose().empty());
}

TEST_F(FoldChoiceTest, StaysWithinTheFreeSpace) {
  AddStill(100, 1000);
  cluster_.snapshot.shards[0].used_bytes = 1'680'000 * kMegabyte;
  EXPECT_EQ(Choose().at(0).copies, 10);
  cluster_.snapshot.shards[0].used_bytes = 1'700'000 * kMegabyte;
  EXPECT_TRUE(Choose().empty());
}

// The chunks arrive in groups, and the shard settles after each.
TEST_F(FoldChoiceTest, ATerabyteAndAHalfEndsInFewCopiesAfterFewRewrites) {
  uint32_t next_copy = 100'000;
  int64_t rewritten = 0;
  for (int group = 0; group < 300; ++group) {
    AddStill(5, 1000);
    for (std::vector<Fold> folds = Choose(); !folds.empty(); folds = Choose()) {
      ++next_copy;
      for (const ChunkIndex chunk : folds[0].chunks) cluster_.snapshot.chunks[chunk].copy = next_copy;
      rewritten += folds[0].bytes;
      ASSERT_LE(folds[0].bytes, cluster_.snapshot.shards[0].disk_bytes / 32);
    }
  }
  std::set<uint32_t> copies;
  for (const Chunk& chunk : cluster_.snapshot.chunks) copies.insert(chunk.copy);
  EXPECT_LE(copies.size(), 64U);
  EXPECT_LE(rewritten, 3 * (1'500'000 * kMegabyte));
}

}  // namespace
}  // namespace terrane::balancer
