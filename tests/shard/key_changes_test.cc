#include "shard/state/key_changes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/memory_store.h"

namespace terrane::shard {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class KeyChangesTest : public ::testing::Test {
 protected:
  void Add(const std::string& id, const std::string& from, const std::string& to, uint64_t time,
           uint32_t collection = 7) {
    v1::KeyChangeRecord record;
    record.set_collection_id(collection);
    record.set_from_key(from);
    record.set_to_key(to);
    record.set_id(id);
    record.set_time(time);
    const auto batch = store_.NewBatch();
    changes_.Add(record, time, batch.get());
    EXPECT_EQ(batch->Commit(Position(++position_)), absl::OkStatus());
  }
  std::vector<std::string> Departed(uint64_t time, DocumentPlace after, std::optional<DocumentPlace> until) const {
    std::vector<std::string> places;
    for (const KeyChange& change : changes_.Departures(collection_, time, after, until))
      places.push_back(change.from + change.id);
    return places;
  }

  const CollectionId collection_{7};
  KeyChanges changes_{10'000, /*slots=*/3};
  storage::MemoryStore store_{{}};
  uint64_t position_ = 0;
};

TEST_F(KeyChangesTest, KnowsTheKeysOfADocumentThatHasReturnedToOne) {
  Add("1", "a", "b", 10);
  Add("1", "b", "a", 20);
  Add("1", "a", "c", 30);
  EXPECT_EQ(changes_.KeyAt(collection_, {"c", "1"}, 9), "a");
  EXPECT_EQ(changes_.KeyAt(collection_, {"c", "1"}, 10), "b");
  EXPECT_EQ(changes_.KeyAt(collection_, {"c", "1"}, 30), "c");
  EXPECT_EQ(changes_.KeyAt(collection_, {"c", "2"}, 9), "c");
  EXPECT_THAT(changes_.KeysAfter(collection_, {"a", "1"}, 9), ElementsAre("b", "a", "c"));
  EXPECT_THAT(changes_.KeysAfter(collection_, {"b", "1"}, 9), IsEmpty());
  EXPECT_THAT(changes_.KeysAfter(collection_, {"b", "1"}, 10), ElementsAre("a", "c"));
  EXPECT_THAT(changes_.KeysAfter(collection_, {"a", "1"}, 10), IsEmpty());
  EXPECT_EQ(changes_.LastDeparture(collection_, {"a", "1"}).value_or(KeyChange()).to, "c");
  EXPECT_FALSE(changes_.LastDeparture(collection_, {"c", "1"}));
}

TEST_F(KeyChangesTest, ListsTheDeparturesOfAPage) {
  Add("1", "c", "z", 10);
  Add("2", "b", "z", 20);
  Add("1", "b", "y", 30);
  Add("3", "b", "z", 40, /*collection=*/8);
  EXPECT_THAT(Departed(0, {}, std::nullopt), ElementsAre("b1", "b2", "c1"));
  EXPECT_THAT(Departed(10, {}, std::nullopt), ElementsAre("b1", "b2"));
  EXPECT_THAT(Departed(0, {"b", "1"}, DocumentPlace("b", "2")), ElementsAre("b2"));
  EXPECT_FALSE(changes_.HasAny(CollectionId(6)));
  EXPECT_FALSE(changes_.MayHaveAfter(40));
}

TEST_F(KeyChangesTest, LoadsTheLastChangesAfterARestart) {
  for (uint64_t time = 1; time <= 5; ++time) Add(std::to_string(time), "a", "b", time);
  KeyChanges loaded(10'000, /*slots=*/3);
  ASSERT_EQ(loaded.Load(*static_cast<storage::Store&>(store_).View(), 100), absl::OkStatus());
  EXPECT_EQ(loaded.KeyAt(collection_, {"b", "2"}, 0), "b");
  for (const char* id : {"3", "4", "5"}) EXPECT_EQ(loaded.KeyAt(collection_, {"b", id}, 2), "a");
  EXPECT_EQ(loaded.KeyAt(collection_, {"b", "3"}, 3), "b");
}

TEST_F(KeyChangesTest, GivesAMoveTheLatestChangesOfItsRange) {
  Add("1", "b", "z", 10);
  Add("2", "b", "z", 20);
  Add("3", "c", "b", 30);
  Add("4", "b", "z", 40, /*collection=*/8);
  const auto ids = [this](size_t most_bytes) {
    std::string all;
    for (const v1::KeyChangeRecord& record : changes_.Latest(collection_, {"a", "c"}, most_bytes)) all += record.id();
    return all;
  };
  EXPECT_EQ(ids(1000), "12");
  EXPECT_EQ(ids(1), "2");
}

TEST_F(KeyChangesTest, ForgetsTheOldestWhenItIsFull) {
  for (uint64_t time = 1; time <= 1000; ++time) Add(std::to_string(time), "a", "b", time);
  EXPECT_EQ(changes_.KeyAt(collection_, {"b", "1"}, 0), "b");
  EXPECT_EQ(changes_.KeyAt(collection_, {"b", "1000"}, 0), "a");
  EXPECT_LT(Departed(0, {}, std::nullopt).size(), 100U);
}

}  // namespace
}  // namespace terrane::shard
