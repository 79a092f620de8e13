#include "cluster/health/fullest_disk.h"

#include <gtest/gtest.h>

namespace terrane::health {
namespace {

TEST(FullestDiskTest, CountsTheVotersThatHaveAnsweredLately) {
  v1::ShardStatistics statistics;
  statistics.set_disk_total_bytes(1000);
  statistics.set_disk_free_bytes(500);
  const auto add = [&](const char* endpoint, int64_t total, int64_t free) {
    v1::ReplicaStatus* const replica = statistics.add_replicas();
    replica->set_endpoint(endpoint);
    replica->mutable_condition()->set_disk_total_bytes(total);
    replica->mutable_condition()->set_disk_free_bytes(free);
    return replica;
  };
  add("old program", 0, 0);
  add("same disk", 1000, 499);
  add("learner", 1000, 0)->set_learner(true);
  add("dead", 1000, 0)->set_silent_ms(3'600'000);
  EXPECT_EQ(FullestDisk(statistics).follower, "");
  EXPECT_EQ(FullestDisk(statistics).free_bytes, 500);

  add("large", 10'000, 1000)->set_silent_ms(5'000);
  add("small", 100, 40);
  EXPECT_EQ(FullestDisk(statistics).follower, "large");
  EXPECT_EQ(FullestDisk(statistics).total_bytes, 10'000);
}

}  // namespace
}  // namespace terrane::health
