#include "migration/move_task.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace terrane::migration {
namespace {

using std::chrono::seconds;

class LastProgressTest : public ::testing::Test {
 protected:
  LastProgressTest() { Enter(v1::Migration::VERIFYING); }
  void Enter(v1::Migration::Stage stage) {
    v1::Migration record;
    record.set_stage(stage);
    task_.Update(record, task_.generation + 1, {});
  }
  void Hashed(seconds now, int64_t bytes) {
    v1::VerifyStatus status;
    status.set_bytes(bytes);
    task_.Answered(StepKind::kVerify, now, now, StepAnswer(status));
  }
  void Indexed(seconds now, int64_t added, int64_t documents) {
    v1::IndexesStatus status;
    status.set_documents_added(added);
    status.set_documents(documents);
    task_.Answered(StepKind::kSetIndexes, now, now, StepAnswer(status));
  }

  MoveTask task_;
};

TEST_F(LastProgressTest, IsWhenMoreBytesWereHashed) {
  Hashed(seconds(1), 0);
  EXPECT_FALSE(task_.last_progress);
  Hashed(seconds(2), 500);
  Hashed(seconds(3), 500);
  EXPECT_EQ(task_.last_progress, seconds(2));
  Enter(v1::Migration::FENCING);
  EXPECT_FALSE(task_.last_progress);
}

TEST_F(LastProgressTest, IsWhenTheIndexesGotFurtherAndNotWhenApplicationsWrote) {
  Indexed(seconds(1), 0, 1000);
  Indexed(seconds(2), 500, 1000);
  Indexed(seconds(3), 550, 1100);
  Indexed(seconds(4), 450, 900);
  EXPECT_EQ(task_.last_progress, seconds(2));
}

TEST(MoveProgressTest, HasNoRateAndNoTimeLeftWhileTheCopyStandsStill) {
  v1::Migration record;
  record.set_stage(v1::Migration::COPYING);
  record.set_target("s2");
  MoveTask task;
  task.Update(record, 1, {});
  const auto progress_after = [&task](absl::StatusOr<StepAnswer> answer) {
    task.Answered(StepKind::kImport, {}, {}, std::move(answer));
    task.Sent(StepKind::kImport, {});
    task.waiting = NextStep(task.record, task.seen).waiting;
    return task.Progress();
  };
  v1::ImportStatus runs;
  runs.set_bytes_total(8'000'000);
  runs.set_recent_mb_per_s(4);
  runs.set_pace("at its limit");
  v1::ImportStatus lacks_source = runs;
  lacks_source.set_error("s1 is silent");
  const std::pair<absl::StatusOr<StepAnswer>, const char*> troubles[] = {
      {absl::UnavailableError("it is silent"), "on s2 failed"}, {StepAnswer(lacks_source), "s1 is silent"}};
  for (const auto& [answer, cause] : troubles) {
    const v1::MigrationProgress running = progress_after(StepAnswer(runs));
    EXPECT_EQ(running.mb_per_s(), 4);
    EXPECT_EQ(running.seconds_left(), 3);
    EXPECT_EQ(running.pace(), "at its limit");
    const v1::MigrationProgress still = progress_after(answer);
    EXPECT_EQ(still.mb_per_s(), 0);
    EXPECT_EQ(still.seconds_left(), 0);
    EXPECT_THAT(still.pace(), ::testing::HasSubstr(cause));
  }
}

}  // namespace
}  // namespace terrane::migration
