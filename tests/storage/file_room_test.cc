// A store whose disk has no room for its table files.
#include <atomic>
#include <random>

#include "common/runtime/disk_faults.h"
#include "storage/store_disk.h"
#include "storage/support.h"
#include "support/await.h"

namespace terrane::storage {
namespace {

// This machine's disk. From its `full_at`-th question on, the store hears that it is full.
class FillingDisk : public StoreDisk {
 public:
  rocksdb::Env* env() override { return real_->env(); }
  std::optional<uint64_t> Room() override { return ++questions >= full_at ? std::optional<uint64_t>(0) : std::nullopt; }

  std::atomic<int> questions{0};
  std::atomic<int> full_at{INT32_MAX};

 private:
  const std::shared_ptr<StoreDisk> real_ = MakeDiskFaultStoreDisk(*DiskFaults::Create({}, ""));
};

class FileRoomTest : public StoreTest {
 protected:
  void SetUp() override {
    options_.faults = filling_;
    options_.write_buffer_bytes = 16 << 20;
    Open();
  }
  void PutNoise() {
    std::string noise(20'000, '\0');
    for (char& byte : noise) byte = static_cast<char>(random_());
    Put(kCopy, 0, 200, noise);
  }

  const std::shared_ptr<FillingDisk> filling_ = std::make_shared<FillingDisk>();
  std::mt19937 random_;
};

TEST_F(FileRoomTest, WhatIsInMemoryIsNotFree) {
  options_.disk_usage = [] { return DiskUsage{.total_bytes = 1 << 30, .free_bytes = 258 << 20}; };
  ASSERT_NO_FATAL_FAILURE(Open());
  PutNoise();
  EXPECT_EQ(store_->CheckSpace(1).code(), absl::StatusCode::kResourceExhausted);
  ASSERT_OK(store_->MakeDurable());
  EXPECT_GT(store_->Disk()->free_bytes, 257 << 20);
}

TEST_F(FileRoomTest, AFlushWaitsForRoom) {
  PutNoise();
  filling_->questions = filling_->full_at = 0;
  auto flushed = std::async(std::launch::async, [this] { return store_->MakeDurable(); });
  EXPECT_TRUE(terrane::testing::Await([this] { return filling_->questions > 5; }));
  EXPECT_EQ(flushed.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
  EXPECT_EQ(Count(kCopy), 200);
  filling_->full_at = INT32_MAX;
  ASSERT_OK(flushed.get());
  ASSERT_OK(fatal_);
}

TEST_F(FileRoomTest, AStoreThatWaitsForRoomCanBeClosed) {
  PutNoise();
  filling_->full_at = 0;
  ASSERT_OK(store_->MakeDurableSoon());
  store_.reset();
  ASSERT_OK(fatal_);
}

TEST_F(FileRoomTest, ACompactionThatLosesItsRoomIsGivenUp) {
  for (int file = 0; file < 2; ++file) {
    PutNoise();
    ASSERT_OK(store_->MakeDurable());
  }
  // The first question precedes the compaction, and the second one its first write.
  filling_->full_at = filling_->questions + 3;
  EXPECT_EQ(store_->Compact({}).status().code(), absl::StatusCode::kResourceExhausted);
  filling_->full_at = INT32_MAX;
  PutNoise();
  ASSERT_OK(store_->Compact({}));
  EXPECT_LT(store_->Statistics().bytes_on_disk, 5'000'000);
  ASSERT_OK(fatal_);
}

}  // namespace
}  // namespace terrane::storage
