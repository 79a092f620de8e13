// The power goes at random instants of a workload with moves, on one shard or on both: log files and RocksDB lose what
// is not synced. T72, T75, T61, T49 on whole shards.
#include <gtest/gtest.h>

#include <cstdlib>

#include "common/base/strings.h"
#include "common/runtime/logging.h"
#include "shard/moves/power_run.h"
#include "support/await.h"

namespace terrane::shard {
namespace {

constexpr int kCutsOfARun = 10;
constexpr uint64_t kSeeds = 20;

class PowerCutTest : public ::testing::Test {
 protected:
  // Thousands of lines about writes that fail because the power is gone.
  static void SetUpTestSuite() { ASSERT_TRUE(StartLogging(LogLevel::kOff, "").ok()); }
};

// TERRANE_SEED=n runs one seed, TERRANE_SEEDS=n that many.
uint64_t Number(const char* name, uint64_t otherwise) {
  const char* value = std::getenv(name);
  return value == nullptr ? otherwise : std::strtoull(value, nullptr, 10);
}

TEST_F(PowerCutTest, AtTwoHundredInstantsNothingAcknowledgedIsLostAndNoStartIsRefused) {
  const uint64_t first = Number("TERRANE_SEED", 1);
  const uint64_t seeds =
      std::getenv("TERRANE_SEED") != nullptr ? 1 : Number("TERRANE_SEEDS", kSeeds / testing::kSlowness);
  PowerReport total;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    const PowerReport report = RunWithPowerCuts(seed, kCutsOfARun, PlantedMistake::kNone);
    for (const std::string& finding : report.findings) ADD_FAILURE() << finding;
    ASSERT_TRUE(report.findings.empty())
        << "after " << report.cuts
        << " cuts; replay (threads run freely, so perhaps several times): TERRANE_SEED=" << seed
        << " shard_test --gtest_filter='PowerCutTest.AtTwoHundred*'";
    total += report;
  }
  std::string stages;
  for (int i = 0; i < kMoveStages; ++i) {
    StrAppend(&stages, i == 0 ? "" : ", ", total.cuts_in[i], " in ", MoveStageName(static_cast<MoveStage>(i)));
  }
  printf(
      "%d power cuts (%s; %d while starting), %d moves, %d aborted, %d attempts ended, %llu operations acknowledged, "
      "%llu repeated\n",
      total.cuts, stages.c_str(), total.cuts_while_starting, total.moves, total.aborted, total.attempts_ended,
      static_cast<unsigned long long>(total.acknowledged), static_cast<unsigned long long>(total.repeated));
  EXPECT_GE(total.cuts, static_cast<int>(seeds) * kCutsOfARun);
  if (seeds < kSeeds) return;
  // Probes: a run that never went these ways has tested nothing.
  const auto cuts_in = [&](std::initializer_list<MoveStage> stages) {
    int cuts = 0;
    for (MoveStage stage : stages) cuts += total.cuts_in[static_cast<size_t>(stage)];
    return cuts;
  };
  EXPECT_GT(cuts_in({MoveStage::kPrepare, MoveStage::kCopy, MoveStage::kVerify}), 0);
  EXPECT_GT(cuts_in({MoveStage::kFence, MoveStage::kComplete, MoveStage::kFenceReads}), 0);
  EXPECT_GT(cuts_in({MoveStage::kCommitted, MoveStage::kClean}), 0);
  EXPECT_GT(cuts_in({MoveStage::kEndAttempt, MoveStage::kAbort}), 0);
  EXPECT_GT(total.cuts_while_starting, 0);
  EXPECT_GT(total.moves, 20);
  EXPECT_GT(total.aborted, 0);
  EXPECT_GT(total.attempts_ended, 0);
  EXPECT_GT(total.acknowledged, 5000u);
  EXPECT_GT(total.repeated, 50u);
}

// The run is able to find a sync that is missing, whichever the design relies on.
void ExpectFound(PlantedMistake mistake) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    const PowerReport report = RunWithPowerCuts(seed, kCutsOfARun, mistake);
    if (report.findings.empty()) continue;
    printf("found with seed %d after %d cuts: %s\n", static_cast<int>(seed), report.cuts, report.findings[0].c_str());
    return;
  }
  FAIL() << "not found";
}
TEST_F(PowerCutTest, APlantedMissingSyncOfTheLogFileIsFound) {
  ExpectFound(PlantedMistake::kLogFile);
}
TEST_F(PowerCutTest, APlantedMissingSyncOfTheStoresTablesIsFound) {
  ExpectFound(PlantedMistake::kStoreTables);
}

}  // namespace
}  // namespace terrane::shard
