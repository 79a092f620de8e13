#include "migration/limits.h"

#include <gmock/gmock.h>

namespace terrane::migration {
namespace {

using ::testing::HasSubstr;

v1::Migration Between(const std::string& source, const std::string& target) {
  v1::Migration record;
  record.set_source(source);
  record.set_target(target);
  return record;
}

TEST(LimitsTest, KeepsOnePlaceFreeForEarlierMoves) {
  const Limits limits{.moves_per_shard = 2, .moves_in_cluster = 4};
  MoveCounts under_way;
  MoveCounts earlier;
  under_way.Add("s1", "s2");
  EXPECT_EQ(WhyNotAdmitted(limits, Between("s2", "s3"), under_way, earlier), "");
  for (int i = 0; i < 100; ++i) earlier.Add("s2", "s4");
  EXPECT_THAT(WhyNotAdmitted(limits, Between("s2", "s3"), under_way, earlier),
              HasSubstr("on s2 and others wait before this one"));
  EXPECT_EQ(WhyNotAdmitted(limits, Between("s4", "s3"), under_way, earlier), "");
  for (int i = 0; i < 2; ++i) under_way.Add("s5", "s6");
  EXPECT_THAT(WhyNotAdmitted(limits, Between("s4", "s3"), under_way, earlier), HasSubstr(kMovesInClusterSetting));
}

TEST(LimitsTest, GivesEachMoveItsSmallestShare) {
  MoveCounts copying;
  copying.Add("s1", "s2");
  copying.Add("s3", "s2");
  copying.Add("s4", "s5");
  EXPECT_EQ(PaceOf({}, Between("s1", "s2"), copying).most_mb_per_s(), 0);
  const Limits limits{.shard_mb_per_s = 40, .cluster_mb_per_s = 90};
  EXPECT_EQ(PaceOf(limits, Between("s1", "s2"), copying).most_mb_per_s(), 20);
  EXPECT_EQ(PaceOf(limits, Between("s4", "s5"), copying).most_mb_per_s(), 30);
}

}  // namespace
}  // namespace terrane::migration
