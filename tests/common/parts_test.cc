#include "common/runtime/parts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace terrane {
namespace {

using ::testing::ElementsAre;

class PartsTest : public ::testing::Test {
 protected:
  Parts::Part Part(const std::string& name, absl::Status started = absl::OkStatus()) {
    return {.start =
                [this, name, started] {
                  events_.push_back("start " + name);
                  return started;
                },
            .stop = [this, name] { events_.push_back("stop " + name); }};
  }
  std::vector<std::string> events_;
};

TEST_F(PartsTest, StopsOnceInReverseOrder) {
  Parts parts({Part("disk"), Part("log"), Part("server")});
  ASSERT_TRUE(parts.Start().ok());
  parts.Stop();
  parts.Stop();
  EXPECT_THAT(events_, ElementsAre("start disk", "start log", "start server", "stop server", "stop log", "stop disk"));
}

TEST_F(PartsTest, StopsTheFailedPartAndThoseBeforeIt) {
  Parts parts({Part("disk"), Part("log", absl::DataLossError("damaged")), Part("server")});
  EXPECT_EQ(parts.Start(), absl::DataLossError("damaged"));
  parts.Stop();
  EXPECT_THAT(events_, ElementsAre("start disk", "start log", "stop log", "stop disk"));
}

}  // namespace
}  // namespace terrane
