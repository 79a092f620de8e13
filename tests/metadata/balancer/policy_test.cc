#include "metadata/balancer/policy.h"

#include <gtest/gtest.h>

#include <map>

namespace terrane::balancer {
namespace {

using namespace std::chrono_literals;

TEST(PolicyTest, WindowMayReachPastMidnight) {
  std::map<std::string, std::string> settings = {{kEnabledSetting, "on"}, {kWindowSetting, "22:00-06:00"}};
  const Policy policy = ReadPolicy([&](const std::string& name) { return settings[name]; });
  const std::chrono::milliseconds day = std::chrono::days(20'000);
  EXPECT_TRUE(policy.Works(day + 22h));
  EXPECT_TRUE(policy.Works(day + 5h + 59min));
  EXPECT_FALSE(policy.Works(day + 6h));
  EXPECT_EQ(policy.Describe(day + 12h), "on, waits for its window 22:00-06:00 UTC");
}

TEST(PolicyTest, RefusesWhatIsNoWindow) {
  for (const char* text :
       {"", "22:00", "22-06", "24:00-06:00", "10:60-11:00", "10:00-10:00", "10:00-11:00 ", "-1:00-02:00"})
    EXPECT_FALSE(Window::Parse(text).ok()) << text;
}

TEST(PolicyTest, IsOffUnlessSwitchedOn) {
  EXPECT_FALSE(ReadPolicy([](const std::string&) { return ""; }).Works(0ms));
}

}  // namespace
}  // namespace terrane::balancer
