// The conditions that keep two callers from overwriting each other's zones and settings.
#include <gmock/gmock.h>

#include "cluster/routing/expected_zones.h"
#include "document/builder.h"
#include "metadata/settings.h"
#include "metadata/state/command_level.h"
#include "migration/ranges.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class ZoneConditionsTest : public StateFixture {
 protected:
  void SetUp() override {
    v1::MetadataCommand raise, create;
    raise.mutable_raise_level()->set_level(kVersion03Level);
    Do(raise);
    for (const char* shard : {"s1", "s2"}) AddShard(shard);
    CreateReady("a.sharded");
    create.mutable_create_unsharded()->set_name("a.plain");
    create.mutable_create_unsharded()->set_shard("s1");
    Do(Ready(Do(create).result.collection().id()));
  }

  v1::ExpectedZones Now(const std::string& name) const {
    return routing::ExpectedZonesOf(state_.FindCollection(name)->record);
  }
  v1::MetadataCommand Give(const KeyRange& range) const {
    v1::MetadataCommand command;
    command.mutable_set_zone()->set_collection("a.sharded");
    command.mutable_set_zone()->mutable_zone()->set_name("eu");
    *command.mutable_set_zone()->mutable_zone()->mutable_range() = migration::ToProto(range);
    *command.mutable_set_zone()->mutable_expected_zones() = Now("a.sharded");
    return command;
  }
  v1::MetadataCommand PlanZones(const std::string& zones) const {
    v1::MetadataCommand command;
    command.mutable_configure_balancing()->set_collection("a.plain");
    command.mutable_configure_balancing()->mutable_options()->set_planned_zones(zones);
    *command.mutable_configure_balancing()->mutable_expected_zones() = Now("a.plain");
    return command;
  }
  v1::MetadataCommand ShardBy(std::string_view field) const {
    v1::MetadataCommand command;
    command.mutable_shard_collection()->set_name("a.plain");
    command.mutable_shard_collection()->set_shard_key(document::Builder().Append(field, 1).Finish());
    command.mutable_shard_collection()->add_shards("s1");
    *command.mutable_shard_collection()->mutable_expected_zones() = Now("a.plain");
    return command;
  }
  v1::MetadataCommand ReshardPlain() const {
    v1::MetadataCommand command;
    command.mutable_start_resharding()->set_collection("a.plain");
    command.mutable_start_resharding()->mutable_wanted()->set_new_key(document::Builder().Append("k", 1).Finish());
    *command.mutable_start_resharding()->mutable_expected_zones() = Now("a.plain");
    return command;
  }
  static v1::MetadataCommand Tag(const std::string& shard, bool adds) {
    v1::MetadataCommand command;
    command.mutable_tag_shard()->set_name(shard);
    adds ? command.mutable_tag_shard()->add_add("eu") : command.mutable_tag_shard()->add_remove("eu");
    command.mutable_tag_shard()->set_needs_shard(true);
    return command;
  }

  void ExpectDone(const v1::MetadataCommand& command) {
    EXPECT_EQ(LevelOf(command), kVersion03Level);
    EXPECT_EQ(Do(command).result.message(), "");
  }
  bool IsTooLate(const v1::MetadataCommand& command) {
    const v1::CommandResult result = Do(command).result;
    return routing::IsChangeOfZones(absl::Status(static_cast<absl::StatusCode>(result.code()), result.message()));
  }
};

TEST_F(ZoneConditionsTest, TheSecondOfTwoChangesMustReadAgain) {
  const v1::MetadataCommand late_range = Give({"b", "d"}), late_plan = PlanZones("late");
  ExpectDone(Give({"a", "c"}));
  ExpectDone(PlanZones("early"));
  EXPECT_TRUE(IsTooLate(late_range));
  EXPECT_TRUE(IsTooLate(late_plan));
  ExpectDone(Give({"c", "d"}));
}

TEST_F(ZoneConditionsTest, ARangeIsNotForAnotherCollectionOfThatName) {
  const v1::MetadataCommand late = Give({"a", "c"});
  Do(GoneCommand(Do(DropCommand("a.sharded")).result.collection().id()));
  CreateReady("a.sharded");
  EXPECT_TRUE(IsTooLate(late));
}

TEST_F(ZoneConditionsTest, AShardingMissesNoPlannedRange) {
  const std::array late{ShardBy("_id"), ShardBy("k"), ReshardPlain()};
  ExpectDone(PlanZones("early"));
  for (const v1::MetadataCommand& command : late) EXPECT_TRUE(IsTooLate(command)) << command.DebugString();
}

TEST_F(ZoneConditionsTest, NoRangeIsPlannedAfterAShardingInPlace) {
  const v1::MetadataCommand late = PlanZones("late");
  ExpectDone(ShardBy("_id"));
  EXPECT_TRUE(IsTooLate(late));
}

TEST_F(ZoneConditionsTest, NoRangeIsPlannedWhileTheCollectionIsReplaced) {
  ExpectDone(ShardBy("k"));
  EXPECT_TRUE(IsTooLate(PlanZones("late")));
}

TEST_F(ZoneConditionsTest, NoRangeIsPlannedDuringAResharding) {
  ExpectDone(ReshardPlain());
  EXPECT_EQ(Code(PlanZones("late")), absl::StatusCode::kFailedPrecondition);
}

TEST_F(ZoneConditionsTest, AZoneWithARangeKeepsAShard) {
  v1::MetadataCommand range = Give({"a", "c"});
  range.mutable_set_zone()->set_needs_shard(true);
  EXPECT_EQ(Code(range), absl::StatusCode::kFailedPrecondition);
  for (const v1::MetadataCommand& command : {Tag("s1", true), Tag("s2", true), range, Tag("s1", false)})
    ExpectDone(command);
  EXPECT_EQ(Code(Tag("s2", false)), absl::StatusCode::kFailedPrecondition);
}

TEST_F(ZoneConditionsTest, SettingsChangeTogetherOrNotAtAll) {
  v1::MetadataCommand command;
  v1::MetadataCommand::SetSetting& set = *command.mutable_set_setting();
  set.set_name("drivers.write_timeout_ms");
  set.add_others()->set_name("drivers.write_concern");
  set.mutable_others(0)->set_value("1");
  set.set_expected("5");
  EXPECT_EQ(Code(command), absl::StatusCode::kAborted);
  set.clear_expected();
  EXPECT_EQ(LevelOf(command), kVersion03Level);
  EXPECT_EQ(Do(command).delta.request_settings().write_concern(), "1");
}

TEST(OtherSettingsTest, AreCheckedAndOfOneGroup) {
  const auto check = [](const std::string& first, const std::string& name, const std::string& value) {
    v1::SetSettingRequest request;
    request.set_name(first);
    request.add_others()->set_name(name);
    request.mutable_others(0)->set_value(value);
    return CheckOtherSettings(request).ok();
  };
  EXPECT_TRUE(check("balancer.window", "balancer.enabled", "off"));
  EXPECT_FALSE(check("balancer.window", "balancer.enabled", "perhaps"));
  EXPECT_FALSE(check("balancer.window", "security.certificates", "bound"));
  EXPECT_FALSE(check("security.scram_sha_1", "security.certificates", "bound"));
}

}  // namespace
}  // namespace terrane::metadata
