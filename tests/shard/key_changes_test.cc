#include "shard/state/key_changes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace terrane::shard {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class KeyChangesTest : public ::testing::Test {
 protected:
  void Add(const std::string& id, const std::string& from, const std::string& to, uint64_t time) {
    changes_.Add({collection_, from, to, id, time, time});
  }
  std::vector<std::string> Departed(uint64_t time, DocumentPlace after, std::optional<DocumentPlace> until) const {
    std::vector<std::string> places;
    for (const KeyChange& change : changes_.Departures(collection_, time, after, until))
      places.push_back(change.from + change.id);
    return places;
  }

  const CollectionId collection_{7};
  KeyChanges changes_{10'000};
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
  changes_.Add({CollectionId(8), "b", "z", "3", 40, 40});
  EXPECT_THAT(Departed(0, {}, std::nullopt), ElementsAre("b1", "b2", "c1"));
  EXPECT_THAT(Departed(10, {}, std::nullopt), ElementsAre("b1", "b2"));
  EXPECT_THAT(Departed(0, {"b", "1"}, DocumentPlace("b", "2")), ElementsAre("b2"));
  EXPECT_FALSE(changes_.HasAny(CollectionId(6)));
  EXPECT_FALSE(changes_.MayHaveAfter(40));
}

TEST_F(KeyChangesTest, ForgetsTheOldestWhenItIsFull) {
  for (uint64_t time = 1; time <= 1000; ++time) Add(std::to_string(time), "a", "b", time);
  EXPECT_EQ(changes_.KeyAt(collection_, {"b", "1"}, 0), "b");
  EXPECT_EQ(changes_.KeyAt(collection_, {"b", "1000"}, 0), "a");
  EXPECT_LT(Departed(0, {}, std::nullopt).size(), 100U);
}

}  // namespace
}  // namespace terrane::shard
