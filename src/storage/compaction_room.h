// Keeps compactions from filling the disk. RocksDB puts off one that has no room.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <cstdint>

#include "absl/status/statusor.h"
#include "storage/store.h"

namespace terrane::storage {

// Thread-safe.
class CompactionRoom : public rocksdb::EventListener {
 public:
  explicit CompactionRoom(const StoreOptions& options)
      : disk_{.directory = options.directory, .disk_reserve_bytes = options.disk_reserve_bytes} {}

  // Returns how many bytes all compactions may write now, and tells RocksDB.
  absl::StatusOr<uint64_t> Measure(rocksdb::DB* db) const;
  // RocksDB expects a compaction to write all that it reads. The next manual one will drop so many bytes.
  void ExpectGarbage(uint64_t bytes) { garbage_ = bytes; }

  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override { Measure(db).IgnoreError(); }
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo&) override {
    garbage_ = 0;
    Measure(db).IgnoreError();
  }

 private:
  const StoreOptions disk_;
  std::atomic<uint64_t> garbage_{0};
};

}  // namespace terrane::storage
