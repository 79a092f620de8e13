// Keeps the table files of a database from filling the disk, because RocksDB cannot go on after a failed flush. Before each
// write to such a file, it looks at the free space (DiskFloors):
//   a flush or an ingest   waits until there is room. The data stays in memory and in the replicated log meanwhile
//   a compaction           is given up, which frees its files. RocksDB tries it again later
//   a checkpoint           fails. It writes table files only on a volume without hard links
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>

#include "storage/store.h"

namespace terrane::storage {

// Thread-safe. It must be among the listeners of the database.
class FileRoom : public rocksdb::EventListener {
 public:
  FileRoom(const StoreOptions& options, std::filesystem::path database);

  // `target`, whose table files ask `room`. Each refused link counts as not supported, so that RocksDB copies the file.
  static std::shared_ptr<rocksdb::FileSystem> Guard(const std::shared_ptr<rocksdb::FileSystem>& target,
                                                    std::shared_ptr<FileRoom> room);
  // Whether this class has refused the write, and not the disk.
  static bool HasRefused(const rocksdb::Status& status);

  // Call it when the database is open and has nothing in memory, and with null before it is closed.
  void Watch(rocksdb::DB* db);
  // At least what the next flushes will write.
  uint64_t UnflushedBytes() const;
  // From now on, a write without room fails instead of waiting.
  void StopWaiting() { stops_ = true; }

  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& info) override;

 private:
  class Files;
  class Writer;

  // `file_bytes`: the size of the file after this write.
  rocksdb::IOStatus AwaitRoom(const std::string& path, uint64_t bytes, uint64_t file_bytes) const;
  rocksdb::IOStatus CheckRoom(const std::string& path, uint64_t bytes) const;

  const StoreOptions disk_;
  const std::filesystem::path database_;
  std::atomic<rocksdb::DB*> db_{nullptr};
  std::atomic<uint64_t> empty_bytes_{0};  // of memtables without data
  std::atomic<bool> stops_{false};
};

}  // namespace terrane::storage
