// The scan over several views, against a scan of one view, with real stores.
#include "migration/transfer/long_scan.h"

#include <gtest/gtest.h>

#include <random>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "common/base/strings.h"
#include "migration/transfer/export_reader.h"
#include "storage/store.h"
#include "support/temp_directory.h"

namespace terrane::shard {
namespace {

namespace v1 = terrane::v1;

constexpr CopyId kScanned(20);
constexpr CopyId kOther(21);
const std::string kRetrySession(16, 's');

std::string ScanKey(uint64_t n) {
  return StrCat("key ", 1000 + n);
}

class LongScanTest : public ::testing::Test {
 protected:
  LongScanTest() {
    auto store = storage::Store::Open({.directory = directory_ / "data"});
    EXPECT_TRUE(store.ok()) << store.status();
    store_ = *std::move(store);
  }

  // One entry with these changes, as the applier writes it.
  void Write(const std::vector<v1::Change>& changes, CopyId copy = kScanned) {
    auto batch = store_->NewBatch();
    v1::OplogEntry entry;
    entry.set_copy_id(copy.value());
    for (const v1::Change& change : changes) {
      if (change.deleted()) batch->DeleteDocument(copy, change.shard_key(), change.id());
      if (!change.document().empty()) {
        batch->PutDocument(copy, change.shard_key(), change.id(), change.document());
      }
      v1::RetryRecord record;
      if (!change.retry().empty()) {
        ASSERT_TRUE(record.ParseFromString(change.retry()));
        const int64_t statement = record.id().statement();
        if (change.retry_removed()) {
          batch->DeleteRetry(copy, change.shard_key(), change.id(), kRetrySession, statement);
        } else {
          batch->PutRetry(copy, change.shard_key(), change.id(), kRetrySession, statement, change.retry(),
                          /*by_statement=*/true);
        }
      }
      *entry.add_changes() = change;
    }
    const Position position(store_->AppliedPosition().value() + 1);
    batch->PutOplog(position, entry.SerializeAsString());
    ASSERT_TRUE(batch->Commit(position).ok());
  }
  static v1::Change Put(uint64_t n, std::string document) {
    v1::Change change;
    change.set_shard_key(ScanKey(n));
    change.set_id("id");
    change.set_document(std::move(document));
    return change;
  }
  static v1::Change Delete(uint64_t n) {
    v1::Change change = Put(n, "");
    change.set_deleted(true);
    return change;
  }
  static v1::Change Retry(uint64_t n, int64_t statement, bool removed) {
    v1::RetryRecord record;
    record.mutable_id()->set_session(kRetrySession);
    record.mutable_id()->set_statement(statement);
    v1::Change change = Put(n, "");
    change.set_retry(record.SerializeAsString());
    change.set_retry_removed(removed);
    return change;
  }

  LongScan::View View() {
    auto view = store_->View(kScanned);
    EXPECT_TRUE(view.ok()) << view.status();
    return *view;
  }
  absl::Status Continue(LongScan* scan) {
    return scan->Continue(View(), [] { return absl::OkStatus(); });
  }
  // Reads up to `end` from the current view of the scan.
  void Read(LongScan* scan, std::optional<std::string> end) {
    const KeyRange part{scan->rest().min, std::move(end)};
    const auto digest = storage::ScanDigest(*scan->view(), kScanned, part);
    ASSERT_TRUE(digest.ok()) << digest.status();
    scan->Add(part, *digest);
  }
  storage::ChunkDigest Truth(const KeyRange& range) {
    const auto digest = storage::ScanDigest(*View(), kScanned, range);
    EXPECT_TRUE(digest.ok()) << digest.status();
    return *digest;
  }

  TempDirectory directory_{"long-scan"};
  std::unique_ptr<storage::Store> store_;
};

// Documents and retry records change at random, several times and everywhere, between any two views.
TEST_F(LongScanTest, GivesTheDigestThatOneViewWouldGive) {
  constexpr uint64_t kKeys = 60;
  for (const uint64_t seed : {1, 2, 3}) {
    for (const size_t records_at_once : {size_t{3}, LongScan::kRecordsAtOnce}) {
      std::mt19937_64 random(seed);
      const auto change_some = [&] {
        for (int entry = 0; entry < 20; ++entry) {
          std::vector<v1::Change> changes;
          for (int n = 0; n < 3; ++n) {
            const uint64_t key = random() % kKeys;
            const auto statement = static_cast<int64_t>(random() % 4);
            switch (random() % 4) {
              case 0:
                changes.push_back(Delete(key));
                break;
              case 1:
                changes.push_back(Retry(key, statement, /*removed=*/random() % 2 == 0));
                break;
              default:
                changes.push_back(Put(key, StrCat("document ", random() % 5)));
            }
          }
          Write(changes);
          Write({Put(random() % kKeys, "of another copy")}, kOther);
        }
      };
      change_some();
      const KeyRange range{ScanKey(5), ScanKey(kKeys - 5)};
      LongScan scan(kScanned, range, records_at_once);
      for (uint64_t next = 15; !scan.done(); next += 10) {
        ASSERT_TRUE(Continue(&scan).ok());
        Read(&scan, next < kKeys - 5 ? ScanKey(next) : *range.max);
        change_some();
      }
      ASSERT_TRUE(Continue(&scan).ok());
      EXPECT_EQ(scan.total().ToString(), Truth(range).ToString()) << "seed " << seed;
    }
  }
}

TEST_F(LongScanTest, SaysThatChangesAreMissingWhenTheOplogWasTrimmed) {
  Write({Put(1, "a"), Put(2, "b")});
  LongScan scan(kScanned, {});
  ASSERT_TRUE(Continue(&scan).ok());
  Read(&scan, ScanKey(2));
  const storage::ChunkDigest before = scan.total();
  Write({Put(1, "changed")});
  Write({Put(2, "changed")});
  ASSERT_TRUE(store_->TrimOplog(store_->AppliedPosition()).ok());
  EXPECT_TRUE(absl::IsOutOfRange(Continue(&scan)));
  EXPECT_EQ(scan.total(), before);
  EXPECT_FALSE(scan.done());
}

TEST_F(LongScanTest, EndsWhenItIsNoLongerWanted) {
  Write({Put(1, "a")});
  LongScan scan(kScanned, {});
  ASSERT_TRUE(Continue(&scan).ok());
  Read(&scan, ScanKey(2));
  Write({Put(1, "changed")});
  const absl::Status status = scan.Continue(View(), [] { return absl::CancelledError("stopped"); });
  EXPECT_TRUE(absl::IsCancelled(status)) << status;
}

}  // namespace
}  // namespace terrane::shard
