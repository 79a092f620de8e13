#include "storage/scratch_database.h"

#include <rocksdb/compaction_filter.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/table.h>
#include <rocksdb/threadpool.h>

#include <array>
#include <atomic>
#include <cstring>
#include <utility>

#include "common/base/status.h"
#include "storage/database.h"
#include "storage/disk_env.h"

namespace terrane::storage {
namespace {

// A stored value begins with the stamp.
constexpr size_t kStampBytes = sizeof(uint64_t);
constexpr size_t kScratchBufferBytes = size_t{16} << 20;
constexpr size_t kLeastBytesKeptApart = 1024;
constexpr uint64_t kSecondsBetweenCleanings = 900;

class OldStamps final : public rocksdb::CompactionFilter {
 public:
  bool Filter(int /*level*/, const rocksdb::Slice& /*key*/, const rocksdb::Slice& value, std::string* /*changed*/,
              bool* /*is_changed*/) const override {
    uint64_t stamp = 0;
    std::memcpy(&stamp, value.data(), kStampBytes);
    return stamp < first_kept.load();
  }
  const char* Name() const override { return "terrane.OldStamps"; }

  std::atomic<uint64_t> first_kept{0};
};

// A flush of the store may wait for one of a scratch table (Store::BeforeDurable). So they must not share their threads.
class OwnFlushThread final : public rocksdb::EnvWrapper {
 public:
  OwnFlushThread() : EnvWrapper(rocksdb::Env::Default()) {}
  OwnFlushThread(const OwnFlushThread&) = delete;
  ~OwnFlushThread() override { thread_->WaitForJobsAndJoinAllThreads(); }

  void Schedule(void (*run)(void*), void* work, Priority priority, void* tag, void (*cancel)(void*)) override {
    if (priority != Priority::HIGH) return EnvWrapper::Schedule(run, work, priority, tag, cancel);
    thread_->SubmitJob([run, work] { run(work); });
  }
  const char* Name() const override { return "terrane.OwnFlushThread"; }

 private:
  const std::unique_ptr<rocksdb::ThreadPool> thread_{rocksdb::NewThreadPool(1)};
};

class ScratchIterator final : public ScratchCursor {
 public:
  explicit ScratchIterator(rocksdb::DB* database) : records_(database->NewIterator({})) {}

  void Seek(std::string_view key) override { records_->Seek(ToSlice(key)); }
  void SeekBefore(std::string_view key) override {
    const std::string bound(key);  // it may be the cursor's own key
    records_->SeekForPrev(bound);
    if (Valid() && this->key() == bound) records_->Prev();
  }
  void Next() override { records_->Next(); }
  bool Valid() const override { return records_->Valid(); }
  absl::Status status() const override {
    // Not kDataLoss, after which a replica would replace its store.
    return records_->status().ok() ? absl::OkStatus() : Internal("scratch table: ", records_->status().ToString());
  }
  std::string_view key() const override { return records_->key().ToStringView(); }
  std::string_view value() const override { return records_->value().ToStringView().substr(kStampBytes); }

 private:
  const std::unique_ptr<rocksdb::Iterator> records_;
};

class ScratchDatabase final : public Scratch {
 public:
  explicit ScratchDatabase(std::filesystem::path directory) : directory_(std::move(directory)) {}
  ScratchDatabase(const ScratchDatabase&) = delete;
  ~ScratchDatabase() override {
    database_.reset();
    std::error_code ignored;
    if (!is_kept_) std::filesystem::remove_all(directory_, ignored);
  }

  absl::Status Open(const std::shared_ptr<rocksdb::Cache>& cache) {
    rocksdb::BlockBasedTableOptions tables;
    tables.block_cache = cache;
    tables.cache_index_and_filter_blocks = true;
    rocksdb::Options options;
    std::error_code ignored;
    const bool was_kept = std::filesystem::exists(mark_, ignored);
    options.env = &environment_;
    options.create_if_missing = options.error_if_exists = !was_kept;
    options.keep_log_file_num = 1;
    options.avoid_flush_during_shutdown = true;
    options.info_log_level = rocksdb::InfoLogLevel::HEADER_LEVEL;
    options.stats_dump_period_sec = options.stats_persist_period_sec = 0;
    options.max_file_opening_threads = 1;
    options.write_buffer_size = kScratchBufferBytes;
    options.compression = rocksdb::kLZ4Compression;
    // Records live for minutes, so it matters most that they are seldom rewritten.
    options.compaction_style = rocksdb::kCompactionStyleUniversal;
    options.level0_file_num_compaction_trigger = 8;
    options.periodic_compaction_seconds = kSecondsBetweenCleanings;
    // A seek reads a block of each file. With large values apart from their keys, it reads only the value that it finds.
    options.enable_blob_files = true;
    options.min_blob_size = kLeastBytesKeptApart;
    options.blob_compression_type = rocksdb::kLZ4Compression;
    options.compaction_filter = &old_stamps_;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
    rocksdb::DB* opened = nullptr;
    const rocksdb::Status status = rocksdb::DB::Open(options, directory_.string(), &opened);
    database_.reset(opened);
    is_kept_ = was_kept && status.ok();
    return FromRocks(status, directory_.string());
  }

  absl::Status Put(std::span<const ScratchRecord> records) override {
    rocksdb::WriteBatch batch;
    for (const ScratchRecord& record : records) {
      const rocksdb::Slice key(record.key);
      const std::array<rocksdb::Slice, 2> value = {
          rocksdb::Slice(reinterpret_cast<const char*>(&record.stamp), kStampBytes), record.value};
      batch.Put({&key, 1}, {value.data(), value.size()}).PermitUncheckedError();
    }
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    return FromRocks(database_->Write(options, &batch), directory_.string());
  }

  std::unique_ptr<ScratchCursor> NewCursor() const override {
    return std::make_unique<ScratchIterator>(database_.get());
  }

  void ForgetBefore(uint64_t stamp) override { old_stamps_.first_kept = stamp; }

  absl::Status Keep() override {
    rocksdb::FlushOptions options;
    options.allow_write_stall = true;  // otherwise it can wait for compactions
    TERRANE_RETURN_IF_ERROR(FromRocks(database_->Flush(options), directory_.string()));
    if (is_kept_) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(FromRocks(
        rocksdb::WriteStringToFile(&environment_, "", mark_.string(), /*should_sync=*/true), directory_.string()));
    is_kept_ = true;
    TERRANE_RETURN_IF_ERROR(SyncDirectory(nullptr, directory_));
    return SyncDirectory(nullptr, directory_.parent_path());
  }

  void Release() override {
    if (!is_kept_.exchange(false)) return;
    std::error_code ignored;
    std::filesystem::remove(mark_, ignored);
    SyncDirectory(nullptr, directory_).IgnoreError();
  }

 private:
  const std::filesystem::path directory_;
  const std::filesystem::path mark_ = directory_ / kMarkOfKeptScratch;
  std::atomic<bool> is_kept_{false};
  OwnFlushThread environment_;
  OldStamps old_stamps_;
  std::unique_ptr<rocksdb::DB> database_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Scratch>> OpenScratch(std::filesystem::path directory,
                                                     const std::shared_ptr<rocksdb::Cache>& cache) {
  auto scratch = std::make_unique<ScratchDatabase>(std::move(directory));
  TERRANE_RETURN_IF_ERROR(scratch->Open(cache));
  return scratch;
}

}  // namespace terrane::storage
