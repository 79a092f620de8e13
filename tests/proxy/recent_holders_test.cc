#include "proxy/global/recent_holders.h"

#include "gtest/gtest.h"

namespace terrane::proxy {
namespace {

RecentHolders::Name NameOfNumber(int number) {
  return RecentHolders::NameOf(CollectionId(1), CollectionId(2), std::to_string(number));
}

TEST(RecentHoldersTest, KeepsWhatIsUsedWithinItsMemory) {
  constexpr size_t kBytes = 1 << 20;
  constexpr int kValues = 50'000;
  const RecentHolders::Place place{std::string(50, 'k'), std::string(50, 'i')};
  RecentHolders holders(kBytes);
  holders.Add(NameOfNumber(-1), {"key", "id"});
  for (int number = 0; number < kValues; ++number) {
    holders.Add(NameOfNumber(number), place);
    ASSERT_EQ(holders.Find(NameOfNumber(-1)).value_or(place).id, "id");
  }
  size_t kept = 0;
  for (int number = kValues; number-- > 0;) kept += holders.Find(NameOfNumber(number)).has_value() ? 1 : 0;
  EXPECT_GT(kept, 1000);
  EXPECT_LT(kept * (place.shard_key.size() + place.id.size()), kBytes);
}

TEST(RecentHoldersTest, ForgetsAWrongPlaceAndKnowsNoneAfterAResharding) {
  RecentHolders holders;
  holders.Add(NameOfNumber(1), {"key", "id"});
  EXPECT_FALSE(holders.Find(RecentHolders::NameOf(CollectionId(3), CollectionId(2), "1")));
  EXPECT_TRUE(holders.Find(NameOfNumber(1)));
  holders.Forget(NameOfNumber(1));
  EXPECT_FALSE(holders.Find(NameOfNumber(1)));
}

}  // namespace
}  // namespace terrane::proxy
