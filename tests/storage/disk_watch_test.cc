#include "storage/disk_watch.h"

#include <sched.h>

#include <optional>
#include <thread>

#include "storage/support.h"
#include "support/clocks.h"

namespace terrane::storage {
namespace {

using namespace std::chrono_literals;

class DiskWatchTest : public ::testing::Test {
 protected:
  using Kind = DiskWatch::Kind;
  terrane::testing::HandClock clock_;
  DiskWatch watch_{&clock_};
};

TEST_F(DiskWatchTest, CountsTheOldestReadAndRemembersASlowOne) {
  std::optional<DiskWatch::Operation> first(std::in_place, &watch_, Kind::kRead);
  clock_.Advance(300ms);
  {
    const DiskWatch::Operation second(&watch_, Kind::kRead);
    clock_.Advance(100ms);
    EXPECT_EQ(watch_.Wait(), 400ms);
    first.reset();
  }
  clock_.Advance(4s);
  EXPECT_EQ(watch_.Wait(), 400ms);
  clock_.Advance(1s);
  EXPECT_EQ(watch_.Wait(), 0ms);
}

TEST_F(DiskWatchTest, CountsBackgroundWorkOnlyIfItHangsOrHoldsUpABatch) {
  const DiskWatch::Operation sync(&watch_, Kind::kFileWrite);
  clock_.Advance(10s);
  EXPECT_EQ(watch_.Wait(), 0ms);
  {
    const DiskWatch::Operation batch(&watch_, Kind::kBatch);
    clock_.Advance(1s);
    EXPECT_EQ(watch_.Wait(), 1s);
  }
  EXPECT_EQ(watch_.Wait(), 0ms);
  clock_.Advance(9s);
  EXPECT_EQ(watch_.Wait(), 20s);
}

TEST_F(DiskWatchTest, ABatchThatWaitsForABusyCompactionIsNoHang) {
  const DiskWatch::Operation batch(&watch_, Kind::kBatch);
  clock_.Advance(30s);
  const DiskWatch::Operation read(&watch_, Kind::kBackgroundRead);
  clock_.Advance(20ms);
  EXPECT_EQ(watch_.Wait(), 20ms);
}

TEST_F(DiskWatchTest, AThreadWithALowPriorityMayOnlyWaitForACore) {
  std::thread([this] {
    const sched_param none{};
    ASSERT_EQ(sched_setscheduler(0, sched_getscheduler(0) == SCHED_BATCH ? SCHED_OTHER : SCHED_BATCH, &none), 0);
    const DiskWatch::Operation read(&watch_, Kind::kRead);
    clock_.Advance(4s);
    EXPECT_EQ(watch_.Wait(), 0ms);
    clock_.Advance(1s);
    EXPECT_EQ(watch_.Wait(), 5s);
  }).join();
  EXPECT_EQ(watch_.Wait(), 0ms);
}

}  // namespace
}  // namespace terrane::storage
