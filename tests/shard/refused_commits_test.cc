#include "shard/state/refused_commits.h"

#include <gtest/gtest.h>

#include "common/base/hybrid_clock.h"
#include "support/memory_store.h"

namespace terrane::shard {
namespace {

class RefusedCommitsTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kSlots = 3;
  static constexpr uint64_t kLife = HybridSpan(RefusedCommits::kLifetime);

  static v1::RetryId Id(int64_t number) {
    v1::RetryId id;
    id.set_session(std::string(16, 's'));
    id.set_statement(number);
    return id;
  }
  absl::Status Add(int64_t number, uint64_t time) {
    const auto batch = store_.NewBatch();
    absl::Status added = refused_.Add(Id(number), time, batch.get());
    EXPECT_EQ(batch->Commit(Position(++position_)), absl::OkStatus());
    return added;
  }
  // The numbers that are refused. A replica that has just started must agree.
  std::string Refused() {
    RefusedCommits loaded(kSlots);
    EXPECT_EQ(loaded.Load(*static_cast<storage::Store&>(store_).View()), absl::OkStatus());
    std::string numbers;
    for (int number = 0; number < 10; ++number) {
      EXPECT_EQ(loaded.Has(Id(number)), refused_.Has(Id(number))) << number;
      if (refused_.Has(Id(number))) numbers += std::to_string(number);
    }
    return numbers;
  }

  storage::MemoryStore store_{{}};
  RefusedCommits refused_{kSlots};
  uint64_t position_ = 0;
};

TEST_F(RefusedCommitsTest, GivesASlotToAnotherTransactionOnlyWhenTheRefusalHasEnded) {
  EXPECT_EQ(Refused(), "");
  for (const int64_t number : {1, 2, 2, 3}) EXPECT_EQ(Add(number, 10 * number), absl::OkStatus());
  EXPECT_TRUE(absl::IsResourceExhausted(Add(4, kLife + 10)));
  EXPECT_EQ(Refused(), "123");
  EXPECT_EQ(Add(5, kLife + 21), absl::OkStatus());
  EXPECT_EQ(Refused(), "35");
  EXPECT_EQ(Add(6, kLife + 22), absl::OkStatus());
  EXPECT_EQ(Refused(), "356");
  EXPECT_EQ(Add(1, 3 * kLife), absl::OkStatus());
  EXPECT_EQ(Refused(), "1");
}

}  // namespace
}  // namespace terrane::shard
