// Collections that are not sharded, new names, sharding, and definitions of indexes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/limits/feature_level.h"
#include "document/builder.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

using absl::StatusCode;

class UnshardedTest : public StateFixture {
 protected:
  UnshardedTest() {
    AddShard("s1");
    AddShard("s2");
  }

  uint32_t CreateUnsharded(const std::string& name, const std::string& shard = "s1") {
    v1::MetadataCommand command;
    command.mutable_create_unsharded()->set_name(name);
    command.mutable_create_unsharded()->set_shard(shard);
    const Applied created = Do(command);
    EXPECT_EQ(created.result.code(), 0) << created.result.message();
    const uint32_t id = created.result.collection().id();
    EXPECT_EQ(Code(Ready(id)), StatusCode::kOk);
    return id;
  }
  static v1::MetadataCommand Rename(const std::string& from, const std::string& to, bool replace = false) {
    v1::MetadataCommand command;
    command.mutable_rename_collection()->set_name(from);
    command.mutable_rename_collection()->set_to(to);
    command.mutable_rename_collection()->set_replace(replace);
    return command;
  }
  static v1::MetadataCommand Shard(const std::string& name, const std::string& key) {
    v1::MetadataCommand command;
    auto* shard = command.mutable_shard_collection();
    shard->set_name(name);
    shard->set_shard_key(key);
    shard->add_shards("s2");
    shard->add_shards("s1");
    if (key != UnshardedKey()) shard->add_split_points("m");
    return command;
  }
  static v1::MetadataCommand Index(const std::string& collection, const std::string& name, const std::string& key) {
    v1::MetadataCommand command;
    command.mutable_create_index()->set_collection(collection);
    command.mutable_create_index()->mutable_index()->set_name(name);
    command.mutable_create_index()->mutable_index()->set_key(key);
    return command;
  }
  const v1::Collection& Collection(uint32_t id) const { return state_.FindCollection(CollectionId(id))->record; }
  const std::string by_owner_ = document::Builder().Append("owner", 1).Finish();
};

TEST_F(UnshardedTest, CollectionsOfADatabaseShareAShard) {
  const uint32_t first = CreateUnsharded("shop.carts", "s2");
  const uint32_t second = CreateUnsharded("shop.users", "s1");
  const uint32_t other = CreateUnsharded("blog.posts", "s1");
  EXPECT_EQ(ChunkAt(first, "").shard(), "s2");
  EXPECT_EQ(ChunkAt(second, "").shard(), "s2");
  EXPECT_EQ(ChunkAt(other, "").shard(), "s1");
  // Its chunk can move, but is not split.
  EXPECT_EQ(Code(SplitCommand(first, "m")), StatusCode::kFailedPrecondition);
  BringTo(StartMove(first, "", "s1"), Stage::kDone);
  EXPECT_EQ(ChunkAt(first, "").shard(), "s1");
}

TEST_F(UnshardedTest, RenamingTellsTheProxies) {
  const uint32_t id = CreateUnsharded("shop.carts");
  CreateUnsharded("shop.users");
  EXPECT_EQ(Code(Rename("shop.carts", "shop.users")), StatusCode::kAlreadyExists);
  EXPECT_EQ(Code(Rename("shop.carts", "blog.carts")), StatusCode::kInvalidArgument);
  EXPECT_EQ(Code(Rename("shop.none", "shop.some")), StatusCode::kNotFound);
  const Applied renamed = Do(Rename("shop.carts", "shop.baskets"));
  ASSERT_EQ(renamed.delta.collections_size(), 1);
  EXPECT_EQ(renamed.delta.collections(0).name(), "shop.baskets");
  EXPECT_EQ(state_.FindCollection("shop.carts"), nullptr);
  EXPECT_EQ(state_.FindCollection("shop.baskets")->record.id(), id);
  const Applied replaced = Do(Rename("shop.baskets", "shop.users", /*replace=*/true));
  EXPECT_EQ(replaced.delta.dropped_collections_size(), 1);
  EXPECT_EQ(state_.FindCollection("shop.users")->record.id(), id);
}

TEST_F(UnshardedTest, RenamesAndDropsGetANameRevisionFromLevel21On) {
  const auto raise_to = [this](uint32_t level) {
    v1::MetadataCommand command;
    command.mutable_raise_level()->set_level(level);
    EXPECT_EQ(Code(command), StatusCode::kOk);
  };
  raise_to(kVersion02Level);
  const uint32_t id = CreateUnsharded("shop.carts");
  const uint32_t replaced_early = CreateUnsharded("shop.baskets");
  const uint32_t replaced = CreateUnsharded("shop.users");
  const uint64_t schema_revision = Collection(id).schema_revision();
  Do(Rename("shop.carts", "shop.baskets", /*replace=*/true));
  EXPECT_EQ(Collection(id).name_revision() + Collection(replaced_early).name_revision(), 0u);
  EXPECT_EQ(Collection(id).schema_revision(), schema_revision);

  raise_to(kVersion03Level);
  const uint64_t revision = Do(Rename("shop.baskets", "shop.users", /*replace=*/true)).result.revision();
  for (const uint32_t fenced : {id, replaced}) {
    EXPECT_EQ(Collection(fenced).name_revision(), revision);
    EXPECT_EQ(Collection(fenced).schema_revision(), revision);
  }
}

TEST_F(UnshardedTest, ShardingByIdKeepsTheChunk) {
  const uint32_t id = CreateUnsharded("shop.carts");
  const uint32_t copy = ChunkAt(id, "").copy_id();
  EXPECT_EQ(Code(Shard("shop.carts", UnshardedKey())), StatusCode::kOk);
  EXPECT_FALSE(Collection(id).unsharded());
  EXPECT_EQ(ChunkAt(id, "").copy_id(), copy);
  EXPECT_EQ(Code(SplitCommand(id, "m")), StatusCode::kOk);
  EXPECT_EQ(Code(Shard("shop.carts", UnshardedKey())), StatusCode::kOk) << "repeated";
  EXPECT_EQ(Code(Shard("shop.carts", by_owner_)), StatusCode::kFailedPrecondition);
}

TEST_F(UnshardedTest, AnotherKeyNeedsACollectionThatReplacesTheEmptyOne) {
  const uint32_t old = CreateUnsharded("shop.carts");
  const Applied begun = Do(Shard("shop.carts", by_owner_));
  ASSERT_EQ(begun.result.code(), 0) << begun.result.message();
  const uint32_t next = begun.result.collection().id();
  EXPECT_FALSE(begun.HasRoutes());
  EXPECT_EQ(state_.FindCollection("shop.carts")->record.id(), old) << "it serves until the chunks are there";
  // Nothing else may change the old one meanwhile.
  EXPECT_EQ(Code(StartCommand(old, "", "s2")), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Code(Rename("shop.carts", "shop.baskets")), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Code(Shard("shop.carts", by_owner_)), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Code(Index("shop.carts", "a", by_owner_)), StatusCode::kFailedPrecondition);
  // A restart forgets nothing of it.
  auto loaded = State::FromProto(state_.ToProto());
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  EXPECT_EQ(loaded->FindCollection("shop.carts")->record.id(), old);

  const Applied ready = Do(Ready(next));
  EXPECT_EQ(ready.delta.dropped_collections(0), old);
  EXPECT_EQ(ready.delta.collections(0).id(), next);
  EXPECT_EQ(ready.delta.chunks_size(), 2);
  EXPECT_EQ(state_.FindCollection("shop.carts")->record.id(), next);
  EXPECT_EQ(Code(GoneCommand(old)), StatusCode::kOk);
}

TEST_F(UnshardedTest, ShardingIsGivenUpWhenTheCollectionIsInUse) {
  const uint32_t old = CreateUnsharded("shop.carts");
  const uint32_t next = Do(Shard("shop.carts", by_owner_)).result.collection().id();
  v1::MetadataCommand give_up;
  give_up.mutable_give_up_sharding()->set_collection_id(old);
  EXPECT_EQ(Code(give_up), StatusCode::kFailedPrecondition);
  give_up.mutable_give_up_sharding()->set_collection_id(next);
  EXPECT_EQ(Code(give_up), StatusCode::kOk);
  EXPECT_EQ(Code(give_up), StatusCode::kOk) << "repeated";
  EXPECT_EQ(state_.FindCollection("shop.carts")->record.id(), old);
  EXPECT_EQ(Code(Ready(next)), StatusCode::kAborted);
  // A drop takes both.
  const uint32_t again = Do(Shard("shop.carts", by_owner_)).result.collection().id();
  EXPECT_EQ(Code(DropCommand("shop.carts")), StatusCode::kOk);
  EXPECT_EQ(Collection(again).state(), v1::Collection::DROPPING);
}

TEST_F(UnshardedTest, AnIndexIsReadyWhenEachCopyHasIt) {
  const uint32_t id = CreateReady("shop.orders");  // three chunks
  const uint64_t revision = Collection(id).schema_revision();
  const Applied created = Do(Index("shop.orders", "a_1", by_owner_));
  ASSERT_EQ(created.result.code(), 0);
  EXPECT_EQ(created.result.index().id(), 1u);
  EXPECT_GT(Collection(id).schema_revision(), revision) << "so a move that has begun needs it too";
  EXPECT_EQ(Do(Index("shop.orders", "a_1", by_owner_)).result.index().id(), 1u) << "repeated";
  EXPECT_EQ(Code(Index("shop.orders", "a_1", UnshardedKey())), StatusCode::kAlreadyExists);
  EXPECT_EQ(Code(Index("shop.orders", "other", by_owner_)), StatusCode::kAlreadyExists);

  v1::MetadataCommand end;
  end.mutable_end_index_build()->set_collection_id(id);
  end.mutable_end_index_build()->set_index_id(1);
  end.mutable_end_index_build()->add_copies(ChunkAt(id, "").copy_id());
  end.mutable_end_index_build()->add_copies(ChunkAt(id, "g").copy_id());
  EXPECT_EQ(Code(end), StatusCode::kFailedPrecondition);
  end.mutable_end_index_build()->add_copies(ChunkAt(id, "p").copy_id());
  EXPECT_EQ(Code(end), StatusCode::kOk);
  EXPECT_EQ(Collection(id).indexes(0).state(), v1::Index::READY);

  v1::MetadataCommand drop;
  drop.mutable_drop_index()->set_collection("shop.orders");
  drop.mutable_drop_index()->set_name("a_1");
  EXPECT_EQ(Code(drop), StatusCode::kOk);
  EXPECT_EQ(Code(drop), StatusCode::kNotFound);
  EXPECT_EQ(Do(Index("shop.orders", "a_1", by_owner_)).result.index().id(), 2u) << "ids are not used again";
}

TEST_F(UnshardedTest, AMoveFollowsTheIndexes) {
  const uint32_t id = CreateReady("shop.orders");
  const uint64_t move = StartMove(id, "", "s2");
  BringTo(move, Stage::kVerifying);
  EXPECT_EQ(Code(Index("shop.orders", "a_1", by_owner_)), StatusCode::kOk);
  Advance(move, Stage::kFencing);
  EXPECT_EQ(Code(CommitCommand(move, 1)), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Code(EndCommand(move, 1, false)), StatusCode::kOk);
  v1::MetadataCommand told = AdvanceCommand(move, Stage::kVerifying);
  told.mutable_advance_migration()->mutable_update()->set_schema_revision(Collection(id).schema_revision());
  EXPECT_EQ(Code(told), StatusCode::kOk);
  Advance(move, Stage::kFencing);
  EXPECT_EQ(Code(CommitCommand(move, 2)), StatusCode::kOk);
}

}  // namespace
}  // namespace terrane::metadata
