#include "proxy/route/leader_absence.h"

#include <gtest/gtest.h>

namespace terrane::proxy {
namespace {

using namespace std::chrono_literals;

TEST(LeaderAbsenceTest, WaitsForAnElectionWhileAMajorityAnswers) {
  const std::vector<std::string> replicas = {"a", "b", "c"};
  LeaderAbsence absence;
  EXPECT_FALSE(absence.IsOutage(replicas, 100s));
  absence.NoteFailure("a", /*is_silent=*/true, 100s);
  absence.NoteFailure("b", /*is_silent=*/false, 101s);
  absence.NoteFailure("a", /*is_silent=*/true, 102s);
  EXPECT_FALSE(absence.IsOutage(replicas, 104s));
  EXPECT_TRUE(absence.IsOutage(replicas, 105s)) << "those that answer may have no vote";
  absence.NoteLeader();
  EXPECT_FALSE(absence.IsOutage(replicas, 105s));
}

TEST(LeaderAbsenceTest, ExpectsNoLeaderWhileAMajorityIsSilent) {
  const std::vector<std::string> replicas = {"a", "b", "c"};
  LeaderAbsence absence;
  absence.NoteFailure("a", /*is_silent=*/true, 100s);
  absence.NoteFailure("removed", /*is_silent=*/true, 100s);
  EXPECT_FALSE(absence.IsOutage(replicas, 100s));
  absence.NoteFailure("b", /*is_silent=*/true, 100s);
  EXPECT_TRUE(absence.IsOutage(replicas, 100s));
  absence.NoteFailure("a", /*is_silent=*/false, 101s);
  EXPECT_FALSE(absence.IsOutage(replicas, 101s));
}

}  // namespace
}  // namespace terrane::proxy
