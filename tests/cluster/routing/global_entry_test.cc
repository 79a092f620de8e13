#include "cluster/routing/global_entry.h"

#include <gtest/gtest.h>

#include "document/builder.h"
#include "document/filter.h"
#include "document/shard_key.h"
#include "document/update.h"

namespace terrane::routing {
namespace {

class GlobalEntryTest : public ::testing::Test {
 protected:
  void Apply(const std::string& update) { stored_ = document::Update::Parse(update).value().Apply(stored_).value(); }
  GlobalEntry Stored() const { return GlobalEntry::Parse(stored_).value(); }
  bool IsUnchanged() const { return document::Filter::Parse(first_.Unchanged()).value().Matches(stored_); }

  const GlobalEntry first_{std::string("na\0me", 5), CollectionId(4'000'000'000), "key", "id", 1'700'000'000'000};
  std::string stored_ = first_.ToBson();
};

TEST_F(GlobalEntryTest, IsStoredUnderTheKeysOfItsName) {
  EXPECT_EQ(Stored(), first_);
  EXPECT_EQ(KeyOfEntry(first_.name), document::ShardKeyPattern().EncodeWithNulls(stored_).value());
  EXPECT_EQ(IdOfEntry(first_.name), document::EncodeIdFromDocument(stored_).value());
}

TEST_F(GlobalEntryTest, NoLongerExpiresWhenItIsTakenOver) {
  Apply(GlobalEntry::Freeing(first_.taken_ms + 1));
  EXPECT_TRUE(Stored().is_leftover);
  EXPECT_TRUE(Stored().Names(first_));
  GlobalEntry next{first_.name, first_.collection, "other key", "other id", first_.taken_ms + 2};
  Apply(next.Taking());
  next.takes = 2;
  EXPECT_EQ(Stored(), next);
}

TEST_F(GlobalEntryTest, ChangesWhenTheSameDocumentTakesItAgainAtTheSameTime) {
  EXPECT_TRUE(IsUnchanged());
  Apply(first_.Taking());
  EXPECT_FALSE(IsUnchanged());
}

TEST_F(GlobalEntryTest, ChangesWhenItHasExpiredAndIsMadeAgain) {
  GlobalEntry again = first_;
  ++again.taken_ms;
  stored_ = again.ToBson();
  EXPECT_FALSE(IsUnchanged());
}

TEST_F(GlobalEntryTest, FollowsAReshardingWithoutBeingTaken) {
  GlobalEntry moved = first_;
  moved.collection = CollectionId(7);
  moved.shard_key = "new key";
  Apply(moved.Relocating());
  EXPECT_EQ(Stored(), moved);
}

TEST_F(GlobalEntryTest, IsDamagedWithoutItsDocument) {
  for (const char* field : {"k", "i"}) {
    stored_ = first_.ToBson();
    Apply(document::Builder().Append("$set", document::Builder().Append(field, 1)).Finish());
    EXPECT_TRUE(absl::IsDataLoss(GlobalEntry::Parse(stored_).status())) << field;
  }
}

}  // namespace
}  // namespace terrane::routing
