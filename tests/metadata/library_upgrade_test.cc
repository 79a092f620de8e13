// Variants of indexes. An index with a wrong fingerprint stands for one of other libraries.
#include "metadata/catalog/library_upgrade.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/limits/feature_level.h"
#include "metadata/catalog/index_frontend.h"
#include "metadata/state/index_variants.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class LibraryUpgradeTest : public StateFixture {
 protected:
  static constexpr uint64_t kOldFingerprint = 7;

  LibraryUpgradeTest() {
    AddShard("s1");
    AddShard("s2");
    id_ = CreateReady("shop.c");
    v1::MetadataCommand raise;
    raise.mutable_raise_level()->set_level(kFeatureLevel);
    EXPECT_EQ(Code(raise), absl::StatusCode::kOk);
    EXPECT_EQ(Code(Create(kOldFingerprint)), absl::StatusCode::kOk);
    EndBuild(0);
  }

  static v1::MetadataCommand Create(uint64_t fingerprint) {
    v1::Index index;
    index.set_key(R"({"name": 1})");
    index.set_collation(R"({"locale": "sv"})");
    v1::MetadataCommand command;
    command.mutable_create_index()->set_collection("shop.c");
    *command.mutable_create_index()->mutable_index() = CompleteIndex(index).value();
    command.mutable_create_index()->mutable_index()->set_fingerprint(fingerprint);
    return command;
  }
  static v1::MetadataCommand Switch() {
    v1::MetadataCommand command;
    command.mutable_switch_libraries()->mutable_libraries()->set_icu(99);
    return command;
  }
  void EndBuild(int place, const std::string& problem = "") {
    v1::MetadataCommand command;
    command.mutable_end_index_build()->set_collection_id(id_);
    command.mutable_end_index_build()->set_index_id(Present().indexes(place).id());
    command.mutable_end_index_build()->set_problem(problem);
    for (const auto& [min, chunk] : state_.FindCollection(CollectionId(id_))->chunks)
      command.mutable_end_index_build()->add_copies(chunk.copy_id());
    EXPECT_EQ(Code(command), absl::StatusCode::kOk);
  }
  // Each command runs twice.
  LibraryPlan Step(bool cancels = false, bool drops_former = false) {
    LibraryPlan plan;
    PlanLibraries(Present(), cancels, drops_former, &plan);
    for (const v1::MetadataCommand::ChangeVariants& change : plan.changes) {
      v1::MetadataCommand command;
      *command.mutable_change_variants() = change;
      EXPECT_EQ(Code(command), absl::StatusCode::kOk);
      EXPECT_EQ(Code(command), absl::StatusCode::kOk);
    }
    return plan;
  }
  const v1::Collection& Present() const { return state_.FindCollection(CollectionId(id_))->record; }

  uint32_t id_ = 0;
};

TEST_F(LibraryUpgradeTest, AVariantTakesOverOnlyWhenItIsReady) {
  EXPECT_EQ(Step().indexes, 1);
  ASSERT_EQ(Present().indexes_size(), 2);
  EXPECT_EQ(WithoutVariants(Present()).indexes_size(), 1);
  EXPECT_EQ(Step().waiting, "building index name_1 of shop.c");
  EXPECT_EQ(Code(Switch()), absl::StatusCode::kAborted);
  EXPECT_EQ(state_.Routes().request_settings().icu(), 0U);

  EndBuild(1);
  EXPECT_EQ(Step().ready, 1);
  ASSERT_EQ(Code(Switch()), absl::StatusCode::kOk);
  ASSERT_EQ(Code(Switch()), absl::StatusCode::kOk);
  EXPECT_EQ(State::FromProto(state_.ToProto()).value().Routes().request_settings().icu(), 99U);
  EXPECT_FALSE(IsVariant(Present().indexes(0)));
  EXPECT_NE(Present().indexes(0).fingerprint(), kOldFingerprint);
  EXPECT_EQ(Present().indexes(1).variant(), v1::Index::FORMER);

  EXPECT_TRUE(Step().keeps_former);
  Step(/*cancels=*/true, /*drops_former=*/true);
  EXPECT_THAT(WarningOfOldLibraries(state_), ::testing::HasSubstr("name_1 of shop.c still needs"));
  EXPECT_EQ(Present().indexes_size(), 2);
  Step(/*cancels=*/false, /*drops_former=*/true);
  EXPECT_EQ(Present().indexes_size(), 1);
  EXPECT_TRUE(Step().changes.empty());
  EXPECT_EQ(WarningOfOldLibraries(state_), "");
}

TEST_F(LibraryUpgradeTest, AFailedOrCancelledVariantGoesAndTheIndexStays) {
  Step();
  EndBuild(1, "two documents are equal");
  EXPECT_THAT(Step().failure.ToString(), ::testing::ContainsRegex("name_1 of shop.c.*two documents are equal"));
  EXPECT_EQ(Present().indexes_size(), 1);
  Step();
  ASSERT_EQ(Present().indexes_size(), 2);
  Step(/*cancels=*/true);
  ASSERT_EQ(Present().indexes_size(), 1);
  EXPECT_EQ(Present().indexes(0).fingerprint(), kOldFingerprint);
}

TEST_F(LibraryUpgradeTest, CommandsForAnIndexAlsoReachItsVariant) {
  Step();
  EXPECT_EQ(Code(Create(kOldFingerprint + 1)), absl::StatusCode::kOk)
      << "applications create their indexes at each start";
  v1::MetadataCommand change;
  change.mutable_configure_collection()->set_name("shop.c");
  change.mutable_configure_collection()->mutable_index()->set_name("name_1");
  change.mutable_configure_collection()->mutable_index()->set_hidden(true);
  ASSERT_EQ(Code(change), absl::StatusCode::kOk);
  ASSERT_EQ(Present().indexes_size(), 2);
  EXPECT_TRUE(Present().indexes(1).hidden());
  change.mutable_configure_collection()->mutable_index()->set_prepare_unique(true);
  EXPECT_EQ(Code(change), absl::StatusCode::kFailedPrecondition);
  v1::MetadataCommand drop;
  drop.mutable_drop_index()->set_collection("shop.c");
  drop.mutable_drop_index()->set_name("name_1");
  ASSERT_EQ(Code(drop), absl::StatusCode::kOk);
  EXPECT_EQ(Present().indexes_size(), 0);
}

}  // namespace
}  // namespace terrane::metadata
