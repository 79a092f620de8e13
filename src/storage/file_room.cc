#include "storage/file_room.h"

#include <algorithm>
#include <string_view>
#include <thread>
#include <utility>

#include "common/base/disk.h"
#include "common/base/units.h"
#include "common/runtime/logging.h"
#include "storage/inspect.h"

namespace terrane::storage {
namespace {

constexpr char kLeavesNoRoom[] = "the file would leave too little room on its disk";

// RocksDB announces a table file on the thread that then creates it.
thread_local bool creates_for_compaction = false;

uint64_t MemtableBytes(rocksdb::DB* db) {
  uint64_t bytes = 0;
  db->GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &bytes);
  return bytes;
}

}  // namespace

class FileRoom::Writer : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  Writer(std::unique_ptr<rocksdb::FSWritableFile> target, const FileRoom* room, std::string path, bool waits)
      : FSWritableFileOwnerWrapper(std::move(target)), room_(*room), path_(std::move(path)), waits_(waits) {}

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    const rocksdb::IOStatus room = Admit(data.size());
    return room.ok() ? FSWritableFileOwnerWrapper::Append(data, options, debug) : room;
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& info, rocksdb::IODebugContext* debug) override {
    const rocksdb::IOStatus room = Admit(data.size());
    return room.ok() ? FSWritableFileOwnerWrapper::Append(data, options, info, debug) : room;
  }

 private:
  rocksdb::IOStatus Admit(uint64_t bytes) {
    bytes_ += bytes;
    return waits_ ? room_.AwaitRoom(path_, bytes, bytes_) : room_.CheckRoom(path_, bytes);
  }

  const FileRoom& room_;
  const std::string path_;
  const bool waits_;
  uint64_t bytes_ = 0;
};

class FileRoom::Files : public rocksdb::FileSystemWrapper {
 public:
  Files(const std::shared_ptr<rocksdb::FileSystem>& target, std::shared_ptr<FileRoom> room)
      : FileSystemWrapper(target), room_(std::move(room)) {}
  const char* Name() const override { return "TerraneFileRoom"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* result,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = FileSystemWrapper::NewWritableFile(path, options, result, debug);
    if (!path.ends_with(".sst")) return status;
    const bool waits = !std::exchange(creates_for_compaction, false) && path.starts_with(room_->database_.native());
    if (status.ok()) *result = std::make_unique<Writer>(std::move(*result), room_.get(), path, waits);
    return status;
  }

  // RocksDB knows only two of the errors by which file systems say so.
  rocksdb::IOStatus LinkFile(const std::string& from, const std::string& to, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = FileSystemWrapper::LinkFile(from, to, options, debug);
    if (status.ok() || status.IsNoSpace() || status.IsPathNotFound()) return status;
    return rocksdb::IOStatus::NotSupported(status.ToString());
  }

 private:
  const std::shared_ptr<FileRoom> room_;
};

FileRoom::FileRoom(const StoreOptions& options, std::filesystem::path database)
    : disk_{.directory = options.directory, .faults = options.faults}, database_(std::move(database)) {}

std::shared_ptr<rocksdb::FileSystem> FileRoom::Guard(const std::shared_ptr<rocksdb::FileSystem>& target,
                                                     std::shared_ptr<FileRoom> room) {
  return std::make_shared<Files>(target, std::move(room));
}

bool FileRoom::HasRefused(const rocksdb::Status& status) {
  return status.IsNoSpace() && status.getState() != nullptr &&
         std::string_view(status.getState()).starts_with(kLeavesNoRoom);
}

void FileRoom::Watch(rocksdb::DB* db) {
  if (db != nullptr) empty_bytes_ = MemtableBytes(db);
  db_ = db;
}

uint64_t FileRoom::UnflushedBytes() const {
  rocksdb::DB* const db = db_;
  const uint64_t bytes = db != nullptr ? MemtableBytes(db) : 0;
  return bytes - std::min<uint64_t>(bytes, empty_bytes_);
}

void FileRoom::OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& info) {
  creates_for_compaction = info.reason == rocksdb::TableFileCreationReason::kCompaction;
}

rocksdb::IOStatus FileRoom::AwaitRoom(const std::string& path, uint64_t bytes, uint64_t file_bytes) const {
  constexpr std::chrono::milliseconds kBetweenLooksAtDisk(50);
  // A tiny file may go further. The flush before a drop is often one, and frees much.
  constexpr uint64_t kFloorForAByte = 16;
  constexpr uint64_t kLeastFloor = 256 << 10;
  for (bool has_waited = false;; has_waited = true) {
    const absl::StatusOr<DiskUsage> disk = AskDisk(disk_);
    if (!disk.ok()) return rocksdb::IOStatus::OK();
    const uint64_t floor = std::min(DiskFloors(disk->total_bytes).flush, kLeastFloor + kFloorForAByte * file_bytes);
    if (disk->free_bytes >= bytes + floor) return rocksdb::IOStatus::OK();
    if (stops_) return rocksdb::IOStatus::NoSpace(kLeavesNoRoom, path);
    if (!has_waited) {
      LogWarn("storage", "a file of the store waits for room on the disk",
              {{"path", path}, {"free", FormatBytes(static_cast<int64_t>(disk->free_bytes))}});
    }
    std::this_thread::sleep_for(kBetweenLooksAtDisk);
  }
}

rocksdb::IOStatus FileRoom::CheckRoom(const std::string& path, uint64_t bytes) const {
  const absl::StatusOr<DiskUsage> disk = AskDisk(disk_);
  if (!disk.ok() || disk->free_bytes >= bytes + UnflushedBytes() + DiskFloors(disk->total_bytes).compaction)
    return rocksdb::IOStatus::OK();
  return rocksdb::IOStatus::NoSpace(kLeavesNoRoom, path);
}

}  // namespace terrane::storage
