#include "storage/database.h"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "storage/copy_partitioner.h"
#include "storage/disk_env.h"
#include "storage/disk_watch.h"
#include "storage/failed_reads.h"
#include "storage/file_room.h"
#include "storage/flush_hook.h"
#include "storage/memtable_filler.h"
#include "storage/part_rewriter.h"
#include "storage/read_errors.h"

namespace terrane::storage {
namespace {

constexpr int kFatalExitCode = 70;

// Reports the first background error. RocksDB must not resume after it.
class ErrorListener : public rocksdb::EventListener {
 public:
  explicit ErrorListener(std::shared_ptr<FatalHandler> fatal) : fatal_(std::move(fatal)) {}

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    if (FileRoom::HasRefused(*error)) {
      // A compaction has changed nothing, so RocksDB may go on. A flush is refused only when the store is closed.
      if (reason == rocksdb::BackgroundErrorReason::kCompaction) *error = rocksdb::Status::OK();
      return;
    }
    if (error->IsShutdownInProgress()) return;  // closing the store has ended a flush
    fatal_->Report(FromRocks(*error, "background work of the store"));
  }
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status, bool* auto_recovery) override {
    *auto_recovery = false;
  }

 private:
  std::shared_ptr<FatalHandler> fatal_;
};

// Tells the gaps which keys a batch puts, and counts its keys.
class GapCutter : public rocksdb::WriteBatch::Handler {
 public:
  explicit GapCutter(const Database* database) : database_(*database) {}

  size_t keys() const { return keys_; }
  rocksdb::Status PutCF(uint32_t family, const rocksdb::Slice& key, const rocksdb::Slice&) override {
    if (family == documents_) database_.gaps(Family::kDocuments)->BeginPut(key.ToStringView());
    if (family == indexes_) database_.gaps(Family::kIndexes)->BeginPut(key.ToStringView());
    ++keys_;
    return rocksdb::Status::OK();
  }
  rocksdb::Status DeleteCF(uint32_t, const rocksdb::Slice&) override {
    ++keys_;
    return rocksdb::Status::OK();
  }
  rocksdb::Status DeleteRangeCF(uint32_t, const rocksdb::Slice&, const rocksdb::Slice&) override {
    return rocksdb::Status::OK();
  }

 private:
  const Database& database_;
  const uint32_t documents_ = database_.handle(Family::kDocuments)->GetID();
  const uint32_t indexes_ = database_.handle(Family::kIndexes)->GetID();
  size_t keys_ = 0;
};

rocksdb::CompressionType Compression() {
  static const rocksdb::CompressionType type = [] {
    for (rocksdb::CompressionType supported : rocksdb::GetSupportedCompressions()) {
      if (supported == rocksdb::kLZ4Compression) return supported;
    }
    return rocksdb::kNoCompression;
  }();
  return type;
}

// By default, RocksDB keeps every table file open. A process that reaches its limit of open files could then not even
// restart. So RocksDB may use half of the limit for table files. If that is more than any disk will have, the result is
// -1, no limit.
int MaxOpenFiles() {
  constexpr rlim_t kMoreThanEver = 500'000;
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur / 2 >= kMoreThanEver) return -1;
  return std::max<int>(static_cast<int>(limit.rlim_cur / 2), 20);
}

// RocksDB starts this many for each family, however few files there are.
int ThreadsToOpen(const std::filesystem::path& path) {
  constexpr int kFilesOfThread = 16;
  std::error_code error;
  int files = 0;
  for (std::filesystem::directory_iterator file(path, error), end; file != end; file.increment(error)) ++files;
  return std::clamp(files / kFilesOfThread, 1, 16);
}

rocksdb::DBOptions DatabaseOptions(const StoreOptions& options, const std::shared_ptr<FatalHandler>& fatal) {
  rocksdb::DBOptions db;
  db.env = EnvOf(options.faults);
  db.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  db.paranoid_checks = true;
  db.listeners.push_back(std::make_shared<ErrorListener>(fatal));
  db.max_bgerror_resume_count = 0;
  db.max_open_files = MaxOpenFiles();
  db.max_background_jobs = std::clamp(options.cores / 2, 2, 16);
  db.max_subcompactions = static_cast<uint32_t>(std::clamp(options.cores / 8, 1, 4));
  db.db_write_buffer_size = 3 * options.write_buffer_bytes;
  db.atomic_flush = true;  // there is no log that would make the families fit together
  db.bytes_per_sync = 1 << 20;
  db.allow_fallocate = false;  // a small file would take the space of a large one while it is written
  db.keep_log_file_num = 3;
  db.info_log_level = rocksdb::WARN_LEVEL;
  static const auto failed_reads = std::make_shared<FailedReads>();  // cached blocks point to it
  if (kIteratorsHideErrors) db.statistics = failed_reads;
  db.stats_dump_period_sec = 0;
  db.stats_persist_period_sec = 0;
  return db;
}

}  // namespace

const char* FamilyName(Family family) {
  switch (family) {
    case Family::kDocuments:
      return "documents";
    case Family::kIndexes:
      return "indexes";
    case Family::kRetries:
      return "retries";
    case Family::kOplog:
      return "oplog";
    case Family::kState:
      return "state";
  }
  return "";
}

std::optional<Family> FamilyByName(std::string_view name) {
  for (Family family : kFamilies) {
    if (name == FamilyName(family)) return family;
  }
  return std::nullopt;
}

std::string EncodeNumber(uint64_t value) {
  return OplogKey(Position(value));
}

std::optional<uint64_t> DecodeNumber(std::string_view bytes) {
  std::optional<Position> position = ParseOplogKey(bytes);
  if (!position) return std::nullopt;
  return position->value();
}

namespace {

// RocksDB has no error code for a lock that is already held. It returns an IOError that begins with these words.
bool IsHeldLock(const rocksdb::Status& status) {
  if (!status.IsIOError() || status.getState() == nullptr) return false;
  const std::string_view words = status.getState();
  return words.starts_with("While lock file: ") || words.starts_with("lock hold by current process");
}

}  // namespace

absl::Status FromRocks(const rocksdb::Status& status, std::string_view context) {
  if (status.ok()) return absl::OkStatus();
  absl::StatusCode code = absl::StatusCode::kInternal;
  if (status.IsCorruption() || IsReadError(status)) {
    code = absl::StatusCode::kDataLoss;
  } else if (status.IsNoSpace()) {
    code = absl::StatusCode::kResourceExhausted;
  } else if (status.IsPathNotFound() || status.IsNotFound()) {
    code = absl::StatusCode::kNotFound;
  } else if (IsHeldLock(status)) {
    code = absl::StatusCode::kFailedPrecondition;
  } else if (status.IsInvalidArgument()) {
    code = absl::StatusCode::kInvalidArgument;
  }
  return MakeStatus(code, context, ": ", status.ToString());
}

bool FatalHandler::TakenOver(const absl::Status& damage) {
  if (!on_damage_ || !absl::IsDataLoss(damage)) return false;
  if (damaged_) return true;
  if (!on_damage_(damage)) return false;
  if (!damaged_.exchange(true)) LogError("storage", "the store is damaged", {{"status", damage}});
  return true;
}

absl::Status FatalHandler::ReadFailed(const rocksdb::Status& status, std::string_view context) {
  absl::Status failed = FromRocks(status, context);
  TakenOver(failed);
  return failed;
}

absl::Status FatalHandler::Refusal() const {
  // Return kDataLoss, so that callers react to this as to the damage itself.
  if (damaged_) return DataLoss("the store is damaged");
  if (!reported_) return absl::OkStatus();
  // This refusal may end the process before the thread that has reported the cause can log it.
  std::lock_guard lock(mutex_);
  return Unavailable("an earlier write failed: ", MessageOf(cause_));
}

void FatalHandler::Report(const absl::Status& status) {
  if (TakenOver(status)) return;
  {
    std::lock_guard lock(mutex_);
    if (reported_) return;
    cause_ = status;
    reported_ = true;
  }
  LogError("storage", "a write or a background job failed", {{"status", status}});
  if (on_fatal_) {
    on_fatal_(status);
    return;
  }
  FlushLogs();
  _exit(kFatalExitCode);
}

rocksdb::ColumnFamilyOptions FamilyOptions(Family family, const StoreOptions& options,
                                           const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::ColumnFamilyOptions cf;
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.block_size = 16 << 10;
  // A lookup goes from a restart point to its key, and each document on the way misses the processor's cache.
  if (family == Family::kDocuments) {
    table.block_restart_interval = 4;
    table.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinaryAndHash;
  }
  table.format_version = 5;
  if (kIteratorsHideErrors) table.read_amp_bytes_per_bit = 1 << 20;
  // They take a few GB for each TB of data. The cache keeps them longer than other blocks.
  table.cache_index_and_filter_blocks = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  cf.compression = options.format >= 2 ? rocksdb::kZSTD : Compression();
  if (options.format >= 2) cf.compression_opts.level = 1;
  cf.level_compaction_dynamic_level_bytes = true;
  // All families are flushed together, so most get tiny files. These should meet a small level first, not all the data.
  cf.max_bytes_for_level_base =
      std::max(std::min<uint64_t>(32 << 20, 4 * options.table_file_bytes), options.write_buffer_bytes / 2);
  cf.level0_slowdown_writes_trigger = kStallingLevel0Files;
  cf.soft_pending_compaction_bytes_limit = kStallingDebtBytes;
  cf.write_buffer_size = options.write_buffer_bytes;
  cf.max_write_buffer_number = 4;
  cf.target_file_size_base = options.table_file_bytes;
  switch (family) {
    case Family::kDocuments:
    case Family::kIndexes:
    case Family::kRetries:
      table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
      // A large copy has files of its own, so that dropping it deletes whole files. The filters contain the
      // copies too, so a seek into a copy skips files without it.
      cf.prefix_extractor.reset(rocksdb::NewFixedPrefixTransform(4));
      cf.sst_partitioner_factory = std::make_shared<CopyPartitionerFactory>();
      // Each insert asks several times for a key that is not there. The filter saves a search in memory each time.
      cf.memtable_prefix_bloom_size_ratio = 0.05;
      // Only cursors read indexes. A filter of their whole keys would stay in memory for nothing.
      cf.memtable_whole_key_filtering = table.whole_key_filtering = family != Family::kIndexes;
      break;
    case Family::kOplog:
    case Family::kState:
      break;
  }
  if (family == Family::kIndexes) cf.compaction_filter_factory = FilterOfDroppedEntries();
  cf.periodic_compaction_seconds = 0;  // with a filter, RocksDB would rewrite all files each month
  cf.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return cf;
}

absl::StatusOr<std::shared_ptr<Database>> Database::Open(const std::filesystem::path& path, const StoreOptions& options,
                                                         const std::shared_ptr<rocksdb::Cache>& cache,
                                                         std::shared_ptr<FatalHandler> fatal, bool create) {
  rocksdb::DBOptions db_options = DatabaseOptions(options, fatal);
  db_options.create_if_missing = create;
  db_options.create_missing_column_families = create;
  db_options.error_if_exists = create;
  db_options.max_file_opening_threads = ThreadsToOpen(path);
  std::vector<rocksdb::ColumnFamilyDescriptor> descriptors;
  rocksdb::ColumnFamilyOptions default_options;
  default_options.write_buffer_size = 64 << 10;
  descriptors.emplace_back(rocksdb::kDefaultColumnFamilyName, default_options);
  for (Family family : kFamilies) descriptors.emplace_back(FamilyName(family), FamilyOptions(family, options, cache));

  std::shared_ptr<Database> database(new Database);
  database->filler_ = std::make_shared<MemtableFiller>(&database->apply_helpers_, std::max(options.cores, 1));
  for (rocksdb::ColumnFamilyDescriptor& family : descriptors) family.options.memtable_factory = database->filler_;
  database->path_ = path;
  database->cache_bytes_ = options.block_cache_bytes;
  database->fatal_ = std::move(fatal);
  database->faults_ = options.faults;
  database->watch_ = options.watch != nullptr ? options.watch : std::make_shared<DiskWatch>();
  database->file_room_ = std::make_shared<FileRoom>(options, path);
  database->watched_env_ = rocksdb::NewCompositeEnv(
      FileRoom::Guard(Watched(db_options.env->GetFileSystem(), database->watch_), database->file_room_));
  db_options.env = database->watched_env_.get();
  if (!create) {
    if (std::filesystem::exists(path) && !std::filesystem::exists(path / "CURRENT")) {
      return DataLoss((path / "CURRENT").string(), ": is missing");
    }
    TERRANE_RETURN_IF_ERROR(database->FollowWal(db_options, descriptors));
    db_options.wal_filter = database->wal_chain_.get();
  }
  database->compaction_room_ = std::make_shared<CompactionRoom>(options);
  db_options.listeners.push_back(database->compaction_room_);
  db_options.listeners.push_back(database->file_room_);
  if (options.flush_hook != nullptr) db_options.listeners.push_back(options.flush_hook);
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* db = nullptr;
  rocksdb::Status status = rocksdb::DB::Open(db_options, path.string(), descriptors, &handles, &db);
  if (!status.ok()) {
    absl::Status failure = FromRocks(status, StrCat("opening ", path.string()));
    if (status.IsInvalidArgument()) return NotFound(MessageOf(failure));
    return failure;
  }
  database->db_.reset(db);
  database->file_room_->Watch(db);
  database->compaction_room_->Measure(db).IgnoreError();
  database->default_handle_ = handles[0];
  for (size_t i = 0; i < kFamilies.size(); ++i) database->handles_[i] = handles[i + 1];
  if (database->wal_chain_ != nullptr && database->wal_chain_->hole()) {
    LogWarn("storage", "RocksDB's log has a gap, as after a power cut; later writes come from the Raft log",
            {{"path", path.string()}, {"write", *database->wal_chain_->hole()}});
  }
  TERRANE_RETURN_IF_ERROR(database->CheckFormat(create, options.format));
  TERRANE_ASSIGN_OR_RETURN(uint64_t first, database->GetNumber(kOplogFirstName));
  database->oplog_first = first;
  TERRANE_ASSIGN_OR_RETURN(const uint64_t stored, database->GetNumber(kOplogStoredName));
  database->oplog_stored = stored != 0 ? stored : first;
  return database;
}

absl::Status Database::FollowWal(const rocksdb::DBOptions& options,
                                 const std::vector<rocksdb::ColumnFamilyDescriptor>& descriptors) {
  TERRANE_ASSIGN_OR_RETURN(const uint64_t flushed,
                           FlushedWrites(options, path_, {descriptors.front(), descriptors.back()}));
  wal_chain_ = std::make_unique<WalChain>(flushed);
  return absl::OkStatus();
}

absl::Status Database::CheckFormat(bool create, uint32_t format) {
  if (create) {
    rocksdb::WriteBatch batch;
    batch.Put(handle(Family::kState), ToSlice(kFormatName), EncodeNumber(format));
    batch.Put(handle(Family::kState), ToSlice(kAppliedName), EncodeNumber(0));
    TERRANE_RETURN_IF_ERROR(Write(&batch, "creating"));
    return Flush("creating");
  }
  TERRANE_ASSIGN_OR_RETURN(uint64_t version, GetNumber(kFormatName));
  if (version == 0) return DataLoss(path_.string(), ": names no format version");
  if (version > kFormatVersion) {
    return FailedPrecondition(path_.string(), ": has format version ", version, ", this program knows ", kFormatVersion,
                              " at most: start a newer one");
  }
  format_ = static_cast<uint32_t>(version);
  if (format_ == format) return absl::OkStatus();
  // The options were those of a new store.
  const char* const compression = format_ >= 2                               ? "kZSTD"
                                  : Compression() == rocksdb::kNoCompression ? "kNoCompression"
                                                                             : "kLZ4Compression";
  for (const Family family : kFamilies) {
    TERRANE_RETURN_IF_ERROR(
        FromRocks(db_->SetOptions(handle(family), {{"compression", compression}, {"compression_opts", "{level=1}"}}),
                  "choosing the compression"));
  }
  return absl::OkStatus();
}

Database::~Database() {
  if (db_ != nullptr) {
    file_room_->StopWaiting();
    file_room_->Watch(nullptr);
    // Otherwise RocksDB flushes when it is closed, so that the next start need not apply these entries again.
    if (remove_) db_->SetDBOptions({{"avoid_flush_during_shutdown", "true"}}).PermitUncheckedError();
    for (rocksdb::ColumnFamilyHandle* handle : handles_) {
      if (handle != nullptr) db_->DestroyColumnFamilyHandle(handle);
    }
    if (default_handle_ != nullptr) db_->DestroyColumnFamilyHandle(default_handle_);
    db_->Close().PermitUncheckedError();
    db_.reset();
  }
  if (remove_) {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
}

bool Database::IsDiskSlow() const {
  return watch_->ReadsAreSlow();
}

void StopCounting() {
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);
}

absl::StatusOr<std::optional<std::string>> Database::Get(Family family, std::string_view key,
                                                         const rocksdb::Snapshot* snapshot, Reach reach) const {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  if (reach == Reach::kMemory) options.read_tier = rocksdb::kBlockCacheTier;
  StopCounting();
  std::string value;
  rocksdb::Status status = db_->Get(options, handle(family), ToSlice(key), &value);
  if (status.IsNotFound()) return std::optional<std::string>();
  // RocksDB also says "found", with an empty value, if it would have to open a file first. No stored value that is read
  // in this way is empty.
  const bool unknown = status.IsIncomplete() || (status.ok() && value.empty());
  if (reach == Reach::kMemory && unknown) return Aborted("not in memory");
  if (!status.ok()) {
    return fatal_->ReadFailed(status, StrCat("reading ", FamilyName(family), " in ", path_.string()));
  }
  return std::optional<std::string>(std::move(value));
}

absl::StatusOr<std::vector<bool>> Database::Have(Family family, std::span<const std::string> keys,
                                                 const rocksdb::Snapshot* snapshot, Reach reach) const {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  if (reach == Reach::kMemory) options.read_tier = rocksdb::kBlockCacheTier;
  const std::vector<rocksdb::Slice> slices(keys.begin(), keys.end());
  std::vector<rocksdb::PinnableSlice> values(keys.size());
  std::vector<rocksdb::Status> statuses(keys.size());
  db_->MultiGet(options, handle(family), keys.size(), slices.data(), values.data(), statuses.data());
  std::vector<bool> have(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    if (statuses[i].IsNotFound()) continue;
    if (statuses[i].IsIncomplete() || (reach == Reach::kMemory && values[i].empty())) return Aborted("not in memory");
    if (!statuses[i].ok()) {
      return fatal_->ReadFailed(statuses[i], StrCat("reading ", FamilyName(family), " in ", path_.string()));
    }
    have[i] = true;
  }
  return have;
}

absl::StatusOr<uint64_t> Database::GetNumber(std::string_view name, const rocksdb::Snapshot* snapshot) const {
  TERRANE_ASSIGN_OR_RETURN(std::optional<std::string> bytes, Get(Family::kState, name, snapshot));
  if (!bytes) return 0;
  std::optional<uint64_t> number = DecodeNumber(*bytes);
  if (!number) return DataLoss(path_.string(), ": ", name, " is not a number");
  return *number;
}

absl::Status Database::Attempt(const std::function<rocksdb::Status()>& write, std::string_view context) const {
  TERRANE_RETURN_IF_ERROR(Annotate(fatal_->Refusal(), path_.string()));
  const rocksdb::Status written = write();
  absl::Status status = FromRocks(written, StrCat(context, " in ", path_.string()));
  if (!status.ok() && !FileRoom::HasRefused(written)) fatal_->Report(status);
  return status;
}

absl::Status Database::Write(rocksdb::WriteBatch* batch, std::string_view context) const {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  std::lock_guard lock(write_mutex_);
  const DiskWatch::Operation write(watch_.get(), DiskWatch::Kind::kBatch);
  const auto cut_and_write = [&] {
    GapCutter cutter(this);
    rocksdb::Status status = batch->Iterate(&cutter);
    filler_->BeginWrite(cutter.keys());
    if (status.ok()) status = db_->Write(options, batch);
    filler_->EndWrite(status.ok());
    for (Gaps* gaps : {&document_gaps_, &index_gaps_}) gaps->EndPuts();
    return status;
  };
  return Attempt(std::cref(cut_and_write), context);
}

absl::Status Database::Flush(bool wait, std::string_view context) const {
  rocksdb::FlushOptions options;
  options.wait = wait;
  options.allow_write_stall = true;  // otherwise a flush can wait for compactions
  std::vector<rocksdb::ColumnFamilyHandle*> all(handles_.begin(), handles_.end());
  const auto flush = [&] {
    const rocksdb::Status status = db_->Flush(options, all);
    // RocksDB begins no further flush while it holds writes back for earlier ones. The caller will ask again.
    return !wait && status.IsTryAgain() ? rocksdb::Status::OK() : status;
  };
  return Attempt(flush, context);
}

absl::Status Database::Flush(std::string_view context) const {
  return Flush(/*wait=*/true, context);
}

absl::Status Database::BeginFlush(std::string_view context) const {
  return Flush(/*wait=*/false, context);
}

absl::StatusOr<std::optional<std::string>> Database::GetFlushed(std::string_view name) const {
  rocksdb::ReadOptions options;
  options.read_tier = rocksdb::kPersistedTier;
  std::string value;
  const rocksdb::Status status = db_->Get(options, handle(Family::kState), ToSlice(name), &value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return fatal_->ReadFailed(status, StrCat("reading ", name, " in ", path_.string()));
  return value;
}

absl::StatusOr<uint64_t> Database::FlushedNumber(std::string_view name) const {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, GetFlushed(name));
  return bytes ? DecodeNumber(*bytes).value_or(0) : 0;
}

absl::StatusOr<uint64_t> Database::FlushedPosition() const {
  return FlushedNumber(kAppliedName);
}

absl::Status Database::CheckOplogKeeps(Position position) const {
  const uint64_t first = oplog_first.load();
  if (first <= 1 || position.value() >= first) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kOutOfRange, "oplog position ", position.value(),
                    " is no longer kept: the first is ", first);
}

absl::Status Database::TrimOplog(uint64_t position) {
  if (position > oplog_first.load()) {
    rocksdb::WriteBatch batch;
    TERRANE_ASSIGN_OR_RETURN(const uint64_t needed, ReleaseOplogBases(*this, position, &batch));
    oplog_first = position;
    batch.Put(handle(Family::kState), ToSlice(kOplogFirstName), EncodeNumber(position));
    batch.Put(handle(Family::kState), ToSlice(kOplogStoredName), EncodeNumber(needed));
    if (const uint64_t stored = oplog_stored.exchange(needed); stored < needed)
      batch.DeleteRange(handle(Family::kOplog), OplogKey(Position(stored)), OplogKey(Position(needed)));
    TERRANE_RETURN_IF_ERROR(Write(&batch, "trimming the oplog"));
  }
  TERRANE_ASSIGN_OR_RETURN(const uint64_t flushed, FlushedNumber(kOplogStoredName));
  if (flushed <= oplog_deleted_) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(DropFiles(Family::kOplog, OplogKey(Position(0)), OplogKey(Position(flushed))));
  oplog_deleted_ = flushed;
  return absl::OkStatus();
}

absl::Status Database::Ingest(const std::vector<rocksdb::IngestExternalFileArg>& arguments) const {
  const std::shared_lock lock(files_mutex_);
  for (Gaps* gaps : {&document_gaps_, &index_gaps_}) gaps->BeginIngest();
  absl::Status status = Attempt([&] { return db_->IngestExternalFiles(arguments); }, "ingesting a segment");
  for (Gaps* gaps : {&document_gaps_, &index_gaps_}) gaps->EndIngest();
  return status;
}

absl::Status Database::DropFiles(Family family, std::string_view begin, std::string_view end) const {
  const std::shared_lock lock(files_mutex_);
  rocksdb::Slice begin_slice = ToSlice(begin);
  rocksdb::Slice end_slice = ToSlice(end);
  rocksdb::RangePtr range(&begin_slice, &end_slice);
  return Attempt(
      [&] { return rocksdb::DeleteFilesInRanges(db_.get(), handle(family), &range, 1, /*include_end=*/false); },
      StrCat("dropping files of ", FamilyName(family)));
}

rocksdb::Status Database::RewriteFile(Family family, const std::string& name, int level, uint64_t file_bytes) const {
  const std::shared_lock lock(files_mutex_);
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // as the family says
  options.output_file_size_limit = file_bytes;
  options.max_subcompactions = 1;
  return db_->CompactFiles(options, handle(family), {name}, level);
}

absl::Status Database::WhileFilesRest(const std::function<void()>& wait) const {
  const std::lock_guard lock(files_mutex_);
  TERRANE_RETURN_IF_ERROR(FromRocks(db_->PauseBackgroundWork(), "pausing compactions"));
  // The end of a cursor would otherwise delete the files that only it has used.
  absl::Status status = FromRocks(db_->DisableFileDeletions(), "keeping old files");
  if (status.ok()) {
    wait();
    status = FromRocks(db_->EnableFileDeletions(), "releasing old files");
  }
  status.Update(FromRocks(db_->ContinueBackgroundWork(), "continuing compactions"));
  return status;
}

void Require(bool promise, std::string_view what) {
  if (promise) [[likely]]
    return;
  LogError("storage", "a bug in Terrane: a broken promise", {{"what", what}});
  FlushLogs();
  std::abort();
}

}  // namespace terrane::storage
