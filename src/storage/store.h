// All data of a replica of a shard, in a RocksDB database: documents, index entries, retry records, oplog and state.
// docs/internals/data-layout.md describes the keys. Only this library uses RocksDB.
//
// Only the apply thread writes, through ApplyBatch, Ingest and TrimOplog, and the store's janitor, which removes copies
// that can no longer be read. Any thread may read, through ReadView.
//
// The directory contains:
//   current        name of the database in use; replaced by renaming
//   db-<n>/        the database; an installed checkpoint becomes db-<n+1>
//   segments/      segment files that are being built, or are kept in case an entry must be applied again
//   scratch-<n>/   a table that belongs to no replica's state (scratch.h). A start removes it, unless it is kept
//
// The first error in the background ends the process (StoreOptions::on_fatal). After a full disk, RocksDB would
// continue by itself, and version 7.8 has bugs there. So its files never take the last room (file_room.h). If damage
// (kDataLoss) is found while running, the owner can repair it instead (StoreOptions::on_damage).
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/runtime/executor.h"
#include "storage/apply_batch.h"
#include "storage/digest.h"
#include "storage/read_view.h"
#include "storage/scratch.h"
#include "storage/segment.h"
#include "storage/table_files.h"

namespace terrane::storage {

class DiskWatch;
class FlushHook;
class StoreDisk;

// The newest format that this program knows (docs/internals/data-layout.md). It refuses directories with a newer one.
inline constexpr uint32_t kFormatVersion = 2;

struct DiskUsage {
  std::string disk;  // the directory for which it was called
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;  // when the store has written what it has in memory
  uint64_t reserve_bytes = 0;
  uint64_t unflushed_bytes = 0;  // what it has in memory

  // Large writes are refused a little above the reserve.
  bool IsFull() const { return free_bytes < reserve_bytes + reserve_bytes / 8; }
};

struct StoreOptions {
  std::filesystem::path directory;
  bool create = true;   // create it if it is missing
  uint32_t format = 1;  // of a new store; an existing one keeps its own
  uint64_t block_cache_bytes = 64 << 20;
  uint64_t write_buffer_bytes = 32 << 20;  // for each memtable of each family
  uint64_t table_file_bytes = 64 << 20;    // of the files that compactions write
  int cores = 2;                           // of the process; flushes and compactions take up to half of them
  bool has_hard_links = true;              // false: the volume has none (hard_links.h), so files are copied
  // Writes are refused if there is less free space than this. 0: 2 % of the disk, at least 256 MiB (or a quarter of a
  // smaller disk) and at most 1 GiB.
  uint64_t disk_reserve_bytes = 0;
  // Parts of a copy with less than `least_file_drop_bytes` are removed key by key, in batches of this size with pauses between.
  size_t drop_batch_keys = 2000;
  std::chrono::milliseconds drop_pause{5};
  uint64_t least_file_drop_bytes = 16 << 20;
  // Memory for sorting the second index of a segment's retry records.
  size_t segment_sort_bytes = 32 << 20;
  // Called at most once, on any thread, for the first I/O error in the background. Null: logs the error and ends the
  // process with exit code 70. If the function returns, as in tests, all writes fail.
  std::function<void(const absl::Status&)> on_fatal;
  // Called on any thread when a read, a write or background work finds damage: kDataLoss, but not other I/O errors.
  // Must not block. Returns true if the owner will replace the state of this store. Until then reads
  // return kDataLoss, and nothing is written. If it returns false or is null, a damaged read returns kDataLoss, and a
  // failed write or background work calls on_fatal.
  std::function<bool(const absl::Status&)> on_damage;
  // For tests: replaces the question to the operating system.
  std::function<DiskUsage()> disk_usage;
  // For tests and benchmarks: a disk with faults (store_disk.h).
  std::shared_ptr<StoreDisk> faults;
  // Measures how long the store waits for its disk. May be null.
  std::shared_ptr<DiskWatch> watch;
  // Set by Store::Open.
  std::shared_ptr<FlushHook> flush_hook;
};

struct StoreStatistics {
  uint64_t bytes_on_disk = 0;  // size of the files in use
  uint64_t level0_files = 0;   // the greatest number in a family that segments are added to
  uint64_t compaction_debt_bytes = 0;
  double compaction_lag = 0;  // from 0, compactions keep up, to 1, where RocksDB begins to stall writes
  bool is_stalled = false;
  uint64_t memtable_bytes = 0;
  uint64_t oplog_bytes = 0;  // an estimate
  Position first_oplog_position;
  uint64_t pending_drops = 0;
  uint64_t block_cache_bytes = 0;  // in use
  uint32_t format = 1;
};

struct CompactWish {
  // Compacts only if so much of the files is deleted data. 0: in any case.
  uint64_t least_percent = 0;
  // At least those that are not deleted, with their keys. The rest of the files is taken for garbage.
  uint64_t documents = 0;
  uint64_t document_bytes = 0;
  std::function<bool()> cancelled;  // asked between steps; may be null
  // Older views keep deleted data. It waits so long for their end.
  std::chrono::milliseconds patience{0};
};
struct CompactResult {
  bool worked = false;
  uint64_t freed_bytes = 0;
};

struct CopyOnDisk {
  CopyId copy;
  uint64_t bytes = 0;  // an estimate
};

struct KeptSegmentFile {
  std::string name;
  Position position;  // of the entry that added it; 0: from an old program that did not store it
};

class Store {
 public:
  // Opens or creates the directory. Errors:
  //   kNotFound            it is missing and `create` is false, or a file that it needs is missing
  //   kFailedPrecondition  it was written by a newer version, or another process uses it
  //   kDataLoss            it is damaged; the message names the file
  static absl::StatusOr<std::unique_ptr<Store>> Open(StoreOptions options);
  virtual ~Store() = default;

  // Position of the last committed batch. After a restart, that of the last one that has survived. Thread-safe, cheap.
  virtual Position AppliedPosition() const = 0;
  // Blocks until the applied position is greater than `position`, the time is over, or Interrupt is called. Returns the
  // applied position. Thread-safe.
  virtual Position WaitAppliedBeyond(Position position, std::chrono::milliseconds timeout) const = 0;
  // Ends all running and later waits, for a clean stop.
  virtual void Interrupt() = 0;

  virtual std::unique_ptr<ApplyBatch> NewBatch() = 0;
  // For the apply thread: a pool that queries cannot occupy, with enough threads to keep a disk busy. Valid until the state
  // is replaced. Null: there is none.
  virtual Executor* ApplyHelpers() { return nullptr; }
  // Whether recent reads have waited for the disk, and not only for the kernel's cache. Thread-safe, cheap.
  virtual bool IsDiskSlow() const { return false; }

  // kNotFound: a copy is being dropped. Copies without data are allowed.
  virtual absl::StatusOr<CopyReferences> Reference(std::span<const CopyId> copies) = 0;
  absl::StatusOr<CopyReferences> Reference(CopyId copy) { return Reference(std::span<const CopyId>(&copy, 1)); }
  // The current state, for reading the referenced copies. Oplog and state can always be read. Never fails.
  virtual std::shared_ptr<const ReadView> View(CopyReferences references, Reach reach) = 0;
  std::shared_ptr<const ReadView> View(CopyReferences references) { return View(std::move(references), Reach::kDisk); }
  std::shared_ptr<const ReadView> View() { return View(CopyReferences()); }
  // The same without a snapshot, which would take RocksDB's central lock. Use it for one GetDocument.
  virtual std::shared_ptr<const ReadView> ViewForOneRead(CopyReferences references, Reach reach) {
    return View(std::move(references), reach);
  }
  // Takes the reference and the view.
  absl::StatusOr<std::shared_ptr<const ReadView>> View(CopyId copy, Reach reach = Reach::kDisk);

  // Makes all committed batches durable and returns the position of the last one. Blocks until everything in memory is
  // written to the disk. Thread-safe.
  virtual absl::StatusOr<Position> MakeDurable() = 0;
  // Begins to make all committed batches durable, and returns the position up to which they are durable now. Does not
  // wait for the disk. Thread-safe.
  virtual absl::StatusOr<Position> MakeDurableSoon() { return MakeDurable(); }

  // Writes the whole state, as of AppliedPosition(), into `directory`, as plain files. The directory must exist, be
  // empty, and be on the same disk, because the files are hard links. Call it on the apply thread. A volume without hard links
  // gets copies; kResourceExhausted: it has no room for them.
  virtual absl::Status TakeCheckpoint(const std::filesystem::path& directory) = 0;
  // Replaces the whole state by such a directory. Links or copies its files, so the directory can be removed
  // afterwards. Atomic and durable. After a crash it may be repeated with the same directory. Existing views keep
  // showing the old state. Call it on the apply thread, without an open batch. Waiting drops are forgotten; the new
  // state says which are due.
  virtual absl::Status InstallCheckpoint(const std::filesystem::path& directory) = 0;
  // The same with an empty state. The old files are deleted when their last reader has gone.
  virtual absl::Status Clear() { return absl::UnimplementedError("this store has no files"); }
  // Runs `wait` while the database changes no file, so that they can be copied one by one. First waits for running
  // compactions. Reads and batches continue; all that needs a file waits. Thread-safe.
  virtual absl::Status WhileFilesRest(const std::function<void()>& wait) {
    wait();
    return absl::OkStatus();
  }
  // Allows writes again after `on_damage` has returned true, as if it had returned false.
  virtual void TolerateDamage() {}

  // ---- segments ----
  // `label` becomes part of the file names, such as "m7-a1". Thread-safe.
  virtual absl::StatusOr<std::unique_ptr<SegmentWriter>> NewSegment(CopyId copy, std::string_view label) = 0;
  // Adds the files to the database, all families in one atomic step, durably. The original files are kept. Everything
  // before is made durable first: otherwise, after a crash, entries would be applied again on top of later data (trap
  // T61). So call MakeDurable on another thread shortly before, and this will not take long.
  //
  // Call it on the apply thread, without an open batch that contains changes. Then write digest and progress in the
  // next batch, with ApplyBatch::MarkIngested. Adding the same files again has no further effect. Apart from that, the
  // copy must never have contained any of the keys. Older views may show them too.
  //
  // kNotFound: a file is missing. kDataLoss: its size or checksum is wrong. In both cases nothing was added.
  virtual absl::Status Ingest(std::span<const SegmentFile> files) = 0;
  // The same on any thread, while the apply thread continues, and without making anything else durable. The caller must
  // make sure that no entry before this call changes the copy's documents, and that no later one does until it returns.
  virtual absl::Status IngestAside(std::span<const SegmentFile> files) { return Ingest(files); }
  // Added files that are still kept: for applying their entry again here, and for peers that have not applied it yet.
  virtual std::vector<KeptSegmentFile> KeptSegmentFiles() const = 0;
  // Removes kept files of entries up to `position`, because no peer needs them any more. First makes their effect
  // durable, so that this replica does not need them either. Cheap if there are none, otherwise blocks for a sync.
  // Thread-safe.
  // A busy store may leave them to a later call (rare_flush.h).
  virtual absl::Status ForgetSegmentFiles(Position position) = 0;
  // Removes the copy's segment files that were never added. Call it when the import has ended.
  virtual void RemoveSegmentFiles(CopyId copy) = 0;
  // The same for every file that is not kept and for which `garbage` returns true. Thread-safe.
  virtual void RemoveSegmentFiles(const std::function<bool(std::string_view name)>& garbage) = 0;
  // Whether the file is here, complete and correct. Reads the whole file. Thread-safe.
  virtual bool HasSegmentFile(const SegmentFile& file) const = 0;
  // Receives the file from another replica. Only one receiver for each name at a time. Thread-safe.
  virtual absl::StatusOr<std::unique_ptr<SegmentReceiver>> ReceiveSegmentFile(const SegmentFile& file) = 0;
  virtual std::filesystem::path SegmentPath(std::string_view name) const = 0;

  // An empty table on the same disk. Thread-safe.
  virtual absl::StatusOr<std::unique_ptr<Scratch>> NewScratch() = 0;
  // The table that an earlier process has kept (Scratch::Keep). Null: there is none. Call it once.
  virtual absl::StatusOr<std::unique_ptr<Scratch>> OpenKeptScratch() { return nullptr; }
  // From now on, committed batches become durable only after a later call of `prepare`, except when the store is closed. It
  // runs on any thread, and may block, but not for the store. Null ends the calls, and waits for a running one.
  virtual void BeforeDurable(const std::function<void()>& /*prepare*/) {}

  // ---- removal ----
  // Removes a whole copy, or the part of it in `range`. Commit the entry that made it unreadable before. The janitor
  // does the work and calls `done` on its thread, unless the store is closed or a checkpoint is installed before. Not
  // remembered after a restart: call it again for everything that the state names. May be repeated. Thread-safe.
  //
  // For a whole copy there are no new references from now on. Its files are removed when the last reference is
  // released, in much less than a second whatever their size. A part of a copy is removed together with its index entries
  // and the second index of its retry records (trap T62: otherwise they would return to life if the data came back). Open
  // views do not see the removal. A part of a large copy may first wait for further parts, so that they share the pass over
  // its indexes (janitor.h).
  virtual void ScheduleDrop(CopyId copy, std::optional<KeyRange> range, std::function<void(absl::Status)> done) = 0;
  // Says whether other parts of the copy are about to leave too. Call it before ScheduleDrop of a part.
  virtual void ExpectMoreDrops(CopyId /*copy*/, bool /*expected*/) {}
  // The removal of parts calls `pace` after each small piece of work, with the bytes whose copying would be as much work. It
  // may wait until `stopped` returns true. Null ends the calls, and waits for a running one.
  using RemovalPace = std::function<void(int64_t bytes, const std::function<bool()>& stopped)>;
  virtual void PaceRemovals(const RemovalPace& /*pace*/) {}
  // The same for a whole copy, but its retry records stay until a ScheduleDrop. Read them with CopyReferences::ForRetries.
  virtual void ScheduleDropOfDocuments(CopyId copy, std::function<void(absl::Status)> done) = 0;

  // Removes oplog entries before `position`. Reading them is refused from then on. The disk space is free after the next
  // call for which they are durably removed. Do not call it while a batch is applied.
  virtual absl::Status TrimOplog(Position position) = 0;
  virtual Position FirstOplogPosition() const = 0;

  // Rewrites files without their deleted data. Blocks. Thread-safe. kResourceExhausted: a step needs more space than is
  // free. A store without files has nothing to do.
  virtual absl::StatusOr<CompactResult> Compact(const CompactWish&) { return CompactResult(); }

  // ---- queries ----
  virtual absl::StatusOr<DiskUsage> Disk() const = 0;
  // kResourceExhausted: after writing `needed` bytes there would be less free space than the reserve. The message names
  // the disk, its free space and the space needed. Asks the operating system at most once a second. Thread-safe, cheap.
  virtual absl::Status CheckSpace(uint64_t needed) const = 0;
  virtual StoreStatistics Statistics() const = 0;
  // Of the present database. Cheap.
  virtual TableFiles Tables() const { return {}; }
  // All copies that have a key in any family. Blocks on the disk. The time grows with the number of copies, not of
  // documents.
  virtual absl::StatusOr<std::vector<CopyOnDisk>> ListCopies() const = 0;
  // Estimated size of the documents in the range.
  virtual uint64_t EstimateBytes(CopyId copy, const KeyRange& range) const = 0;
  // Estimated size of one index of the copy.
  virtual uint64_t EstimateIndexBytes(CopyId, uint32_t /*index*/) const { return 0; }
  // Ascending shard keys inside the range that divide its documents into at most `pieces` similar ones, of about `least_bytes`
  // on disk or more. It looks only at the borders of files, so it is quick, and a small range gets none. Blocks on the disk.
  virtual absl::StatusOr<std::vector<std::string>> CutKeys(CopyId /*copy*/, const KeyRange& /*range*/, int /*pieces*/,
                                                           uint64_t /*least_bytes*/) {
    return std::vector<std::string>();
  }
  // A shard key near the middle of the range's data. There are documents before it and from it on. kFailedPrecondition:
  // the range contains only one shard key, or none.
  virtual absl::StatusOr<std::string> MiddleKey(CopyId copy, const KeyRange& range) = 0;
};

// Computes the digest of what is really on disk, by hashing every document and retry record of the range. `pace` is
// called after every few MB, with the bytes since its last call. Its error ends the scan.
absl::StatusOr<ChunkDigest> ScanDigest(const ReadView& view, CopyId copy, const KeyRange& range,
                                       const std::function<absl::Status(uint64_t)>& pace = nullptr);

}  // namespace terrane::storage
