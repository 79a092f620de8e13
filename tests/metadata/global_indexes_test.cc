// Which indexes become global, and the commands for their stages.
#include "metadata/state/global_indexes.h"

#include <gtest/gtest.h>

#include "common/limits/feature_level.h"
#include "document/builder.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

std::string AscendingFields(std::initializer_list<const char*> fields) {
  document::Builder key;
  for (const char* field : fields) key.Append(field, 1);
  return key.Finish();
}

class FitGlobalIndexesTest : public ::testing::Test {
 protected:
  FitGlobalIndexesTest() {
    collection_.set_state(v1::Collection::READY);
    collection_.set_shard_key(AscendingFields({"region"}));
    index_.set_key(AscendingFields({"email", "region"}));
    index_.set_unique(true);
  }
  bool IsGlobal() {
    FitGlobalIndexes(&collection_, /*has_one_chunk=*/false);
    EXPECT_FALSE(FitGlobalIndexes(&collection_, /*has_one_chunk=*/false));
    return index_.has_global();
  }

  v1::Collection collection_;
  v1::Index& index_ = *collection_.add_indexes();
};

TEST_F(FitGlobalIndexesTest, NeedsEntriesOnlyIfEqualValuesCanLieApart) {
  EXPECT_FALSE(IsGlobal());
  index_.set_collation(document::Builder().Append("locale", "en").Finish());
  EXPECT_TRUE(IsGlobal());
  index_.clear_collation();
  collection_.set_shard_key(AscendingFields({"region", "town"}));
  EXPECT_TRUE(IsGlobal());
  collection_.set_unsharded(true);
  EXPECT_FALSE(IsGlobal());
}

TEST_F(FitGlobalIndexesTest, NeedsEntriesOnlyWhileTheIndexRefusesDuplicates) {
  index_.set_key(AscendingFields({"email"}));
  index_.set_unique(false);
  EXPECT_FALSE(IsGlobal());
  index_.set_prepare_unique(true);
  EXPECT_TRUE(IsGlobal());
  index_.set_state(v1::Index::FAILED);
  EXPECT_FALSE(IsGlobal());
}

TEST_F(FitGlobalIndexesTest, PreparesForTheKeyOfAReshardingUntilThatIsCancelled) {
  collection_.mutable_resharding()->set_new_key(AscendingFields({"email"}));
  EXPECT_FALSE(IsGlobal());
  collection_.mutable_resharding()->set_new_key(AscendingFields({"town"}));
  EXPECT_TRUE(IsGlobal());
  EXPECT_FALSE(index_.global().alone());
  collection_.mutable_resharding()->set_stage(v1::Resharding::CANCELLING);
  EXPECT_FALSE(IsGlobal());
}

// A collection on s1 with a unique index that is being built. It has just been spread.
class GlobalStagesTest : public StateFixture {
 protected:
  static constexpr const char* kUsers = "shop.users";

  GlobalStagesTest() {
    v1::MetadataCommand command;
    command.mutable_raise_level()->set_level(kVersion02Level);
    Do(command);
    AddShard("s1");
    AddShard("s2");
    command.mutable_create_unsharded()->set_name(kUsers);
    command.mutable_create_unsharded()->set_shard("s1");
    Do(Ready(Do(command).result.collection().id()));
    command.mutable_create_index()->set_collection(kUsers);
    v1::Index& index = *command.mutable_create_index()->mutable_index();
    index.set_name("email");
    index.set_key(AscendingFields({"email"}));
    index.set_unique(true);
    EXPECT_EQ(Code(command), absl::StatusCode::kOk);
    EXPECT_EQ(Code(Spreading()), absl::StatusCode::kOk);
  }

  const v1::Collection& Users() const { return state_.FindCollection(kUsers)->record; }
  const v1::GlobalIndex& Global() const { return Users().indexes(0).global(); }
  static v1::MetadataCommand Spreading() {
    v1::MetadataCommand command;
    command.mutable_shard_collection()->set_name(kUsers);
    command.mutable_shard_collection()->set_spreads(true);
    return command;
  }
  v1::MetadataCommand To(v1::GlobalIndex::Stage stage) const {
    v1::MetadataCommand command;
    v1::MetadataCommand::AdvanceGlobalIndex& advance = *command.mutable_advance_global_index();
    advance.set_collection_id(Users().id());
    advance.set_index_id(Users().indexes(0).id());
    *advance.mutable_from() = Global();
    advance.set_to(stage);
    for (const char* shard : {"s1", "s2"}) advance.add_shards(shard);
    return command;
  }
  void Reach(v1::GlobalIndex::Stage stage) {
    while (Global().stage() < stage) {
      ASSERT_EQ(Code(To(static_cast<v1::GlobalIndex::Stage>(Global().stage() + 1))), absl::StatusCode::kOk);
      if (Global().stage() == v1::GlobalIndex::CREATING) Do(Ready(Global().entries()));
    }
  }
  void LoseEntries() {
    v1::MetadataCommand command;
    command.mutable_remove_shard()->set_name("s2");
    command.mutable_remove_shard()->set_dead(true);
    command.mutable_remove_shard()->set_lost_chunks(1);
    command.mutable_remove_shard()->add_heirs("s1");
    ASSERT_EQ(Code(command), absl::StatusCode::kOk);
    command.mutable_replace_lost_chunk()->set_id(state_.lost_chunks().begin()->first);
    command.mutable_replace_lost_chunk()->set_schema_revision(
        state_.FindCollection(CollectionId(Global().entries()))->record.schema_revision());
    ASSERT_EQ(Code(command), absl::StatusCode::kOk);
  }
};

TEST_F(GlobalStagesTest, AllowsASplitAndTheEndOfTheBuildOnlyWithAllEntries) {
  v1::MetadataCommand built;
  built.mutable_end_index_build()->set_collection_id(Users().id());
  built.mutable_end_index_build()->set_index_id(Users().indexes(0).id());
  built.mutable_end_index_build()->add_copies(ChunkAt(Users().id(), "m").copy_id());
  Reach(v1::GlobalIndex::FILLING);
  EXPECT_FALSE(Global().alone());
  EXPECT_EQ(Code(built), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(Code(SplitCommand(Users().id(), "m")), absl::StatusCode::kFailedPrecondition);
  Reach(v1::GlobalIndex::READY);
  EXPECT_TRUE(Global().alone());
  EXPECT_EQ(Code(built), absl::StatusCode::kOk);
  EXPECT_EQ(Code(SplitCommand(Users().id(), "m")), absl::StatusCode::kOk);
}

TEST_F(GlobalStagesTest, MakesANewSchemaForAStageButNotForASweep) {
  Reach(v1::GlobalIndex::ANNOUNCED);
  const uint64_t announced = Users().schema_revision();
  Reach(v1::GlobalIndex::READY);
  EXPECT_EQ(Global().since(), announced);
  const v1::Collection ready = Users();
  EXPECT_GT(ready.schema_revision(), announced);
  v1::MetadataCommand swept = To(v1::GlobalIndex::READY);
  swept.mutable_advance_global_index()->set_sweep_in_ms(500);
  EXPECT_FALSE(Do(swept).HasRoutes());
  EXPECT_EQ(Users().schema_revision(), ready.schema_revision());
  EXPECT_EQ(Global().ready_ms(), ready.indexes(0).global().ready_ms());
  EXPECT_EQ(Global().next_sweep_ms(), now_ms_ + 500);
}

TEST_F(GlobalStagesTest, RefusesAStepForEntriesThatWereGivenUp) {
  const v1::MetadataCommand first = To(v1::GlobalIndex::CREATING);
  Do(first);
  EXPECT_EQ(Code(first), absl::StatusCode::kAborted);
  const v1::MetadataCommand late = To(v1::GlobalIndex::ANNOUNCED);
  EXPECT_EQ(Code(To(v1::GlobalIndex::CREATING)), absl::StatusCode::kOk);
  EXPECT_EQ(Code(late), absl::StatusCode::kAborted);
}

TEST_F(GlobalStagesTest, HidesAndKeepsTheEntriesWhileTheirIndexExists) {
  Reach(v1::GlobalIndex::READY);
  EXPECT_EQ(state_.CollectionsIn("").size(), 1u);
  const v1::MetadataCommand drop = DropCommand(NameOfEntries(Global().entries()));
  state_ = State::FromProto(state_.ToProto()).value();
  EXPECT_EQ(Code(drop), absl::StatusCode::kFailedPrecondition);
  Do(DropCommand(kUsers));
  EXPECT_EQ(Code(drop), absl::StatusCode::kOk);
}

TEST_F(GlobalStagesTest, FillsAgainWhenAChunkOfEntriesIsLost) {
  Reach(v1::GlobalIndex::READY);
  const uint64_t ready = Users().schema_revision();
  LoseEntries();
  EXPECT_EQ(Global().stage(), v1::GlobalIndex::FILLING);
  EXPECT_GT(Users().schema_revision(), ready);
}

TEST_F(GlobalStagesTest, DoesNotCountAPassThatBeganBeforeALoss) {
  Reach(v1::GlobalIndex::FILLING);
  v1::MetadataCommand half = To(v1::GlobalIndex::FILLING);
  half.mutable_advance_global_index()->set_filled("m");
  Do(half);
  EXPECT_EQ(Global().filled(), "m");
  const v1::MetadataCommand late = To(v1::GlobalIndex::READY);
  LoseEntries();
  EXPECT_EQ(Global().filled(), "");
  EXPECT_EQ(Code(late), absl::StatusCode::kAborted);
}

TEST_F(GlobalStagesTest, ShardsASpreadCollectionInPlaceOnlyByItsId) {
  EXPECT_EQ(Code(Spreading()), absl::StatusCode::kOk);
  EXPECT_TRUE(Users().spread());
  v1::MetadataCommand shard;
  shard.mutable_shard_collection()->set_name(kUsers);
  shard.mutable_shard_collection()->set_shard_key(AscendingFields({"email"}));
  EXPECT_EQ(Code(shard), absl::StatusCode::kFailedPrecondition);
  shard.mutable_shard_collection()->set_shard_key(UnshardedKey());
  EXPECT_EQ(Code(shard), absl::StatusCode::kOk);
  EXPECT_FALSE(Users().spread());
  EXPECT_TRUE(Users().indexes(0).has_global());
  EXPECT_EQ(Code(Spreading()), absl::StatusCode::kFailedPrecondition);
}

}  // namespace
}  // namespace terrane::metadata
