#include "metadata/health/slow_moves.h"

#include <gmock/gmock.h>

namespace terrane::metadata {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class SlowMovesTest : public ::testing::Test {
 protected:
  SlowMovesTest() {
    move_.set_id(7);
    move_.set_stage(v1::Migration::VERIFYING);
    move_.set_stage_since_ms(1'000'000);
  }
  v1::StatusResponse StatusAt(int64_t now, std::optional<WallTime> last_progress = std::nullopt) const {
    v1::StatusResponse status;
    ReportSlowMove(move_, seconds(now), last_progress, &status);
    return status;
  }

  v1::Migration move_;
};

TEST_F(SlowMovesTest, AVerificationIsAProblemOnlyWhenItStandsStill) {
  EXPECT_THAT(StatusAt(1029).problems(), IsEmpty());
  EXPECT_THAT(StatusAt(1030).problems(), ElementsAre("move 7 has been in verifying for 30 s (terrane move show 7)"));
  EXPECT_THAT(StatusAt(1600, seconds(1571)).problems(), IsEmpty());
  EXPECT_EQ(StatusAt(1600, seconds(1570)).problems_size(), 1);
  EXPECT_THAT(StatusAt(1029, seconds(900)).problems(), IsEmpty()) << "that was in an earlier stage";
}

TEST_F(SlowMovesTest, MirroringBeginsAfterTheLastProgress) {
  move_.set_mirror_ms(60'000);
  EXPECT_THAT(StatusAt(1589, seconds(1500)).problems(), IsEmpty());
  EXPECT_EQ(StatusAt(1590, seconds(1500)).problems_size(), 1);
}

TEST_F(SlowMovesTest, APauseIsOnlyAWarning) {
  move_.set_paused(true);
  EXPECT_THAT(StatusAt(1600).problems(), IsEmpty());
  EXPECT_THAT(StatusAt(1600).warnings(), ElementsAre(::testing::StartsWith("move 7 has been paused for 600 s")));
}

}  // namespace
}  // namespace terrane::metadata
