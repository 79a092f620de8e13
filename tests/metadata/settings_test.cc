#include "metadata/settings.h"

#include <gtest/gtest.h>

namespace terrane::metadata {
namespace {

TEST(SettingsTest, ListsAllSettingsWithTheirCurrentValues) {
  const std::vector<v1::SettingInfo> unset = DescribeSettings({});
  ASSERT_EQ(unset.size(), 42u);
  EXPECT_EQ(unset[32].name(), "migration.moves_per_shard");
  EXPECT_EQ(unset[32].value(), "4");
  EXPECT_EQ(unset[32].default_value(), "4");
  EXPECT_NE(unset[32].description(), "");
  const std::vector<v1::SettingInfo> set =
      DescribeSettings({{"migration.moves_per_shard", "2"}, {"test.pause_at", "copying"}});
  ASSERT_EQ(set.size(), 43u);
  EXPECT_EQ(set[32].value(), "2");
  EXPECT_EQ(set[32].default_value(), "4");
  EXPECT_EQ(set[42].value(), "copying");
}

TEST(SettingsTest, WhatIsWrongIsNamed) {
  EXPECT_TRUE(CheckSetting("migration.moves_per_shard", "1").ok());
  EXPECT_TRUE(CheckSetting("migration.moves_per_shard", "64").ok());
  EXPECT_TRUE(CheckSetting("migration.moves_per_shard", "").ok());
  for (const char* bad : {"0", "65", "-1", "4x", "x", " 4", "1.5"}) {
    const absl::Status refused = CheckSetting("migration.moves_per_shard", bad);
    EXPECT_EQ(refused.code(), absl::StatusCode::kInvalidArgument) << bad;
    EXPECT_NE(refused.ToString().find("migration.moves_per_shard"), std::string::npos);
  }
  EXPECT_TRUE(CheckSetting("test.pause_at", "catching_up").ok());
  EXPECT_TRUE(CheckSetting("test.pause_at", "fencing.commit").ok());
  EXPECT_EQ(CheckSetting("test.pause_at", "nowhere").code(), absl::StatusCode::kInvalidArgument);
  const absl::Status unknown = CheckSetting("speed", "4");
  EXPECT_NE(unknown.ToString().find("Settings: backup.warn_after_seconds, balancer.bytes_percent, "), std::string::npos)
      << unknown;
  const absl::Status close = CheckSetting("migration.move_per_shard", "4");
  EXPECT_NE(close.ToString().find("Did you mean migration.moves_per_shard?"), std::string::npos) << close;
}

}  // namespace
}  // namespace terrane::metadata
