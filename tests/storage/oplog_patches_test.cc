// Entries that are stored as patches come back whole, as long as they are kept.
#include <map>

#include "common/base/random.h"
#include "support.h"

namespace terrane::storage {
namespace {

class OplogPatchesTest : public StoreTest {
 protected:
  // A small change of that subject's last entry.
  void Change(uint64_t subject, bool commits = true) {
    std::string& entry = latest_[subject];
    while (entry.size() < kEntryBytes) entry.push_back(static_cast<char>(random_.Between(1, 255)));
    entry.replace(random_.Below(kEntryBytes - 7), 7, StrCat(1'000'000 + random_.Below(1'000'000)));
    const Position position = Next();
    const auto batch = store_->NewBatch();
    batch->PutOplog(position, entry, subject);
    if (!commits) return;
    ASSERT_OK(batch->Commit(position));
    written_[position.value()] = entry;
  }
  void Trim(uint64_t position) {
    // Files are deleted by the call after a flush.
    ASSERT_OK(store_->TrimOplog(Position(position)));
    ASSERT_OK(store_->MakeDurable());
    ASSERT_OK(store_->TrimOplog(Position(position)));
    ASSERT_OK(store_->Compact({}));
    written_.erase(written_.begin(), written_.lower_bound(position));
  }
  void ExpectAllKept() {
    const auto view = store_->View();
    const auto cursor = view->Oplog(view->FirstOplogPosition()).value();
    for (const auto& [position, entry] : written_) {
      ASSERT_TRUE(cursor->Valid()) << position << ": " << cursor->status();
      ASSERT_EQ(cursor->position(), Position(position));
      ASSERT_TRUE(cursor->entry() == entry) << position;
      ASSERT_TRUE(view->GetOplog(Position(position)).value() == entry) << position;
      cursor->Next();
    }
    EXPECT_FALSE(cursor->Valid());
    ASSERT_OK(cursor->status());
  }

  static constexpr size_t kEntryBytes = 50'000;
  Random random_{1};
  std::map<uint64_t, std::string> latest_;   // by subject
  std::map<uint64_t, std::string> written_;  // by position
};

TEST_F(OplogPatchesTest, SmallChangesTakeLittleSpaceAndFreeItWhenTrimmed) {
  ASSERT_NO_FATAL_FAILURE(Open());
  for (int i = 0; i < 200; ++i) Change(1);
  ASSERT_OK(store_->MakeDurable());
  EXPECT_LT(store_->Statistics().bytes_on_disk, 20 * kEntryBytes);
  ASSERT_NO_FATAL_FAILURE(ExpectAllKept());
  ASSERT_NO_FATAL_FAILURE(Trim(Next().value()));
  EXPECT_LT(store_->Statistics().bytes_on_disk, kEntryBytes);
}

TEST_F(OplogPatchesTest, OutlastTheTrimmingOfTheirBasesAndRestarts) {
  ASSERT_NO_FATAL_FAILURE(Open());
  for (int round = 0; round < 20; ++round) {
    for (int i = 0; i < 15; ++i) Change(random_.Below(4));
    ASSERT_NO_FATAL_FAILURE(Trim(Next().value() - random_.Below(12)));
    if (random_.OneIn(3)) {
      ASSERT_NO_FATAL_FAILURE(Open());
    }
    ASSERT_NO_FATAL_FAILURE(ExpectAllKept());
    const Position trimmed(store_->FirstOplogPosition().value() - 1);
    EXPECT_EQ(store_->View()->GetOplog(trimmed).status().code(), absl::StatusCode::kOutOfRange);
  }
}

TEST_F(OplogPatchesTest, AnEntryThatWasNotCommittedIsNoBase) {
  ASSERT_NO_FATAL_FAILURE(Open());
  Change(1, /*commits=*/false);
  Change(2);
  Change(1);
  ExpectAllKept();
}

}  // namespace
}  // namespace terrane::storage
