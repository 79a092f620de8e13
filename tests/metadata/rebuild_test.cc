// The plan of a rebuild, from what the shards have at each point of a move.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/limits/epochs.h"
#include "common/limits/feature_level.h"
#include "metadata/rebuild/rebuild_plan.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class RebuildTest : public StateFixture {
 protected:
  using Owned = v1::OwnedChunk;

  void SetUp() override {
    v1::MetadataCommand raise;
    raise.mutable_raise_level()->set_level(kVersion03Level);
    Do(raise);
    for (const char* shard : {"s1", "s2"}) AddShard(shard);
    collection_ = CreateReady("a.b");
    Survey();
    facts_.copy = state_.CopyForShards();
    facts_.epoch = 1;
  }
  // The shards have exactly the chunks of the map.
  void Survey() {
    facts_.surveys = {{"s1", {}}, {"s2", {}}};
    for (const v1::Chunk& chunk : state_.ToProto().chunks()) {
      Owned& owned = *facts_.surveys[chunk.shard()].mutable_ownership()->add_chunks();
      owned.set_collection_id(chunk.collection_id());
      owned.set_collection(state_.FindCollection(CollectionId(chunk.collection_id()))->record.name());
      *owned.mutable_range() = chunk.range();
      owned.set_copy_id(chunk.copy_id());
      owned.set_token(chunk.token());
      owned.set_state(Owned::OWNED);
      owned.mutable_digest()->mutable_documents()->set_count(1);
    }
  }
  Owned& Middle() { return *facts_.surveys["s2"].mutable_ownership()->mutable_chunks(0); }
  // The middle chunk moves from s2 to s1.
  Owned& AddTarget(Owned::State state, uint64_t more_token) {
    Owned& target = *facts_.surveys["s1"].mutable_ownership()->add_chunks() = Middle();
    target.set_copy_id(77);
    target.set_state(state);
    target.set_token(target.token() + more_token);
    return target;
  }
  const RebuildPlan& Plan() {
    plan_ = PlanRebuild(facts_);
    EXPECT_THAT(CheckInvariants(plan_.state), ::testing::IsEmpty());
    return plan_;
  }

  uint32_t collection_ = 0;
  RebuildFacts facts_;
  RebuildPlan plan_;
};

TEST_F(RebuildTest, GivesAMovingChunkToTheShardThatMayHaveItsLastWrite) {
  const std::vector<std::tuple<Owned::State, Owned::State, uint64_t, std::string>> points = {
      {Owned::OWNED, Owned::IMPORTING, 0, "s2"},      {Owned::WRITE_FENCED, Owned::IMPORTING, 0, "s2"},
      {Owned::READ_FENCED, Owned::COMPLETE, 0, "s2"}, {Owned::READ_FENCED, Owned::OWNED, 1, "s1"},
      {Owned::RELEASED, Owned::COMPLETE, 0, "s1"},    {Owned::RELEASED, Owned::OWNED, 1, "s1"}};
  for (const auto& [source, target, more_token, owner] : points) {
    SCOPED_TRACE(StrCat(Owned::State_Name(source), " to ", Owned::State_Name(target)));
    Survey();
    AddTarget(target, more_token);
    Middle().set_state(source);
    ASSERT_EQ(Plan().state.chunks_size(), 3);
    EXPECT_EQ(plan_.state.chunks(1).shard(), owner);
    EXPECT_EQ(plan_.state.chunks(1).token(), FirstOfEpoch(1));
    EXPECT_EQ(plan_.settlements["s1"].owned_size(), owner == "s1" ? 3 : 2);
    EXPECT_EQ(plan_.settlements["s2"].owned_size(), owner == "s2" ? 1 : 0);
  }
}

TEST_F(RebuildTest, FindsACollectionThatTheCopyLacks) {
  const uint32_t younger = CreateReady("a.c");
  Survey();
  ASSERT_EQ(Plan().state.collections_size(), 2);
  EXPECT_EQ(plan_.state.collections(1).name(), "a.c");
  EXPECT_EQ(plan_.state.collections(1).state(), v1::Collection::READY);
  EXPECT_GT(plan_.state.next_collection_id(), younger);
}

TEST_F(RebuildTest, ClosesTheChunkOfADeadShardAndOffersItsOldCopy) {
  for (const bool has_old_copy : {false, true}) {
    Survey();
    if (has_old_copy) AddTarget(Owned::IMPORTING, 0).mutable_moved_to()->set_shard("s2");
    facts_.surveys.erase("s2");
    facts_.dead = {"s2"};
    ASSERT_EQ(Plan().state.lost_chunks_size(), 1);
    EXPECT_EQ(plan_.state.chunks(1).shard(), "s2");
    EXPECT_EQ(plan_.state.lost_chunks(0).stage(), has_old_copy ? v1::LostChunk::INDEXING : v1::LostChunk::LOADING);
    EXPECT_EQ(plan_.settlements["s1"].dropping_size(), has_old_copy ? 1 : 0);
    EXPECT_THAT(plan_.state.losses(0).collections(), ::testing::ElementsAre("a.b"));
  }
}

TEST_F(RebuildTest, ReplacesOnlyAStateWithoutShards) {
  v1::MetadataCommand command;
  *command.mutable_rebuild() = Plan().state;
  EXPECT_EQ(Code(command), absl::StatusCode::kFailedPrecondition);
  State blank;
  EXPECT_EQ(blank.Apply(command).result.code(), 0);
  EXPECT_EQ(blank.epoch(), 1U);
}

}  // namespace
}  // namespace terrane::metadata
