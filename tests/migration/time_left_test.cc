#include "migration/time_left.h"

#include <gtest/gtest.h>

#include <vector>

namespace terrane::migration {
namespace {

// Six chunks of 100 MB, of which two copy at 10 MB/s each, and are half done.
std::vector<MoveWork> BatchThatHasBegun(int indexes) {
  std::vector<MoveWork> batch(6, {.indexes = indexes});
  batch[0] = batch[1] = {.stage = Stage::kCopying,
                         .bytes = 100e6,
                         .copied_bytes = 50e6,
                         .copied_documents = 50e3,
                         .bytes_per_s = 10e6,
                         .indexes = indexes};
  return batch;
}

TEST(TimeLeftTest, AMoveWaitsForAllCopiesAndThenForItsTurn) {
  const std::vector<MoveWork> batch = BatchThatHasBegun(0);
  EXPECT_DOUBLE_EQ(SecondsLeft(batch, 0, 2), 25 + 5);
  EXPECT_DOUBLE_EQ(SecondsLeft(batch, 1, 2), 25 + 5);
  EXPECT_DOUBLE_EQ(SecondsLeft(batch, 4, 2), 25 + 15);
}

TEST(TimeLeftTest, TheIndexesOfTheWholeCopyCount) {
  EXPECT_DOUBLE_EQ(SecondsLeft(BatchThatHasBegun(5), 0, 2), 25 + 27 + 5);
}

TEST(TimeLeftTest, AnIdleTargetBuildsTheIndexesAtFullSpeedBesideTheFirstHashes) {
  std::vector<MoveWork> batch = BatchThatHasBegun(10);
  batch[0].is_held_only_by_source = batch[1].is_held_only_by_source = true;
  EXPECT_DOUBLE_EQ(SecondsLeft(batch, 0, 2), 25 + 9);
  EXPECT_DOUBLE_EQ(SecondsLeft(batch, 2, 2), 25 + 9 + 5);
}

TEST(TimeLeftTest, AWaitingMoveTakesOverWhatTheWorkingOnesMeasure) {
  std::vector<MoveWork> batch(4, {.stage = Stage::kCatchingUp, .bytes = 100e6, .bytes_per_s = 10e6, .indexes = 5});
  for (MoveWork* const move : {&batch[0], &batch[1]}) {
    move->stage = Stage::kVerifying;
    move->hashed_bytes = 100e6;
    move->index_seconds_left = 40;
  }
  EXPECT_DOUBLE_EQ(SecondsLeft(batch, 0, 2), 40);
  EXPECT_DOUBLE_EQ(SecondsLeft(batch, 3, 2), 40 + 5);
}

TEST(TimeLeftTest, TheIndexesGetFasterWhenTheHashBesideThemEnds) {
  const MoveWork move{.stage = Stage::kVerifying,
                      .bytes = 1000e6,
                      .bytes_per_s = 10e6,
                      .indexes = 5,
                      .hashed_bytes = 50e6,
                      .hash_seconds_left = 3,
                      .index_seconds_left = 100,
                      .index_progress = 0.1};
  EXPECT_DOUBLE_EQ(SecondsLeft({&move, 1}, 0, 1), 3 + 27);
}

TEST(TimeLeftTest, LaterMovesHashAsFastAsTheLastOne) {
  std::vector<MoveWork> batch(4, {.stage = Stage::kCatchingUp, .bytes = 100e6, .bytes_per_s = 10e6});
  batch[0] = {.stage = Stage::kCommitted, .bytes = 100e6, .bytes_per_s = 10e6, .hashed_bytes_per_s = 200e6};
  EXPECT_DOUBLE_EQ(SecondsLeft(batch, 3, 1), 3 * 0.5);
}

TEST(TimeLeftTest, AHashBesideTheIndexesDoesNotTellTheRateOfLaterOnes) {
  std::vector<MoveWork> batch(4, {.stage = Stage::kCatchingUp, .bytes = 100e6, .bytes_per_s = 10e6, .indexes = 5});
  batch[0].stage = Stage::kVerifying;
  batch[0].hashed_bytes = 50e6;
  batch[0].hashed_bytes_per_s = 2e6;
  batch[0].index_seconds_left = 40;
  EXPECT_DOUBLE_EQ(SecondsLeft(batch, 3, 1), 40 + 3 * 5);
}

TEST(TimeLeftTest, AnOperatorsLimitSlowsOnlyTheCopy) {
  const MoveWork move{.stage = Stage::kCopying, .bytes = 100e6, .bytes_per_s = 1e6, .is_limited = true};
  EXPECT_DOUBLE_EQ(SecondsLeft({&move, 1}, 0, 1), 100.5);
}

TEST(TimeLeftTest, ACopyThatHasJustBegunHardlyChangesTheRate) {
  std::vector<MoveWork> batch(3, {.stage = Stage::kCatchingUp, .bytes = 100e6, .bytes_per_s = 10e6});
  batch[2] = {.stage = Stage::kCopying, .bytes = 100e6, .copied_bytes = 0.1e6, .bytes_per_s = 1e6};
  EXPECT_NEAR(SecondsLeft(batch, 0, 1), 10 + 5, 0.1);
}

TEST(TimeLeftTest, IsUnknownUntilTheGovernorHasFoundThePace) {
  MoveWork move{.stage = Stage::kCopying, .bytes = 100e6, .copied_bytes = 2e6, .bytes_per_s = 1e6, .is_governed = true};
  EXPECT_EQ(SecondsLeft({&move, 1}, 0, 1), 0);
  move.copied_bytes = 10e6;
  EXPECT_DOUBLE_EQ(SecondsLeft({&move, 1}, 0, 1), 90 + 50);
}

TEST(TimeLeftTest, IsUnknownWhileACopyOfTheBatchStandsStill) {
  std::vector<MoveWork> batch = BatchThatHasBegun(0);
  batch[1].stands_still = true;
  EXPECT_EQ(SecondsLeft(batch, 4, 2), 0);
}

}  // namespace
}  // namespace terrane::migration
