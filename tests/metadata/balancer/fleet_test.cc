// Properties of the planner, on small fleets with many seeds.
#include "metadata/balancer/fleet.h"

#include <gtest/gtest.h>

namespace terrane::balancer {
namespace {

// From 4 chunks on a shard, where only splits can even it out, to 300.
Fleet FleetOf(uint64_t seed) {
  Random random(seed);
  const auto shards = static_cast<int>(random.Between(10, 60));
  const auto each = static_cast<int>(random.OneIn(2) ? random.Between(4, 20) : random.Between(20, 300));
  Fleet fleet({.shards = shards, .chunks = shards * each, .seed = seed, .moves_in_a_round = 1 + each / 8});
  EXPECT_TRUE(fleet.Settle().settled);
  return fleet;
}

TEST(FleetTest, FillsNewShardsWithLittleMoreThanTheLeastBytes) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    Fleet fleet = FleetOf(seed);
    const bool is_fine_grained = std::ssize(fleet.snapshot().chunks) >= int64_t{10} * fleet.ShardsInUse();
    fleet.AddShards(fleet.ShardsInUse() / 10);
    const int64_t least = fleet.LeastBytesToMove();
    const Fleet::Outcome outcome = fleet.Settle();
    EXPECT_TRUE(outcome.settled);
    EXPECT_LE(static_cast<double>(outcome.moved_bytes), 1.1 * static_cast<double>(least));
    // With very few chunks, a new shard may pass a small one on. In the product it would rest first.
    if (is_fine_grained) {
      EXPECT_EQ(outcome.moved_twice, 0);
    }
    EXPECT_LE(fleet.Measure().most_bytes, 1.06);
    EXPECT_GE(fleet.Measure().least_bytes, 0.94);
  }
}

TEST(FleetTest, EmptiesDrainingShards) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    Fleet fleet = FleetOf(seed);
    fleet.DrainShards(3);
    EXPECT_TRUE(fleet.Settle().settled);
    for (const Chunk& chunk : fleet.snapshot().chunks) ASSERT_FALSE(fleet.snapshot().shards[chunk.shard].draining);
    EXPECT_LE(fleet.Measure().most_bytes, 1.06);
  }
}

TEST(FleetTest, ComesToRestWhenHotSpotsWanderAndShardsAreLost) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    Fleet fleet = FleetOf(seed);
    for (int time = 0; time < 3; ++time) {
      fleet.MoveHotSpots(2);
      EXPECT_TRUE(fleet.Settle().settled);
      const Band load = MakePlan(fleet.snapshot(), fleet.policy()).load;
      EXPECT_LE(fleet.Measure().most_load, load.high() / load.mean);
    }
    fleet.LoseShards(1);
    EXPECT_TRUE(fleet.Settle().settled);
  }
}

}  // namespace
}  // namespace terrane::balancer
