#include "shard/load_meter.h"

#include <gtest/gtest.h>

#include <functional>

#include "common/base/strings.h"

namespace terrane::shard {
namespace {

v1::ChunkMeasure ShapeOfKeys(int count, const std::function<int(int)>& number) {
  std::vector<std::string> keys;
  keys.reserve(static_cast<size_t>(count));
  for (int i = 0; i < count; ++i) keys.push_back(StrCat(1000 + number(i)));
  v1::ChunkMeasure measure;
  FindShape({keys.begin(), keys.end()}, &measure);
  return measure;
}

TEST(LoadShapeTest, CutsInTheMiddleOfTheRequestsAndNotOfTheKeys) {
  const v1::ChunkMeasure measure =
      ShapeOfKeys(1000, [](int i) { return i % 5 == 0 ? i * 7 % 1000 : 100 + i * 7 % 11; });
  EXPECT_EQ(measure.shape(), v1::ChunkMeasure::SPREAD);
  EXPECT_GT(measure.key(), "1100");
  EXPECT_LE(measure.key(), "1110");
}

TEST(LoadShapeTest, NeverCutsAtTheFirstKey) {
  EXPECT_GT(ShapeOfKeys(1000, [](int i) { return i % 5 < 2 ? 0 : i % 5; }).key(), "1000");
}

TEST(LoadShapeTest, RecognizesOneHotKey) {
  const v1::ChunkMeasure measure = ShapeOfKeys(1000, [](int i) { return i % 3 == 0 ? i : 7; });
  EXPECT_EQ(measure.shape(), v1::ChunkMeasure::ONE_KEY);
  EXPECT_EQ(measure.key(), "1007");
}

TEST(LoadShapeTest, RecognizesAscendingKeysAndSaysNothingAboutFew) {
  EXPECT_EQ(ShapeOfKeys(1000, [](int i) { return i; }).shape(), v1::ChunkMeasure::WANDERING);
  EXPECT_EQ(ShapeOfKeys(20, [](int) { return 1; }).shape(), v1::ChunkMeasure::UNKNOWN);
}

TEST(LoadMeterTest, SharesTheRequestsAmongChunksAndCountsANewOneFromItsArrival) {
  Ownership ownership;
  const auto create = [&](uint32_t copy) {
    v1::CreateChunk entry;
    entry.set_collection_id(copy);
    entry.set_copy_id(copy);
    entry.mutable_range()->set_unbounded(true);
    ASSERT_TRUE(ownership.ApplyCreateChunk(entry, Position(copy)).ok());
  };
  create(1);
  LoadMeter meter;
  for (int second = 100; second < 130; ++second) {
    if (second == 125) create(2);
    for (int i = 0; i < 30; ++i) meter.Add(CopyId(1), "k", true);
    for (int i = 0; second >= 125 && i < 10; ++i) meter.Add(CopyId(2), "k", true);
    meter.Tick(std::chrono::seconds(second), second >= 125 ? 4000 : 3000, ownership);
    if (second == 126) {
      EXPECT_FALSE(meter.Measure(ownership).chunks(1).has_requests_per_second());
    }
  }
  EXPECT_NEAR(meter.Measure(ownership).chunks(0).requests_per_second(), 3000, 1);
  EXPECT_NEAR(meter.Measure(ownership).chunks(1).requests_per_second(), 1000, 1);
  // Another replica has led for a minute.
  meter.Tick(std::chrono::seconds(190), 0, ownership);
  EXPECT_FALSE(meter.Measure(ownership).chunks(0).has_requests_per_second());
}

}  // namespace
}  // namespace terrane::shard
