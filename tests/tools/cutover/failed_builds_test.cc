#include "tools/cutover/failed_builds.h"

#include <gtest/gtest.h>

namespace terrane::cutover {
namespace {

TEST(FailedBuildsTest, BuildsEverMoreRarelyAndKeepsTheCause) {
  FailedBuilds failed;
  int builds = 0;
  for (std::chrono::seconds now(0); now < std::chrono::hours(1); ++now) {
    failed.Add("url_1", "too long", /*may_pass=*/false, now);
    builds += failed.TakeTurn("url_1", now) ? 1 : 0;
    ASSERT_EQ(failed.LastingProblem("url_1"), "too long");
  }
  EXPECT_EQ(builds, 19);
  failed.Forget("url_1");
  EXPECT_EQ(failed.LastingProblem("url_1"), "");
  EXPECT_TRUE(failed.TakeTurn("url_1", {}));
}

TEST(FailedBuildsTest, ReportsADuplicateWhenASecondBuildMeetsIt) {
  FailedBuilds failed;
  for (int look = 0; look < 2; ++look) failed.Add("code_1", "twice 7", /*may_pass=*/true, {});
  EXPECT_EQ(failed.LastingProblem("code_1"), "");
  EXPECT_TRUE(failed.TakeTurn("code_1", {}));
  failed.Add("code_1", "twice 7", /*may_pass=*/true, {});
  EXPECT_EQ(failed.LastingProblem("code_1"), "twice 7");
}

}  // namespace
}  // namespace terrane::cutover
