#include "storage/store.h"

#include <rocksdb/cache.h>
#include <rocksdb/env.h>
#include <rocksdb/utilities/checkpoint.h>
#if __has_include(<rocksdb/advanced_cache.h>)  // defines Cache since RocksDB 8
#include <rocksdb/advanced_cache.h>
#endif

#include <algorithm>
#include <bit>
#include <condition_variable>
#include <map>
#include <mutex>

#include "common/base/clock.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "common/runtime/published.h"
#include "storage/compaction.h"
#include "storage/copy_references.h"
#include "storage/database.h"
#include "storage/disk_env.h"
#include "storage/disk_watch.h"
#include "storage/file_room.h"
#include "storage/flush_hook.h"
#include "storage/inspect.h"
#include "storage/janitor.h"
#include "storage/layout.h"
#include "storage/range_iterator.h"
#include "storage/scratch_database.h"
#include "storage/views.h"

namespace terrane::storage {
namespace {

class StoreImpl : public Store {
 public:
  StoreImpl(StoreOptions options, std::unique_ptr<Layout> layout, std::shared_ptr<rocksdb::Cache> cache,
            const std::shared_ptr<Database>& database)
      : options_(std::move(options)),
        layout_(std::move(layout)),
        cache_(std::move(cache)),
        database_(database),
        references_(std::make_shared<CopyReferenceTable>([this] { janitor_.Wake(); })),
        janitor_(references_, [this] { return Present(); },
                 {options_.drop_batch_keys, options_.drop_pause, options_.least_file_drop_bytes,
                  options_.table_file_bytes, [this] { return IsShortOfSpace(); }}) {}

  ~StoreImpl() override {
    Interrupt();
    references_->Detach();
    janitor_.Forget();
  }

  // Reads the applied position and the list of ingested segment files from the database.
  absl::Status Recover() {
    std::shared_ptr<Database> database = Present();
    TERRANE_ASSIGN_OR_RETURN(uint64_t applied, database->GetNumber(kAppliedName));
    RawRange range{std::string(kIngestedPrefix), std::string(kIngestedPrefix) + '\xff'};
    RangeIterator names(*database, Family::kState, range);
    std::map<std::string, uint64_t> kept;
    for (; names.Valid(); names.Next()) {
      // Versions without replica sets stored no position.
      kept.emplace(names.key().substr(kIngestedPrefix.size()), DecodeNumber(names.value()).value_or(0));
    }
    TERRANE_RETURN_IF_ERROR(names.status());
    std::lock_guard lock(mutex_);
    applied_ = applied;
    kept_ = std::move(kept);
    return absl::OkStatus();
  }

  Position AppliedPosition() const override {
    std::lock_guard lock(mutex_);
    return Position(applied_);
  }

  Position WaitAppliedBeyond(Position position, std::chrono::milliseconds timeout) const override {
    std::unique_lock lock(mutex_);
    applied_changed_.wait_for(lock, timeout, [&] { return applied_ > position.value() || interrupted_; });
    return Position(applied_);
  }

  void Interrupt() override {
    Present()->file_room().StopWaiting();
    std::lock_guard lock(mutex_);
    interrupted_ = true;
    applied_changed_.notify_all();
  }

  std::unique_ptr<ApplyBatch> NewBatch() override {
    return MakeApplyBatch({[this] { return Present(); },
                           [this](Position applied, std::vector<std::string> ingested) {
                             std::lock_guard lock(mutex_);
                             Require(applied.value() >= applied_, "the applied position goes back");
                             applied_ = applied.value();
                             for (std::string& name : ingested) kept_.emplace(std::move(name), applied_);
                             applied_changed_.notify_all();
                           }});
  }

  absl::StatusOr<CopyReferences> Reference(std::span<const CopyId> copies) override {
    return references_->Take(copies);
  }

  std::shared_ptr<const ReadView> View(CopyReferences references, Reach reach) override {
    return MakeReadView(Present(), std::move(references), reach, /*has_snapshot=*/true);
  }

  std::shared_ptr<const ReadView> ViewForOneRead(CopyReferences references, Reach reach) override {
    return MakeReadView(Present(), std::move(references), reach, /*has_snapshot=*/false);
  }

  absl::StatusOr<std::unique_ptr<Scratch>> NewScratch() override { return OpenScratch(layout_->NextScratch(), cache_); }

  absl::StatusOr<std::unique_ptr<Scratch>> OpenKeptScratch() override {
    const std::optional<std::filesystem::path> kept = layout_->KeptScratch();
    if (!kept) return nullptr;
    return OpenScratch(*kept, cache_);
  }

  void BeforeDurable(const std::function<void()>& prepare) override { options_.flush_hook->Set(prepare); }

  Executor* ApplyHelpers() override { return Present()->apply_helpers(); }

  bool IsDiskSlow() const override { return options_.watch->ReadsAreSlow(); }

  absl::StatusOr<Position> MakeDurable() override {
    std::shared_ptr<Database> database;
    uint64_t applied = 0;
    {
      std::lock_guard lock(mutex_);
      database = Present();
      applied = applied_;
    }
    TERRANE_RETURN_IF_ERROR(database->Flush("making the state durable"));
    return Position(applied);
  }

  absl::StatusOr<Position> MakeDurableSoon() override {
    std::shared_ptr<Database> database;
    uint64_t applied = 0;
    {
      std::lock_guard lock(mutex_);
      database = Present();
      applied = applied_;
    }
    TERRANE_ASSIGN_OR_RETURN(const uint64_t durable, database->FlushedPosition());
    if (durable < applied) TERRANE_RETURN_IF_ERROR(database->BeginFlush("making the state durable"));
    return Position(durable);
  }

  absl::Status TakeCheckpoint(const std::filesystem::path& directory) override {
    // RocksDB must create the directory itself.
    std::filesystem::path making = directory;
    making += ".making";
    std::error_code error;
    std::filesystem::remove_all(making, error);
    std::shared_ptr<Database> database = Present();
    if (!options_.has_hard_links) TERRANE_RETURN_IF_ERROR(CheckRoomForACopy());
    rocksdb::Checkpoint* made = nullptr;
    TERRANE_RETURN_IF_ERROR(FromRocks(rocksdb::Checkpoint::Create(database->db(), &made), "checkpoint"));
    std::unique_ptr<rocksdb::Checkpoint> checkpoint(made);
    TERRANE_RETURN_IF_ERROR(FromRocks(checkpoint->CreateCheckpoint(making.string(), /*log_size_for_flush=*/0),
                                      StrCat("checkpoint in ", making.string())));
    // Do not ignore errors here. A receiver replaces its own data with this checkpoint, so no file may be missing.
    std::vector<std::filesystem::path> files;
    std::filesystem::directory_iterator entry(making, error);
    for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) {
      files.push_back(entry->path());
    }
    if (error) return Internal("listing ", making.string(), ": ", error.message());
    for (const std::filesystem::path& file : files) {
      std::filesystem::rename(file, directory / file.filename(), error);
      if (error) return Internal("moving ", file.string(), ": ", error.message());
    }
    std::filesystem::remove(making, error);
    if (error) return Internal("removing ", making.string(), ": ", error.message());
    return SyncDirectory(options_.faults, directory);
  }

  absl::Status InstallCheckpoint(const std::filesystem::path& directory) override {
    TERRANE_ASSIGN_OR_RETURN(const std::filesystem::path next, layout_->Import(directory));
    return Replace(next, /*create=*/false);
  }

  absl::Status Clear() override {
    TERRANE_ASSIGN_OR_RETURN(const std::filesystem::path next, layout_->BeginNext());
    return Replace(next, /*create=*/true);
  }

  absl::Status WhileFilesRest(const std::function<void()>& wait) override { return Present()->WhileFilesRest(wait); }

  void TolerateDamage() override { Present()->fatal().Tolerate(); }

  absl::Status Replace(const std::filesystem::path& next, bool create) {
    janitor_.Forget();
    references_->ReopenAll();
    const auto fatal = std::make_shared<FatalHandler>(options_.on_fatal, options_.on_damage);
    TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<Database> database, Database::Open(next, options_, cache_, fatal, create));
    TERRANE_RETURN_IF_ERROR(layout_->SetCurrent(next.filename().string()));
    // Otherwise the hook could hold the last reference to the database whose flush waits for it.
    options_.flush_hook->Between([&] {
      std::lock_guard lock(mutex_);
      database_.Set(std::exchange(database, Present()));
    });
    database->fatal().Retire();
    database->RemoveWhenClosed();
    database.reset();
    TERRANE_RETURN_IF_ERROR(Recover());
    std::lock_guard lock(mutex_);
    applied_changed_.notify_all();
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<SegmentWriter>> NewSegment(CopyId copy, std::string_view label) override {
    StoreOptions options = options_;
    options.format = Present()->format();
    return MakeSegmentWriter(layout_->segments(), copy, label, options);
  }

  absl::Status Ingest(std::span<const SegmentFile> files) override { return Ingest(files, /*flush=*/true); }
  absl::Status IngestAside(std::span<const SegmentFile> files) override { return Ingest(files, /*flush=*/false); }

  absl::Status Ingest(std::span<const SegmentFile> files, bool flush) {
    std::shared_ptr<Database> database = Present();
    std::map<Family, rocksdb::IngestExternalFileArg> arguments;
    std::vector<std::string> links;
    absl::Status status = PrepareIngest(files, *database, &arguments, &links);
    if (status.ok() && !files.empty() && flush) status = database->Flush("flushing before an ingest");
    if (status.ok() && !files.empty()) status = IngestLinks(*database, arguments);
    for (const std::string& link : links) EnvOf(options_.faults)->DeleteFile(link).PermitUncheckedError();
    return status;
  }

  std::vector<KeptSegmentFile> KeptSegmentFiles() const override {
    std::lock_guard lock(mutex_);
    std::vector<KeptSegmentFile> kept;
    for (const auto& [name, position] : kept_) kept.push_back({name, Position(position)});
    return kept;
  }

  absl::Status ForgetSegmentFiles(Position position) override {
    std::shared_ptr<Database> database;
    std::vector<std::string> names;
    {
      std::lock_guard lock(mutex_);
      database = Present();
      for (const auto& [name, kept] : kept_) {
        if (kept <= position.value()) names.push_back(name);
      }
    }
    if (names.empty()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const bool durable,
                             segments_flush_.Try(*database, "flushing before segments are removed"));
    if (!durable) return absl::OkStatus();  // a later call removes them
    // Remove each file before its record. After a crash in between, the record is still there, and the removal is
    // repeated.
    rocksdb::WriteBatch forget;
    for (const std::string& name : names) {
      layout_->RemoveSegment(name);
      forget.Delete(database->handle(Family::kState), StrCat(kIngestedPrefix, name));
    }
    TERRANE_RETURN_IF_ERROR(database->Write(&forget, "forgetting segments"));
    std::lock_guard lock(mutex_);
    if (Present() != database) return absl::OkStatus();  // a checkpoint has replaced the state and its records
    for (const std::string& name : names) kept_.erase(name);
    return absl::OkStatus();
  }

  void RemoveSegmentFiles(CopyId copy) override {
    RemoveSegmentFiles([prefix = SegmentNamePrefix(copy)](std::string_view name) { return name.starts_with(prefix); });
  }

  void RemoveSegmentFiles(const std::function<bool(std::string_view name)>& garbage) override {
    for (const std::string& name : layout_->SegmentNames()) {
      if (!garbage(name)) continue;
      {
        std::lock_guard lock(mutex_);
        if (kept_.contains(name)) continue;
      }
      layout_->RemoveSegment(name);
    }
  }

  bool HasSegmentFile(const SegmentFile& file) const override {
    const auto found = FileChecksum(SegmentPath(file.name));
    return found.ok() && found->first == file.bytes && found->second == file.checksum;
  }

  absl::StatusOr<std::unique_ptr<SegmentReceiver>> ReceiveSegmentFile(const SegmentFile& file) override {
    return MakeSegmentReceiver(layout_->segments(), file, options_.faults);
  }

  std::filesystem::path SegmentPath(std::string_view name) const override { return layout_->segments() / name; }

  void ScheduleDrop(CopyId copy, std::optional<KeyRange> range, std::function<void(absl::Status)> done) override {
    janitor_.Schedule(copy, std::move(range), std::move(done));
  }

  void ExpectMoreDrops(CopyId copy, bool expected) override { janitor_.ExpectMore(copy, expected); }

  void PaceRemovals(const RemovalPace& pace) override { janitor_.SetPace(pace); }

  void ScheduleDropOfDocuments(CopyId copy, std::function<void(absl::Status)> done) override {
    janitor_.Schedule(copy, std::nullopt, std::move(done), /*keeps_retries=*/true);
  }

  absl::Status TrimOplog(Position position) override { return Present()->TrimOplog(position.value()); }

  Position FirstOplogPosition() const override {
    return Position(std::max<uint64_t>(1, Present()->oplog_first.load()));
  }

  absl::StatusOr<CompactResult> Compact(const CompactWish& wish) override {
    std::lock_guard lock(compaction_mutex_);
    return CompactDatabase(*Present(), options_, wish);
  }

  uint64_t EstimateIndexBytes(CopyId copy, uint32_t index) const override {
    return EstimateRange(*Present(), Family::kIndexes, IndexRange(copy, index, KeyRange()));
  }

  TableFiles Tables() const override { return TableFiles(Present()); }

  absl::StatusOr<DiskUsage> Disk() const override {
    TERRANE_ASSIGN_OR_RETURN(DiskUsage usage, AskDisk(options_));
    usage.unflushed_bytes = Present()->file_room().UnflushedBytes();
    usage.free_bytes -= std::min(usage.free_bytes, usage.unflushed_bytes);
    return usage;
  }

  absl::Status CheckSpace(uint64_t needed) const override {
    DiskUsage usage;
    {
      std::lock_guard lock(space_mutex_);
      MonotonicTime now = Clock::System()->Now();
      if (!space_ || now - space_asked_ > std::chrono::seconds(1)) {
        TERRANE_ASSIGN_OR_RETURN(space_, Disk());
        space_asked_ = now;
      }
      usage = *space_;
      if (usage.free_bytes >= usage.reserve_bytes + needed) {
        // An estimate until the disk is asked again. The data is written three times: to the Raft log, and to the tables
        // as a document and in the oplog.
        space_->free_bytes -= std::min(space_->free_bytes, 3 * needed);
        return absl::OkStatus();
      }
    }
    const auto bytes = [](uint64_t n) { return FormatBytes(static_cast<int64_t>(n)); };
    return MakeStatus(absl::StatusCode::kResourceExhausted, "the disk of ", usage.disk, " has ",
                      bytes(usage.free_bytes), " free, ", bytes(needed), " are needed and ", bytes(usage.reserve_bytes),
                      " are kept in reserve; deletes and moves to other shards still work");
  }

  StoreStatistics Statistics() const override {
    StoreStatistics statistics;
    FillStatistics(*Present(), &statistics);
    statistics.pending_drops = janitor_.Pending();
    statistics.block_cache_bytes = cache_->GetUsage();
    statistics.format = Present()->format();
    return statistics;
  }

  absl::StatusOr<std::vector<CopyOnDisk>> ListCopies() const override { return CopiesOnDisk(*Present()); }

  uint64_t EstimateBytes(CopyId copy, const KeyRange& range) const override {
    return EstimateRange(*Present(), Family::kDocuments, DocumentRange(copy, range));
  }

  absl::StatusOr<std::vector<std::string>> CutKeys(CopyId copy, const KeyRange& range, int pieces,
                                                   uint64_t least_bytes) override {
    TERRANE_ASSIGN_OR_RETURN(const std::shared_ptr<const ReadView> view, Store::View(copy));
    std::vector<std::string> cuts;
    for (const std::string& border : FileBorders(*Present(), DocumentRange(copy, range), pieces, least_bytes)) {
      // A file may begin among the documents of one shard key, or with a deletion.
      const auto next = view->Documents(copy, {border.substr(CopyPrefix(copy).size()), range.max}, /*for_scan=*/true);
      TERRANE_RETURN_IF_ERROR(next->status());
      if (next->Valid() && next->shard_key() > (cuts.empty() ? range.min : cuts.back()))
        cuts.emplace_back(next->shard_key());
    }
    return cuts;
  }

  absl::StatusOr<std::string> MiddleKey(CopyId copy, const KeyRange& range) override {
    TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<const ReadView> view, Store::View(copy));
    std::unique_ptr<DocumentCursor> documents = view->Documents(copy, range, /*for_scan=*/true);
    return FindMiddleKey(*documents, range);
  }

 private:
  std::shared_ptr<Database> Present() const { return database_.Get(); }

  bool IsShortOfSpace() const {
    const DiskUsage disk = Disk().value_or(DiskUsage());
    return disk.free_bytes < std::max(disk.total_bytes / 10, 4 * disk.reserve_bytes);
  }

  absl::Status CheckRoomForACopy() const {
    TERRANE_ASSIGN_OR_RETURN(const DiskUsage disk, Disk());
    const uint64_t needed = Statistics().bytes_on_disk + disk.unflushed_bytes + disk.reserve_bytes;
    if (disk.free_bytes >= needed) return absl::OkStatus();
    return MakeStatus(absl::StatusCode::kResourceExhausted, "the volume of ", disk.disk,
                      " has no hard links, so a copy of the store needs ", FormatBytes(static_cast<int64_t>(needed)),
                      " with the reserve; it has ", FormatBytes(static_cast<int64_t>(disk.free_bytes)), " free");
  }

  absl::Status PrepareIngest(std::span<const SegmentFile> files, const Database& database,
                             std::map<Family, rocksdb::IngestExternalFileArg>* arguments,
                             std::vector<std::string>* links) const {
    const bool has_links = options_.has_hard_links;
    for (const SegmentFile& file : files) {
      std::optional<Family> family = FamilyByName(file.family);
      if (!family) return InvalidArgument("segment file ", file.name, ": there is no family ", file.family);
      std::filesystem::path path = SegmentPath(file.name);
      TERRANE_ASSIGN_OR_RETURN(auto found, FileChecksum(path));
      if (found.first != file.bytes || found.second != file.checksum) {
        return DataLoss("segment file ", path.string(), ": its checksum does not match the log entry");
      }
      // The original stays for replays and for peers. So RocksDB gets a link that it may move, or else makes a copy.
      if (has_links) {
        const std::string link = StrCat(path.string(), ".ingest");
        rocksdb::Env* env = EnvOf(options_.faults);
        env->DeleteFile(link).PermitUncheckedError();
        TERRANE_RETURN_IF_ERROR(FromRocks(env->LinkFile(path.string(), link), "linking a segment file"));
        links->push_back(link);
      }
      rocksdb::IngestExternalFileArg& argument = (*arguments)[*family];
      argument.column_family = database.handle(*family);
      argument.external_files.push_back(has_links ? links->back() : path.string());
      argument.options.move_files = has_links;
      // Otherwise RocksDB would write into the file, and thus into the original.
      argument.options.write_global_seqno = false;
      // No older view reads keys that a copy has yet to get. A file that is hidden from them would be rewritten once they end.
      argument.options.snapshot_consistency = false;
    }
    return absl::OkStatus();
  }

  static absl::Status IngestLinks(const Database& database,
                                  const std::map<Family, rocksdb::IngestExternalFileArg>& arguments) {
    std::vector<rocksdb::IngestExternalFileArg> list;
    list.reserve(arguments.size());
    for (const auto& [family, argument] : arguments) list.push_back(argument);
    return database.Ingest(list);
  }

  const StoreOptions options_;
  std::unique_ptr<Layout> layout_;
  std::shared_ptr<rocksdb::Cache> cache_;
  RareFlush segments_flush_;
  std::mutex compaction_mutex_;  // each step counts on the free space

  mutable std::mutex mutex_;
  mutable std::condition_variable applied_changed_;
  Published<Database> database_;  // replaced under mutex_
  uint64_t applied_ = 0;
  bool interrupted_ = false;
  std::map<std::string, uint64_t> kept_;  // ingested segment files -> position of the log entry

  mutable std::mutex space_mutex_;
  mutable std::optional<DiskUsage> space_;
  mutable MonotonicTime space_asked_{};

  std::shared_ptr<CopyReferenceTable> references_;
  Janitor janitor_;
};

}  // namespace

absl::StatusOr<std::shared_ptr<const ReadView>> Store::View(CopyId copy, Reach reach) {
  TERRANE_ASSIGN_OR_RETURN(CopyReferences references, Reference(copy));
  return View(std::move(references), reach);
}

absl::StatusOr<std::unique_ptr<Store>> Store::Open(StoreOptions options) {
  auto fatal = std::make_shared<FatalHandler>(options.on_fatal, options.on_damage);
  if (options.watch == nullptr) options.watch = std::make_shared<DiskWatch>();
  options.flush_hook = std::make_shared<FlushHook>();
  // The filter of one file may have a MiB or two, and must fit into a part of the cache many times.
  constexpr uint64_t kLeastPartBytes = 16 << 20;
  const auto parts = std::clamp<uint64_t>(options.block_cache_bytes / kLeastPartBytes, 1, 256);
  std::shared_ptr<rocksdb::Cache> cache =
      rocksdb::NewLRUCache(options.block_cache_bytes, static_cast<int>(std::bit_width(parts)) - 1);
  auto layout = std::make_unique<Layout>(options.directory, options.faults);
  TERRANE_ASSIGN_OR_RETURN(bool exists, layout->Exists());
  if (!exists) {
    if (!options.create) return NotFound(options.directory.string(), ": there is no store");
    TERRANE_ASSIGN_OR_RETURN(std::filesystem::path making, layout->BeginCreation());
    TERRANE_RETURN_IF_ERROR(Database::Open(making, options, cache, fatal, /*create=*/true).status());
    TERRANE_RETURN_IF_ERROR(layout->EndCreation());
  }
  TERRANE_ASSIGN_OR_RETURN(std::filesystem::path path, layout->Current());
  TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<Database> database,
                           Database::Open(path, options, cache, fatal, /*create=*/false));
  layout->RemoveLeftovers();
  TERRANE_RETURN_IF_ERROR(MakeDirectories(options.faults, layout->segments()));
  auto store = std::make_unique<StoreImpl>(std::move(options), std::move(layout), std::move(cache), database);
  TERRANE_RETURN_IF_ERROR(store->Recover());
  return store;
}

}  // namespace terrane::storage
