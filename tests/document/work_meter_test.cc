// Which work is refused for lack of memory, and which never is. The tests play the allocator.
#include "document/work_meter.h"

#include <gtest/gtest.h>

#include <thread>

#include "common/base/error_kind.h"
#include "document/filter/filter_node.h"
#include "document/validator.h"
#include "documents.h"

namespace terrane::document::work_meter_test {
namespace {

constexpr int64_t kMiB = 1 << 20;
thread_local uint64_t allocated = 0, freed = 0;

class WorkMeterTest : public testing::Test, public MemoryGauge {
 public:
  WorkMeterTest() { SetWorkLimits({.gauge = this, .bytes_of_one = 100 * kMiB, .bytes_of_all = 120 * kMiB}); }
  ~WorkMeterTest() override { SetWorkLimits({}); }
  Counters OfThisThread() override { return {&allocated, &freed}; }
  bool HasRoomFor(int64_t /*bytes*/) override { return has_room; }

  bool has_room = true;
};

absl::Status Take(int64_t bytes) {
  return Metered([bytes] {
    allocated += bytes;
    WorkMeter::Check();
    return absl::OkStatus();
  });
}

absl::Status TakeOnOtherThread(int64_t bytes) {
  absl::Status status;
  std::thread([&] { status = Take(bytes); }).join();
  return status;
}

TEST_F(WorkMeterTest, CountsOnlyWhatTheWorkStillHolds) {
  int rounds = 0;
  const absl::Status status = Metered([&] {
    for (; rounds < 100; ++rounds, freed += 40 * kMiB) Take(50 * kMiB).IgnoreError();
    return absl::OkStatus();
  });
  EXPECT_TRUE(absl::IsResourceExhausted(status));
  EXPECT_EQ(rounds, 6);
}

TEST_F(WorkMeterTest, TheLargerWorkGivesWay) {
  const absl::Status status = Metered([] {
    TERRANE_RETURN_IF_ERROR(Take(70 * kMiB));
    EXPECT_TRUE(absl::IsResourceExhausted(TakeOnOtherThread(80 * kMiB)));
    return TakeOnOtherThread(60 * kMiB);
  });
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_TRUE(Take(80 * kMiB).ok());
}

TEST_F(WorkMeterTest, AFullProcessDoesSmallAndStoredWork) {
  has_room = false;
  EXPECT_TRUE(absl::IsResourceExhausted(Take(kMiB)));
  EXPECT_TRUE(Take(kMiB / 4).ok());
  const WorkScope stored(WorkKind::kStored);
  EXPECT_TRUE(Take(1000 * kMiB).ok());
}

TEST_F(WorkMeterTest, LongWorkLeavesALoop) {
  const WorkScope on_loop(WorkKind::kOnLoop);
  EXPECT_TRUE(Take(kMiB).ok());
  EXPECT_EQ(ErrorKindOf(Take(20 * kMiB)), ErrorKind::kNeedsWorker);
}

TEST_F(WorkMeterTest, AnExpressionWithoutMemoryHasNoAnswer) {
  const Filter filter = *Filter::Parse(Doc(R"({"$jsonSchema": {}, "$expr": "$a"})"));
  filter.root().children[0]->test = [](ValueView) {
    allocated += 200 * kMiB;
    return true;
  };
  for (const bool failure_matches : {false, true})
    EXPECT_TRUE(absl::IsResourceExhausted(filter.Selects(Doc(R"({"a": 1})"), failure_matches).status()));
}

TEST_F(WorkMeterTest, AStoredValidatorMayHaveALongerPatternThanARequest) {
  const std::string rule = Doc(StrCat(R"({"a": {"$regex": "b(?#)", std::string(300'000, 'c'), ")\"}}"));
  EXPECT_FALSE(Filter::Parse(rule).ok());
  EXPECT_TRUE(Validator::Parse(rule, {}).ok());
}

}  // namespace
}  // namespace terrane::document::work_meter_test
