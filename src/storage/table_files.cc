#include "storage/table_files.h"

#include <rocksdb/convenience.h>
#include <rocksdb/file_system.h>
#include <rocksdb/table.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/base/status.h"
#include "storage/database.h"
#include "storage/read_errors.h"

namespace terrane::storage {
namespace {

constexpr size_t kBytesOfACheckedRead = 512 << 10;

class PacedReader : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  PacedReader(std::unique_ptr<rocksdb::FSRandomAccessFile> target, const TableFiles::Pace* pace)
      : FSRandomAccessFileOwnerWrapper(std::move(target)), pace_(*pace) {}

  rocksdb::IOStatus Read(uint64_t offset, size_t n, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* debug) const override {
    if (!pace_(n)) return rocksdb::IOStatus::Aborted("the check has ended");
    return FSRandomAccessFileOwnerWrapper::Read(offset, n, options, result, scratch, debug);
  }

 private:
  const TableFiles::Pace& pace_;
};

class PacedFileSystem : public rocksdb::FileSystemWrapper {
 public:
  PacedFileSystem(const std::shared_ptr<rocksdb::FileSystem>& target, const TableFiles::Pace* pace)
      : FileSystemWrapper(target), pace_(pace) {}
  const char* Name() const override { return "TerranePacedCheck"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = FileSystemWrapper::NewRandomAccessFile(path, options, result, debug);
    if (status.ok()) *result = std::make_unique<PacedReader>(std::move(*result), pace_);
    return status;
  }

 private:
  const TableFiles::Pace* const pace_;
};

rocksdb::Status VerifyBlocks(rocksdb::Env* disk, const std::string& path, bool direct, const TableFiles::Pace& pace) {
  const std::unique_ptr<rocksdb::Env> env =
      rocksdb::NewCompositeEnv(std::make_shared<PacedFileSystem>(disk->GetFileSystem(), &pace));
  rocksdb::BlockBasedTableOptions table;
  table.no_block_cache = true;
  rocksdb::Options options;
  options.env = env.get();
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  rocksdb::EnvOptions file;
  file.use_direct_reads = direct;
  rocksdb::ReadOptions read;
  read.readahead_size = kBytesOfACheckedRead;
  return rocksdb::VerifySstFileChecksum(options, file, read, path);
}

// RocksDB passes on only the text of the error.
bool RefusesDirectReads(const rocksdb::Status& status) {
  return status.IsIOError() && status.ToString().ends_with(std::strerror(EINVAL));
}

bool IsUnlinked(const std::string& path) {
  return access(path.c_str(), F_OK) != 0 && errno == ENOENT;
}

}  // namespace

TableFiles::TableFiles(const std::shared_ptr<Database>& database) : database_(database), directory_(database->path()) {}

bool TableFiles::IsSameDatabase(const TableFiles& other) const {
  const std::shared_ptr<Database> database = database_.lock();
  return database != nullptr && database == other.database_.lock();
}

std::vector<LiveFile> TableFiles::List() const {
  std::vector<rocksdb::LiveFileMetaData> live;
  if (const std::shared_ptr<Database> database = database_.lock()) database->db()->GetLiveFilesMetaData(&live);
  std::vector<LiveFile> files;
  files.reserve(live.size());
  for (const rocksdb::LiveFileMetaData& file : live)
    files.push_back({file.file_number, (directory_ / file.relative_filename).string(), file.size});
  std::ranges::sort(files, {}, &LiveFile::number);
  return files;
}

absl::Status TableFiles::Check(const LiveFile& file, const Pace& pace) const {
  const std::shared_ptr<Database> database = database_.lock();
  bool cancelled = database == nullptr;
  // An open file keeps its space, so the check leaves one that a compaction has removed.
  uint64_t unread = 0;
  const Pace while_linked = [&](uint64_t bytes) {
    bytes = std::min(bytes, unread);  // RocksDB reads ahead beyond the end of a file
    unread -= bytes;
    cancelled = cancelled || !pace(bytes);
    return !cancelled && !IsUnlinked(file.path);
  };
  rocksdb::Status status;
  bool direct = true;
  // A repair copies the whole store, so a single bad read is not enough.
  for (int failures = 0; failures < 2 && !cancelled;) {
    unread = file.bytes;
    status = VerifyBlocks(database->db()->GetEnv(), file.path, direct, while_linked);
    if (status.ok() && !cancelled) return absl::OkStatus();
    if (IsUnlinked(file.path)) return NotFound(file.path, " is missing");
    if (direct && RefusesDirectReads(status)) {
      direct = false;
    } else {
      ++failures;
    }
  }
  if (cancelled) return absl::CancelledError("the check has ended");
  if (status.IsIOError() && !IsReadError(status)) return Unavailable(status.ToString());
  if (!std::ranges::binary_search(List(), file.number, {}, &LiveFile::number))
    return NotFound(file.path, " is no longer in use");
  return DataLoss(file.path, " is damaged: ", status.ToString());
}

absl::Status CheckFileOfCheckpoint(const std::filesystem::path& path) {
  if (path.extension() != ".sst") return absl::OkStatus();
  const rocksdb::Status status =
      VerifyBlocks(rocksdb::Env::Default(), path, /*direct=*/false, [](uint64_t) { return true; });
  return FromRocks(status, "checking a file before it is sent");
}

}  // namespace terrane::storage
