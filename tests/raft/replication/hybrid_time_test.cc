// A leader promises times under its lease. A transfer ends the lease early, so it must pass them on.
#include <gtest/gtest.h>

#include <array>

#include "common/base/hybrid_clock.h"
#include "support/replica_group.h"

namespace terrane::replication {
namespace {

TEST(TimeOfElectionsTest, ASuccessorAndItsVotersKnowTheTimeOfTheLeader) {
  const Clock* const wall = Clock::System();
  std::array clocks = {HybridClock(wall), HybridClock(wall), HybridClock(wall)};
  testing::ReplicaGroup group(
      3, [&](ReplicatedLog::Options* options) { options->hybrid = &clocks[options->identity.replica.value() - 1]; });
  ASSERT_TRUE(group.StartAll().ok());
  const uint64_t leader = group.Leader();
  const uint64_t successor = leader % 3 + 1;
  const uint64_t promised = HybridSpan(wall->Wall() + std::chrono::seconds(1));
  clocks[leader - 1].ObserveOwn(promised);
  ASSERT_TRUE(testing::Await([&] {
    if (group.Leader() == successor) return true;
    (void)group[leader].log->TransferLeadership(ReplicaId(successor));
    return false;
  }));
  EXPECT_EQ(clocks[successor - 1].Latest(), promised);
  EXPECT_TRUE(testing::Await([&] { return clocks[successor % 3].Latest() == promised; }));
}

}  // namespace
}  // namespace terrane::replication
