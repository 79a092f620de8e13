#include "metadata/balancer/turns.h"

#include <gtest/gtest.h>

#include "small_cluster.h"

namespace terrane::balancer {
namespace {

ChunkIndex MovesAtOnce(int64_t megabytes, float load) {
  SmallCluster cluster(2);
  cluster.AddMany(20, 1, megabytes, load);
  Turns turns(cluster.snapshot, cluster.policy);
  Step step{.target = 1};
  for (; step.chunk < 19 && turns.Allow(step); ++step.chunk) turns.Begin(step.chunk, step.target);
  turns.End(0, step.target);
  EXPECT_TRUE(turns.Allow(step));
  return step.chunk;
}

TEST(TurnsTest, CountsFourTinyAndIdleChunksAsOne) {
  EXPECT_EQ(MovesAtOnce(1, 0), 2);
  EXPECT_EQ(MovesAtOnce(0, 100), 2);
  EXPECT_EQ(MovesAtOnce(0, 0), 8);
}

}  // namespace
}  // namespace terrane::balancer
