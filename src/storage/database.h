// A RocksDB database with its column families. Internal: the only header here that includes rocksdb/.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/iterator.h>
#include <rocksdb/options.h>

#include <array>
#include <atomic>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/runtime/executor.h"
#include "common/runtime/machine_cores.h"
#include "storage/compaction_room.h"
#include "storage/gaps.h"
#include "storage/keys.h"
#include "storage/oplog_patches.h"
#include "storage/store.h"
#include "storage/wal_chain.h"

namespace terrane::storage {

class FileRoom;
class MemtableFiller;

enum class Family { kDocuments, kIndexes, kRetries, kOplog, kState };
inline constexpr std::array<Family, 5> kFamilies = {Family::kDocuments, Family::kIndexes, Family::kRetries,
                                                    Family::kOplog, Family::kState};
// The families whose keys begin with a copy id.
inline constexpr std::array<Family, 3> kCopyFamilies = {Family::kDocuments, Family::kIndexes, Family::kRetries};

const char* FamilyName(Family family);
std::optional<Family> FamilyByName(std::string_view name);

// Names in the family `state` that belong to the store.
inline constexpr std::string_view kAppliedName = "_applied";
inline constexpr std::string_view kFormatName = "_format";
inline constexpr std::string_view kOplogFirstName = "_oplog_first";
inline constexpr std::string_view kOplogStoredName = "_oplog_stored";
inline constexpr std::string_view kIngestedPrefix = "_ingested/";

std::string EncodeNumber(uint64_t value);
std::optional<uint64_t> DecodeNumber(std::string_view bytes);

inline rocksdb::Slice ToSlice(std::string_view s) {
  return {s.data(), s.size()};
}

// Converts a status of RocksDB: corruption and data that cannot be read become kDataLoss, a missing file kNotFound, a
// full disk kResourceExhausted, a held lock kFailedPrecondition, everything else kInternal. The message is "<context>:
// <RocksDB's message>", which names the file.
absl::Status FromRocks(const rocksdb::Status& status, std::string_view context);

// Decides what happens when a store's disk fails or its files are damaged. Thread-safe.
class FatalHandler {
 public:
  FatalHandler(std::function<void(const absl::Status&)> on_fatal, std::function<bool(const absl::Status&)> on_damage)
      : on_fatal_(std::move(on_fatal)), on_damage_(std::move(on_damage)) {}
  // A write or background work has failed. Ends the process, once, unless it was damage that the owner will repair.
  void Report(const absl::Status& status);
  // Converts the error of a read like FromRocks, and tells the owner about damage.
  absl::Status ReadFailed(const rocksdb::Status& status, std::string_view context);
  // Returns an error after the first Report, or if the owner repairs damage. Nothing may be written then.
  absl::Status Refusal() const;
  // The database is replaced, so its damage concerns the owner no more.
  void Retire() { damaged_ = true; }
  // The owner cannot repair the damage after all.
  void Tolerate() { damaged_ = false; }

 private:
  bool TakenOver(const absl::Status& damage);

  const std::function<void(const absl::Status&)> on_fatal_;
  const std::function<bool(const absl::Status&)> on_damage_;
  mutable std::mutex mutex_;
  absl::Status cause_;                 // of the first Report
  std::atomic<bool> reported_{false};  // set after cause_
  std::atomic<bool> damaged_{false};   // the owner repairs it
};

// RocksDB stalls writes from this many files in level 0 of a family on, and from so much compaction debt.
inline constexpr int kStallingLevel0Files = 20;
inline constexpr uint64_t kStallingDebtBytes = uint64_t{64} << 30;

// Options of a family. Segment files for the family are built with the same options.
rocksdb::ColumnFamilyOptions FamilyOptions(Family family, const StoreOptions& options,
                                           const std::shared_ptr<rocksdb::Cache>& cache);

// The database is closed when store, views and cursors have all released it. Thread-safe.
class Database {
 public:
  // With `create`, makes a new database in the current format. `path` must not contain one.
  static absl::StatusOr<std::shared_ptr<Database>> Open(const std::filesystem::path& path, const StoreOptions& options,
                                                        const std::shared_ptr<rocksdb::Cache>& cache,
                                                        std::shared_ptr<FatalHandler> fatal, bool create);
  ~Database();
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  CompactionRoom& compaction_room() const { return *compaction_room_; }
  FileRoom& file_room() const { return *file_room_; }
  rocksdb::DB* db() const { return db_.get(); }
  rocksdb::ColumnFamilyHandle* handle(Family family) const { return handles_[static_cast<size_t>(family)]; }
  const std::filesystem::path& path() const { return path_; }
  FatalHandler& fatal() const { return *fatal_; }
  uint64_t cache_bytes() const { return cache_bytes_; }
  bool IsDiskSlow() const;
  // For prefetch.h.
  Executor* query_readers() const { return &query_readers_; }
  // See Store::ApplyHelpers.
  Executor* apply_helpers() const { return &apply_helpers_; }
  // Null unless the family is `documents` or `indexes`.
  Gaps* gaps(Family family) const {
    if (family == Family::kDocuments) return &document_gaps_;
    return family == Family::kIndexes ? &index_gaps_ : nullptr;
  }

  // nullopt: there is no such key. With Reach::kMemory, kAborted: only the disk can tell.
  absl::StatusOr<std::optional<std::string>> Get(Family family, std::string_view key,
                                                 const rocksdb::Snapshot* snapshot = nullptr,
                                                 Reach reach = Reach::kDisk) const;
  // Which of the keys exist, in their order. With Reach::kMemory, kAborted: only the disk can tell.
  absl::StatusOr<std::vector<bool>> Have(Family family, std::span<const std::string> keys,
                                         const rocksdb::Snapshot* snapshot, Reach reach) const;
  // A number in the family `state`; 0 if there is none.
  absl::StatusOr<uint64_t> GetNumber(std::string_view name, const rocksdb::Snapshot* snapshot = nullptr) const;

  // The only functions that write. After the first failure, which is reported, nothing is tried again (trap T50: a
  // repeated sync could succeed although the data is lost). Writes run one at a time.
  //
  // Writes go to memory only, because the replicated log has them already. Flush stores all families in one atomic
  // step, and blocks until that is done. RocksDB does the same by itself when its memory is full. So after a crash the
  // database is as it was after some write.
  absl::Status Write(rocksdb::WriteBatch* batch, std::string_view context) const;
  absl::Status Flush(std::string_view context) const;
  // Begins a flush and does not wait for it.
  absl::Status BeginFlush(std::string_view context) const;
  // The applied position as of the last flush.
  absl::StatusOr<uint64_t> FlushedPosition() const;
  uint32_t format() const { return format_; }
  absl::Status Ingest(const std::vector<rocksdb::IngestExternalFileArg>& arguments) const;
  // Drops the files that contain only keys in [begin, end).
  absl::Status DropFiles(Family family, std::string_view begin, std::string_view end) const;
  // Compacts one file into its own level, on the calling thread.
  rocksdb::Status RewriteFile(Family family, const std::string& name, int level, uint64_t file_bytes) const;

  // See Store::WhileFilesRest.
  absl::Status WhileFilesRest(const std::function<void()>& wait) const;

  // The first oplog position that is kept. 0 or 1: nothing was ever removed.
  std::atomic<uint64_t> oplog_first{0};
  // The first one that is not deleted. It is less than oplog_first if a kept entry has its base there.
  std::atomic<uint64_t> oplog_stored{0};
  // kOutOfRange: the position is before oplog_first.
  absl::Status CheckOplogKeeps(Position position) const;
  OplogBases& oplog_bases() { return oplog_bases_; }
  // Removes the oplog entries before `position`. The disk keeps them until a flush has stored the new first position,
  // because files are deleted durably at once; a later call then deletes them. One call at a time.
  absl::Status TrimOplog(uint64_t position);

  // Removes the directory when the database is closed.
  void RemoveWhenClosed() { remove_ = true; }

 private:
  Database() = default;
  absl::Status Attempt(const std::function<rocksdb::Status()>& write, std::string_view context) const;
  absl::Status Flush(bool wait, std::string_view context) const;
  // The value in the family `state` as of the last flush.
  absl::StatusOr<std::optional<std::string>> GetFlushed(std::string_view name) const;
  absl::StatusOr<uint64_t> FlushedNumber(std::string_view name) const;
  absl::Status CheckFormat(bool create, uint32_t format);
  absl::Status FollowWal(const rocksdb::DBOptions& options,
                         const std::vector<rocksdb::ColumnFamilyDescriptor>& descriptors);

  std::filesystem::path path_;
  std::shared_ptr<FatalHandler> fatal_;
  std::shared_ptr<StoreDisk> faults_;  // owns the environment
  std::shared_ptr<DiskWatch> watch_;
  std::unique_ptr<rocksdb::Env> watched_env_;
  std::shared_ptr<CompactionRoom> compaction_room_;
  std::shared_ptr<FileRoom> file_room_;
  std::unique_ptr<rocksdb::DB> db_;
  std::array<rocksdb::ColumnFamilyHandle*, kFamilies.size()> handles_{};
  rocksdb::ColumnFamilyHandle* default_handle_ = nullptr;
  uint32_t format_ = 1;
  uint64_t cache_bytes_ = 0;
  mutable Executor query_readers_{"query-read", ThreadsForTheDisk()};
  mutable Executor apply_helpers_{"apply-help", ThreadsForTheDisk()};
  std::shared_ptr<MemtableFiller> filler_;
  mutable Gaps document_gaps_;
  mutable Gaps index_gaps_;
  std::atomic<bool> remove_{false};
  std::unique_ptr<WalChain> wal_chain_;  // must outlive db_, which uses it
  mutable std::mutex write_mutex_;
  mutable std::shared_mutex files_mutex_;  // shared by what changes files without RocksDB's background work
  OplogBases oplog_bases_;
  uint64_t oplog_deleted_ = 0;  // files with only smaller positions are deleted; for TrimOplog
};

class RangeIterator;

// Make cursors from a RangeIterator. `keep` keeps the data alive from which it reads.
std::unique_ptr<DocumentCursor> MakeDocumentCursor(CopyId copy, std::unique_ptr<RangeIterator> iterator,
                                                   std::shared_ptr<const void> keep);
std::unique_ptr<IndexCursor> MakeIndexCursor(CopyId copy, uint32_t index, std::unique_ptr<RangeIterator> iterator,
                                             std::shared_ptr<const void> keep);
std::unique_ptr<RetryCursor> MakeRetryCursor(std::unique_ptr<RangeIterator> iterator, std::shared_ptr<const void> keep);
std::unique_ptr<OplogCursor> MakeOplogCursor(const Database* database, const rocksdb::Snapshot* snapshot,
                                             std::unique_ptr<RangeIterator> iterator, std::shared_ptr<const void> keep);
// `iterator` has the keys of one statement of this session, in the second order of `retries`.
std::unique_ptr<RetryCursor> MakeStatementCursor(std::string_view session, std::unique_ptr<RangeIterator> iterator,
                                                 std::shared_ptr<const ReadView> view);

// By default, RocksDB counts what each thread does with keys and blocks. No program reads these counts, and they cost a
// scan some percent of its time. Call this before reading.
void StopCounting();

// Aborts with a message if a caller has broken its promise.
void Require(bool promise, std::string_view what);

}  // namespace terrane::storage
