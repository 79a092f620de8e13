#include "migration/receipt.h"

#include <gmock/gmock.h>

#include <fstream>
#include <set>

#include "common/base/strings.h"

namespace terrane::migration {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Spin has written that list, and the test model.RecordTakesTheListedSteps keeps it up to date.
TEST(ReceiptTest, AllowsExactlyTheStepsOfTheModel) {
  std::set<std::string> listed;
  std::ifstream file(TERRANE_SOURCE_DIR "/tests/model/steps.txt");
  for (std::string line; std::getline(file, line);) listed.insert(line);
  std::set<std::string> allowed;
  for (const Stage from : kAllStages) {
    for (const Stage to : kAllStages) {
      for (int growth = 0; growth < 9; ++growth) {
        if (!ModelAllows(ModelStageOf(from), ModelStageOf(to), growth / 3, growth % 3)) continue;
        allowed.insert(
            StrCat("step ", ModelStageOf(from), " ", ModelStageOf(to), " attempt+", growth / 3, " token+", growth % 3));
      }
    }
  }
  EXPECT_EQ(allowed, listed);
  EXPECT_FALSE(listed.empty());
}

v1::Migration RecordThrough(std::initializer_list<Stage> stages) {
  v1::Migration record;
  record.set_fence(10);
  record.set_read_fence(11);
  record.set_complete(5);
  for (const Stage stage : stages) {
    record.set_stage(ToProto(stage));
    NoteEvent(&record, 0);
  }
  return record;
}

TEST(ReceiptTest, NamesEachBrokenRule) {
  using enum Stage;
  const v1::Migration sound =
      RecordThrough({kPlanned, kPreparing, kCopying, kCatchingUp, kVerifying, kFencing, kCommitted});
  EXPECT_THAT(BrokenRules(sound), ElementsAre());
  EXPECT_THAT(BrokenRules(RecordThrough({kPlanned, kPreparing, kCopying, kCatchingUp, kFencing})),
              ElementsAre(HasSubstr("no step from catching_up")));
  EXPECT_THAT(
      BrokenRules(RecordThrough({kPlanned, kPreparing, kCopying, kCatchingUp, kVerifying, kFencing, kAborting})),
      ElementsAre(HasSubstr("no step from fencing")))
      << "the token has not grown";
  v1::Migration changed = sound;
  changed.mutable_figures()->mutable_target_digest()->mutable_retries()->set_low(1);
  EXPECT_THAT(BrokenRules(changed), ElementsAre(HasSubstr("digests")));
  changed = sound;
  changed.set_read_fence(9);
  EXPECT_THAT(BrokenRules(changed), ElementsAre(HasSubstr("read fence")));
}

}  // namespace
}  // namespace terrane::migration
