#include "common/runtime/known_endpoints.h"

#include <gtest/gtest.h>

#include "support/temp_directory.h"

namespace terrane {
namespace {

using Endpoints = std::vector<std::string>;

TEST(KnownEndpointsTest, LearnedAddressesComeFirstAndSurviveARestart) {
  const TempDirectory directory("endpoints");
  KnownEndpoints known({"a:1", "b:1"}, directory / "nodes");
  EXPECT_EQ(known.All(), (Endpoints{"a:1", "b:1"}));
  EXPECT_TRUE(known.Learn({"b:1", "c:1"}));
  EXPECT_FALSE(known.Learn({"b:1", "c:1"})) << "no news";
  EXPECT_FALSE(known.Learn({})) << "the service has said nothing";
  EXPECT_EQ(known.All(), (Endpoints{"b:1", "c:1", "a:1"}));
  EXPECT_EQ(KnownEndpoints({"a:1"}, directory / "nodes").All(), (Endpoints{"b:1", "c:1", "a:1"}));
}

}  // namespace
}  // namespace terrane
