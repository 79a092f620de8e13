// Time series, clustered collections, and indexes that become unique.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "metadata/catalog/duplicate_search.h"
#include "metadata/catalog/kind_options.h"
#include "metadata/state/command_level.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class SchemaChangesTest : public StateFixture {
 protected:
  SchemaChangesTest() {
    AddShard("s1");
    AddShard("s2");
    id_ = CreateReady("shop.c");
  }

  void RaiseLevel() {
    v1::MetadataCommand command;
    command.mutable_raise_level()->set_level(kFeatureLevel);
    ASSERT_EQ(Code(command), absl::StatusCode::kOk);
  }
  static v1::MetadataCommand IndexOnTime(const std::string& name, bool unique) {
    v1::MetadataCommand command;
    command.mutable_create_index()->set_collection("shop.c");
    v1::Index& index = *command.mutable_create_index()->mutable_index();
    index.set_name(name);
    index.set_key(document::Builder().Append("t", 1).Finish());
    index.set_unique(unique);
    return command;
  }
  static v1::MetadataCommand ChangeOf(const std::string& index) {
    v1::MetadataCommand command;
    command.mutable_configure_collection()->set_name("shop.c");
    command.mutable_configure_collection()->mutable_index()->set_name(index);
    return command;
  }
  // As the frontend does it.
  absl::StatusCode Configure(v1::CollectionOptions changed) {
    if (const absl::Status wrong = CompleteKind(Present().options(), &changed); !wrong.ok()) return wrong.code();
    v1::MetadataCommand command;
    command.mutable_configure_collection()->set_name("shop.c");
    *command.mutable_configure_collection()->mutable_options() = changed;
    const std::vector<v1::Index> indexes = TimeIndexesFor(Present().options(), changed, true).value();
    command.mutable_configure_collection()->mutable_time_indexes()->Add(indexes.begin(), indexes.end());
    EXPECT_EQ(LevelOf(command), kVersion02Level);
    return Code(command);
  }
  const v1::Collection& Present() const { return state_.FindCollection(CollectionId(id_))->record; }

  uint32_t id_ = 0;
};

TEST_F(SchemaChangesTest, AUniqueIndexStandsBesideAPlainOneFromLevel20On) {
  ASSERT_EQ(Code(IndexOnTime("plain", false)), absl::StatusCode::kOk);
  EXPECT_EQ(Code(IndexOnTime("unique", true)), absl::StatusCode::kAlreadyExists) << "as older replicas decide";
  RaiseLevel();
  EXPECT_EQ(Code(IndexOnTime("unique", true)), absl::StatusCode::kOk);
  EXPECT_EQ(Code(IndexOnTime("third", true)), absl::StatusCode::kAlreadyExists);
}

TEST_F(SchemaChangesTest, AnIndexBecomesUniqueOnlyIfItWasPreparedThroughTheSearch) {
  RaiseLevel();
  ASSERT_EQ(Code(IndexOnTime("t", false)), absl::StatusCode::kOk);
  const auto prepare = [&](bool on) {
    v1::MetadataCommand command = ChangeOf("t");
    command.mutable_configure_collection()->mutable_index()->set_prepare_unique(on);
    EXPECT_EQ(Code(command), absl::StatusCode::kOk);
    return Present().schema_revision();
  };
  const auto convert = [&](uint64_t searched_revision) {
    v1::MetadataCommand command = ChangeOf("t");
    command.mutable_configure_collection()->mutable_index()->set_unique(true);
    command.mutable_configure_collection()->set_searched_revision(searched_revision);
    return Code(command);
  };
  const uint64_t before_the_gap = prepare(true);
  EXPECT_EQ(convert(prepare(false)), absl::StatusCode::kAborted);
  const uint64_t now = prepare(true);
  EXPECT_EQ(convert(before_the_gap), absl::StatusCode::kAborted);
  EXPECT_EQ(convert(now), absl::StatusCode::kOk);
  EXPECT_TRUE(Present().indexes(0).unique() && !Present().indexes(0).prepare_unique());
}

TEST_F(SchemaChangesTest, ATimeSeriesKeepsItsFieldsAndItsIndex) {
  RaiseLevel();
  v1::CollectionOptions expiry, series, hourly, other;
  expiry.set_expire_after_seconds(5);
  series.mutable_time_series()->set_time_field("t");
  series.mutable_time_series()->set_meta_field("m");
  series.mutable_time_series()->set_bucket_seconds(60);
  hourly.mutable_time_series()->set_granularity(v1::TimeSeries::HOURS);
  other.mutable_time_series()->set_time_field("u");
  EXPECT_EQ(Configure(expiry), absl::StatusCode::kInvalidArgument);
  for (const v1::CollectionOptions& options : {series, expiry, hourly})
    EXPECT_EQ(Configure(options), absl::StatusCode::kOk);
  EXPECT_EQ(Configure(other), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(Present().options().time_series().meta_field(), "m");
  EXPECT_EQ(Present().options().time_series().bucket_seconds(), 0);
  expiry.set_expire_after_seconds(document::kNoExpiry);
  EXPECT_EQ(Configure(expiry), absl::StatusCode::kOk);
  EXPECT_FALSE(Present().options().has_expire_after_seconds());

  EXPECT_EQ(Code(IndexOnTime("t_1", false)), absl::StatusCode::kOk) << "drivers do not see its twin";
  const auto named = [](const char* name) { return ::testing::Property(&v1::Index::name, name); };
  EXPECT_THAT(Present().indexes(), ::testing::ElementsAre(named("_time_"), named("m_1_t_1"), named("t_1")));
  v1::MetadataCommand drop;
  drop.mutable_drop_index()->set_collection("shop.c");
  drop.mutable_drop_index()->set_name("_time_");
  EXPECT_EQ(Code(drop), absl::StatusCode::kFailedPrecondition);
}

TEST(DuplicateSearchTest, EndsOnlyWithoutAGapBetweenTheRanges) {
  EXPECT_TRUE(CoverAllKeys({{"p", std::nullopt}, {"", "q"}, {"g", "h"}}));
  EXPECT_FALSE(CoverAllKeys({{"p", std::nullopt}, {"", "g"}}));
  EXPECT_FALSE(CoverAllKeys({{"", "g"}, {"g", "p"}}));
  EXPECT_FALSE(CoverAllKeys({{"g", std::nullopt}}));
}

}  // namespace
}  // namespace terrane::metadata
