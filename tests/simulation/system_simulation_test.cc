// Seeds of the simulation of the whole system in every test run; `./dev simulate` runs more, or one again.
#include "simulation/system_simulation.h"

#include <gtest/gtest.h>

#include <cstdio>

#include "common/runtime/logging.h"
#include "raft/check.h"

namespace terrane::simulation {
namespace {

#ifdef TERRANE_SANITIZED
constexpr uint64_t kSeedsEach = 10;
#else
constexpr uint64_t kSeedsEach = 250;
#endif

SystemOptions running;

// Four ranges, so that ctest runs them beside other tests.
class SystemSimulation : public ::testing::TestWithParam<int> {};

TEST_P(SystemSimulation, HoldsItsPromisesAndEveryMoveEnds) {
  ASSERT_TRUE(StartLogging(LogLevel::kOff, "").ok());
  raft::SetCheckFailureHook([](const char*) {
    std::fprintf(stderr, "seed %llu; replay: %s\n", static_cast<unsigned long long>(running.seed),
                 ReplayCommand(running).c_str());
  });
  Probes probes;
  for (uint64_t i = 0; i < kSeedsEach; ++i) {
    running.seed = 1 + static_cast<uint64_t>(GetParam()) * kSeedsEach + i;
    const SystemResult result = RunSystemSimulation(running);
    ASSERT_EQ(result.failure, "") << "seed " << running.seed << "; replay: " << ReplayCommand(running);
    probes.Add(result.probes);
  }
  std::printf("%s", probes.ToString(kSeedsEach).c_str());
  // A run that never met a fault has not tested it.
  EXPECT_GT(probes.Count("write acknowledged"), 50 * kSeedsEach);
  EXPECT_GT(probes.Count("writes share an entry"), 0u);
  EXPECT_GT(probes.Count("replica killed"), 2 * kSeedsEach);
  EXPECT_GT(probes.Count("move committed"), kSeedsEach);
  EXPECT_EQ(probes.Count("history checked for snapshot isolation"), kSeedsEach);
  EXPECT_GT(probes.Count("transaction committed"), 5 * kSeedsEach);
  if (kSeedsEach < 100) return;
  // Those that so many seeds meet ten times or more; others are too rare for that, and a longer run lists them.
  for (const char* name :
       {"a fence met a leader change", "end of attempt after K", "K met a leader change",
        "move committed after an ended attempt", "a retry found its record", "checkpoint installed",
        "segment file fetched at apply", "range repaired", "chunk split", "proxy held and released by a commit",
        "proxy held and released by the end of an attempt", "served by proof", "index built at once",
        "index file ingested", "side records folded", "index step came late"}) {
    EXPECT_GT(probes.Count(name), 0u) << name;
  }
  for (const char* name : {"accounts summed in a transaction",
                           "write conflict",
                           "repeated transaction claimed documents",
                           "snapshot unavailable",
                           "commit changed several shards",
                           "prepared part aborted",
                           "a lock met a leader change",
                           "request waited for a lock",
                           "a shard in doubt heard of a commit",
                           "a shard in doubt heard of an abort",
                           "a new owner inherited old versions",
                           "commit changed several chunks",
                           "commit recovered at another proxy",
                           "two commits at once",
                           "commit found without a token",
                           "abort found without a token",
                           "proxy stopped during a commit without a token",
                           "shard stored an abort",
                           "outcome forgotten",
                           "batch committed",
                           "batch acknowledged again",
                           "plain write among transactions",
                           "commit had several pieces"}) {
    EXPECT_GT(probes.Count(name), 0u) << name;
  }
}
INSTANTIATE_TEST_SUITE_P(Range, SystemSimulation, testing::Range(0, 4));

TEST(SystemSimulationTest, KeepsValuesUniqueAcrossShards) {
  ASSERT_TRUE(StartLogging(LogLevel::kOff, "").ok());
  constexpr uint64_t kSeeds = kSeedsEach / 4;
  SystemOptions options{.unique = true};
  Probes probes;
  for (options.seed = 1; options.seed <= kSeeds; ++options.seed) {
    const SystemResult result = RunSystemSimulation(options);
    ASSERT_EQ(result.failure, "") << "replay: " << ReplayCommand(options);
    probes.Add(result.probes);
  }
  EXPECT_EQ(probes.Count("unique values checked at the end"), kSeeds);
  if (kSeedsEach < 100) return;
  EXPECT_GT(probes.Count("write with unique values acknowledged"), 20 * kSeeds);
  for (const char* name : {"duplicate value refused", "values swapped", "collection spread", "entries filled",
                           "entry taken over", "entry swept", "entries moved"}) {
    EXPECT_GT(probes.Count(name), 0u) << name;
  }
}

TEST(SystemSimulationTest, PassesTheRareRunsWithUniqueValues) {
  ASSERT_TRUE(StartLogging(LogLevel::kOff, "").ok());
  const std::pair<uint64_t, const char*> runs[] = {
      {223, "two batches claim the same documents on two shards, in opposite orders"},
      {475,
       "one attempt of a delete goes by the entry, and another one through a proxy that does not use the index yet"},
      {584, "the value changes hands and the index becomes global between two attempts"},
      {1094, "one attempt of an upsert changes the holder, which is deleted before the other attempt looks"}};
  for (const auto& [seed, what] : runs) {
    SystemOptions options{.unique = true};
    options.seed = seed;
    EXPECT_EQ(RunSystemSimulation(options).failure, "") << what;
  }
}

Probes RunRenames(SystemOptions options, uint64_t seeds) {
  Probes probes;
  for (options.seed = 1; options.seed <= seeds && !testing::Test::HasFailure(); ++options.seed) {
    const SystemResult result = RunSystemSimulation(options);
    EXPECT_EQ(result.failure, "") << "replay: " << ReplayCommand(options);
    probes.Add(result.probes);
  }
  EXPECT_EQ(probes.Count("names checked at the end"), seeds);
  return probes;
}

TEST(SystemSimulationTest, NoRequestReachesACollectionByAnOldName) {
  ASSERT_TRUE(StartLogging(LogLevel::kOff, "").ok());
  const SystemOptions options{.names = true};
  const Probes probes = RunRenames(options, kSeedsEach / 4);
  if (kSeedsEach < 100) return;
  EXPECT_EQ(probes.NeverHit(options), std::vector<std::string>());
}

TEST(SystemSimulationTest, RenamesAloneCauseNoErrors) {
  ASSERT_TRUE(StartLogging(LogLevel::kOff, "").ok());
  EXPECT_GT(RunRenames({.moves = false, .names = true, .faults = false}, kSeedsEach / 10).Count("rename done"), 0u);
}

TEST(SystemSimulationTest, EachBatchShowsOneMoment) {
  ASSERT_TRUE(StartLogging(LogLevel::kOff, "").ok());
  constexpr uint64_t kSeeds = kSeedsEach / 2;
  SystemOptions options{.moments = true};
  Probes probes;
  for (options.seed = 1; options.seed <= kSeeds; ++options.seed) {
    const SystemResult result = RunSystemSimulation(options);
    ASSERT_EQ(result.failure, "") << "replay: " << ReplayCommand(options);
    probes.Add(result.probes);
  }
  EXPECT_EQ(probes.Count("moments checked at the end"), kSeeds);
  if (kSeedsEach < 100) return;
  EXPECT_GT(probes.Count("batch shows one moment"), 20 * kSeeds);
  EXPECT_EQ(probes.NeverHit(options), std::vector<std::string>());
}

TEST(SystemSimulationTest, EqualSeedsGiveEqualRuns) {
  ASSERT_TRUE(StartLogging(LogLevel::kOff, "").ok());
  for (uint64_t seed : {3u, 77u, 1234u, 2000u, 2100u, 2200u}) {
    SystemOptions options;
    options.seed = seed;
    options.unique = seed == 2000;
    options.names = seed == 2100;
    options.moments = seed == 2200;
    const SystemResult one = RunSystemSimulation(options);
    const SystemResult other = RunSystemSimulation(options);
    EXPECT_EQ(one.trace_hash, other.trace_hash);
    EXPECT_EQ(one.events, other.events);
    EXPECT_EQ(one.probes.ToString(1), other.probes.ToString(1));
    options.seed = seed + 1;
    EXPECT_NE(RunSystemSimulation(options).trace_hash, one.trace_hash);
  }
}

}  // namespace
}  // namespace terrane::simulation
