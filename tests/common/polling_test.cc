#include "common/base/polling.h"

#include <gtest/gtest.h>

namespace terrane {
namespace {

TEST(PollingTest, SeesTheEndOfAJobSoonWithFewLooks) {
  int looks = 0;
  for (std::chrono::nanoseconds waited(0); waited < std::chrono::seconds(5); waited += PauseBetweenLooks(waited)) {
    ASSERT_LT(++looks, 200);
    if (waited < std::chrono::milliseconds(500)) continue;
    EXPECT_LE(50 * PauseBetweenLooks(waited), waited);
  }
  EXPECT_EQ(PauseBetweenLooks(std::chrono::hours(1)), std::chrono::milliseconds(200));
}

}  // namespace
}  // namespace terrane
