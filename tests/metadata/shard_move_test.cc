// The move of a shard on the pure state. The test plays the coordinator.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/random.h"
#include "metadata/jobs/shard_move_plan.h"
#include "metadata/jobs/shard_move_steps.h"
#include "metadata/state/jobs.h"
#include "state_fixture.h"

namespace terrane::metadata {
namespace {

class ShardMoveTest : public StateFixture {
 protected:
  void SetUp() override {
    state_ = State();
    v1::MetadataCommand raise;
    raise.mutable_raise_level()->set_level(kVersion03Level);
    Do(raise);
    for (const char* shard : {"s1", "s2", "s3"}) AddShard(shard);
    collection_ = Do(CreateCommand("a.b", {"c", "f", "i", "l", "o"}, {"s1"})).result.collection().id();
    Do(Ready(collection_));
  }
  void Begin(const std::vector<std::string>& targets) {
    v1::MetadataCommand command;
    v1::Job& job = *command.mutable_change_job()->mutable_start();
    job.set_source("s1");
    job.mutable_targets()->Assign(targets.begin(), targets.end());
    job.set_reversible_ms(3'600'000);
    ASSERT_TRUE(PlanShardMove(
                    state_, [](const v1::Chunk&) { return 100; }, &job)
                    .ok());
    id_ = Do(command).result.job();
  }
  absl::StatusCode Steer(v1::JobWish wish) {
    v1::MetadataCommand command;
    command.mutable_change_job()->mutable_steer()->set_id(id_);
    command.mutable_change_job()->mutable_steer()->set_wish(wish);
    return Code(command);
  }
  const v1::Job& TheJob() const { return state_.jobs().at(id_); }
  std::vector<v1::MetadataCommand> Commands() const { return NextSteps(state_, TheJob(), WallTime(now_ms_)).commands; }
  void DoCommands() {
    for (const v1::MetadataCommand& command : Commands()) Do(command);
  }

  // Takes one step of a move, if it has one.
  void Coordinate(uint64_t id) {
    const v1::Migration move = Record(id);
    const Stage stage = migration::StageOf(move);
    const bool waits = stage == Stage::kVerifying && migration::WaitsForWish(move);
    if (migration::IsEnded(stage) || move.paused() || stage == Stage::kRollingBack) return;
    if (migration::WaitsForWish(move) && now_ms_ >= move.reversible_until_ms()) {
      Do(EndCommand(id, move.attempt(), /*abort=*/true));
    } else if (stage == Stage::kFencing) {
      Do(CommitCommand(id, move.attempt()));
    } else if (!waits && (stage != Stage::kReversible || move.way_back() == 0)) {
      Advance(id, static_cast<Stage>(move.stage() + 1));
    }
  }
  // Commands arrive late and twice, windows close early, and a new leader begins with a snapshot.
  void Step(Random& random, std::vector<v1::MetadataCommand>* on_their_way) {
    now_ms_ += 100;
    if (random.Next() % 4 == 0) on_their_way->append_range(Commands());
    for (int i = 0; i < 3 && !on_their_way->empty(); ++i) {
      const auto one = on_their_way->begin() + static_cast<ptrdiff_t>(random.Next() % on_their_way->size());
      Do(*one);
      if (random.Next() % 8 != 0) on_their_way->erase(one);
    }
    if (random.Next() % 50 == 0) state_ = State::FromProto(state_.ToProto()).value();
    std::vector<uint64_t> open;
    for (const auto& [id, move] : state_.migrations()) {
      if (!migration::IsEnded(migration::StageOf(move))) open.push_back(id);
    }
    if (open.empty()) return;
    const uint64_t id = open[random.Next() % open.size()];
    random.Next() % 60 == 0 ? void(Do(EndCommand(id, Record(id).attempt(), /*abort=*/true))) : Coordinate(id);
  }
  void RunUntil(v1::Job::Stage stage, Random& random) {
    std::vector<v1::MetadataCommand> on_their_way;
    for (int step = 0; TheJob().stage() != stage; ++step) {
      ASSERT_LT(step, 5000) << TheJob().DebugString();
      Step(random, &on_their_way);
    }
    for (const v1::MetadataCommand& late : on_their_way) Do(late);
  }

  using Counts = std::map<std::string, int64_t>;
  uint32_t collection_ = 0;
  uint64_t id_ = 0;
};

TEST_F(ShardMoveTest, EmptiesItsSourceAndLeavesItDrained) {
  Random random(1);
  Begin({"s2", "s3"});
  EXPECT_EQ(Steer(v1::FINISH_JOB), absl::StatusCode::kFailedPrecondition);
  Do(SplitCommand(collection_, "d"));
  RunUntil(v1::Job::REVERSIBLE, random);
  EXPECT_EQ(state_.ChunksOfShards(), (Counts{{"s2", 3}, {"s3", 4}}));
  EXPECT_EQ(Steer(v1::FINISH_JOB), absl::StatusCode::kOk);
  RunUntil(v1::Job::DONE, random);
  EXPECT_TRUE(state_.FindShard("s1")->has_drain());
  EXPECT_EQ(state_.FindShard("s1")->drain().job(), 0U);
  EXPECT_EQ(Steer(v1::ROLL_BACK_JOB), absl::StatusCode::kFailedPrecondition);
}

TEST_F(ShardMoveTest, ARollbackAtAnyMomentBringsAllChunksBack) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    SetUp();
    Random random(seed);
    Begin({seed % 2 == 0 ? "s1" : "s2", "s3"});
    std::vector<v1::MetadataCommand> late;
    for (uint64_t step = 0; step < 15 * seed; ++step) Step(random, &late);
    ASSERT_EQ(Steer(v1::ROLL_BACK_JOB), absl::StatusCode::kOk);
    for (const v1::MetadataCommand& command : late) Do(command);
    RunUntil(v1::Job::ROLLED_BACK, random);
    EXPECT_EQ(state_.ChunksOfShards(), (Counts{{"s1", 6}})) << "seed " << seed;
    EXPECT_FALSE(state_.FindShard("s1")->has_drain());
    for (const auto& [id, move] : state_.migrations())
      EXPECT_TRUE(migration::IsEnded(migration::StageOf(move))) << "seed " << seed;
  }
}

TEST_F(ShardMoveTest, PausesItselfWhenAProofFails) {
  Begin({"s2"});
  DoCommands();
  v1::MetadataCommand fails = EndCommand(id_ + 1, 1, /*abort=*/true);
  fails.mutable_end_attempt()->set_why(std::string(migration::kCopiesDiffer));
  Do(fails);
  DoCommands();
  EXPECT_THAT(TheJob().reason(), ::testing::HasSubstr("has failed its proof"));
  EXPECT_TRUE(IsPaused(TheJob()) && Record(id_ + 2).paused() && Commands().empty());
  Steer(v1::RESUME_JOB);
  Random random(1);
  RunUntil(v1::Job::REVERSIBLE, random);
}

TEST_F(ShardMoveTest, TakesAnotherTargetWhenOneDrains) {
  Begin({"s2", "s3"});
  DoCommands();
  v1::MetadataCommand drain;
  drain.mutable_drain_shards()->add_names("s1");
  drain.mutable_drain_shards()->set_cancel(true);
  EXPECT_EQ(Code(drain), absl::StatusCode::kFailedPrecondition) << "the job owns that drain";
  drain.mutable_drain_shards()->set_names(0, "s2");
  drain.mutable_drain_shards()->set_cancel(false);
  Do(drain);
  Random random(1);
  RunUntil(v1::Job::REVERSIBLE, random);
  EXPECT_EQ(state_.ChunksOfShards(), (Counts{{"s3", 6}}));
}

}  // namespace
}  // namespace terrane::metadata
