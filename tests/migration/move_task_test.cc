#include "migration/move_task.h"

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

}  // namespace
}  // namespace terrane::migration
