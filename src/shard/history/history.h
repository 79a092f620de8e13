// The recent changes, each with the document that it has replaced. Snapshots learn here what a document was at their time,
// and whether it has changed since. If the history does not know, it says so; it never guesses.
//
// The newest changes are in memory, and the others on disk (disk_history.h). Those of a chunk from before its move come from
// its former owner (arrivals.h).
//
// While no snapshot is open, changes get no entry in the hash table. Without any use of snapshots, they also stay only as
// long as the memory has room. So they cost writes little. A snapshot that names such a past time moves them to the disk, and
// reads them there.
//
// Snapshots outside of transactions are *in use* for a day after the last one. Then the disk gets each change before the
// store makes it durable, and outlasts the process; the log brings the later changes again. A replica that has skipped entries
// asks its peers.
//
// The applier records a change before the store shows it. A reader asks after it has taken its view of the store. So
// each change in the view is in the history too. Replicas may have different histories, because no entry depends on one.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/limits/transaction_limits.h"
#include "shard/history/arrivals.h"
#include "shard/history/disk_history.h"
#include "shard/history/kept_overlays.h"
#include "storage/store.h"

namespace terrane::shard {

// Thread-safe. Uses no clock: all times are hybrid times. Errors are SNAPSHOT_UNAVAILABLE, or CHUNK_MOVING while the
// history of a former owner is on its way. With Reach::kMemory, they may be NeedsWorker().
class History {
 public:
  static constexpr size_t kUsualBytes = size_t{64} << 20;

  struct Options {
    size_t most_bytes = kUsualBytes;  // of memory
    // Called when Wanted() or WantedOfPeers() may have something. Null: nothing is inherited. It must not block, like the next one.
    std::function<void()> on_wanted;
    // Called when Tidy should run soon. Otherwise Record has to wait for the disk. May be null.
    std::function<void()> on_crowded;
    bool asks_peers = false;  // the host serves WantedOfPeers()
  };
  // `store` must outlive this object.
  History(storage::Store* store, Options options);
  History(const History&) = delete;
  ~History();

  // A snapshot begins at about `time`, and may be read for `length`.
  void TurnOn(uint64_t time, std::chrono::milliseconds length);
  // The greatest length for which TurnOn has provided at this time. 0: none.
  std::chrono::milliseconds LengthAt(uint64_t time) const;
  // The same for snapshots that have begun before.
  std::chrono::milliseconds LengthOfOpen(uint64_t time) const;
  // Whether a snapshot has begun shortly before this time.
  bool IsOn(uint64_t time) const;
  // Moves changes to the disk, and frees what no snapshot needs at `time` or later. Call it each second. Blocks.
  void Tidy(uint64_t time);
  size_t bytes() const;

  // ---- for the applier; times of entries never decrease ---------------------------------------------------------------

  // The store has been opened or replaced. It has the entries up to `applied`, and none is later than `time`. Blocks.
  void Begin(Position applied, uint64_t time);
  // Changes up to `time` were not recorded.
  void Miss(uint64_t time);
  // A change may count at an earlier time than that of its entry. Of a document's changes at one time, record the first.
  void Record(OldVersion version, uint64_t entry_time);
  // The changes of all entries up to this one are recorded. Call it before the store gets them.
  void NoteRecorded(Position position) { recorded_position_.store(position.value()); }
  // The chunks that moves are copying to this shard.
  void SetImports(std::vector<Arrivals::Import> imports);
  // A move has brought the range from another shard.
  void NoteArrival(CollectionId collection, const KeyRange& range, uint64_t time,
                   std::optional<Arrivals::Source> source);
  // The part of Tidy that does not block.
  void Expire(uint64_t time);

  // ---- for snapshots --------------------------------------------------------------------------------------------------

  // The first change after `time`, which has the document of that time. Null: there is none.
  absl::StatusOr<SharedVersion> FirstAfter(CollectionId collection, const DocumentPlace& place, uint64_t time,
                                           storage::Reach reach);
  // All documents of the collection that have changed after `time`. Call CheckKept when it has been read.
  absl::StatusOr<std::shared_ptr<Overlay>> OverlayAt(CollectionId collection, uint64_t time, storage::Reach reach);
  absl::Status CheckKept(uint64_t time) const;
  // Appends the collection's old versions whose changes count after `time`, in the order of their entries. Does not block,
  // and needs no TurnOn. False: the memory may lack some, or there are more than `most`; then it appends nothing.
  bool ChangesAfter(CollectionId collection, uint64_t time, size_t most, std::vector<SharedVersion>* versions) const;

  // ---- between the owners of a chunk (history_transfer.cc); all but the first two block -------------------------------

  std::vector<Arrivals::Import> Imports() const;
  std::vector<Arrivals::Want> Wanted() const;
  // For the former owner. All changes that count up to `complete_until` are recorded.
  absl::StatusOr<terrane::v1::ChunkHistory> Export(const terrane::v1::ReadHistoryRequest& request,
                                                   uint64_t complete_until = 0);
  void Inherit(const Arrivals::Want& want, absl::StatusOr<terrane::v1::ChunkHistory> page);
  // Indexes some of the old versions that an import has brought. False: call it again. `indexes` are those of its copy.
  bool IndexAhead(const KeyRange& range, const IndexesOfCopy& indexes);
  // Whether snapshots would have to wait long if the import ended now. `indexes` may be null.
  bool IsBehindImport(CollectionId collection, const KeyRange& range, const IndexesOfCopy* indexes);
  // How many bytes of the chunk's old versions have come, while the switch should wait for more. Otherwise nullopt.
  std::optional<uint64_t> ProgressOfImport(CollectionId collection, const KeyRange& range) const;

  // ---- between the replicas of a shard (history_keeping.cc); all but the first block ----------------------------------

  using AskPeer = std::function<absl::StatusOr<terrane::v1::ChunkHistory>(const terrane::v1::ReadHistoryRequest&)>;
  // Ask it each second too.
  bool WantedOfPeers() const;
  // Fetches the changes that this replica has missed, from the peers that have them.
  void FillGap(std::span<const AskPeer> peers);
  absl::StatusOr<terrane::v1::ChunkHistory> ExportToPeer(const terrane::v1::ReadHistoryRequest& request);

 private:
  using Number = uint64_t;  // of a change; grows by one with each
  struct Change {
    SharedVersion version;
    uint64_t entry_time = 0;
    Number previous = 0;        // the change before it whose document has the same hash; less than first_: none is kept
    uint64_t bytes_before = 0;  // recorded_bytes_ at that time
    bool is_hashed = false;
  };

  // What the memory has lost of one collection: changes up to these times.
  struct Forgotten {
    uint64_t lost_until = 0;
    uint64_t on_disk_until = 0;
  };

  size_t PageBytes() const { return std::clamp<size_t>(options_.most_bytes, 8, kUsualBytes) / 8; }
  Number End() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return first_ + changes_.size(); }
  size_t BytesFrom(Number number) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ForgetOldest() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsInUse() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return used_until_ != 0 && now_ <= used_until_; }
  // Whether changes are kept for long_length_ at this time.
  bool KeepsLong(uint64_t time) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return time <= std::max(used_until_, asked_until_);
  }
  Forgotten ForgottenOf(CollectionId collection) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The shard's own changes after this time are kept.
  uint64_t OwnHorizon(CollectionId collection) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Whether the disk may have a change after `time` that the memory lacks.
  bool NeedsDisk(CollectionId collection, uint64_t time) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // No open snapshot that this shard has heard of has an earlier time.
  uint64_t FirstNeeded() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<uint64_t> HorizonOf(const Arrivals::Question& question) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckReaches(CollectionId collection, const KeyRange& range, uint64_t time)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  SharedVersion FirstInMemory(CollectionId collection, const DocumentPlace& place, uint64_t time) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Number FirstEntryAfter(uint64_t time) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Passes the collection's changes after `time` to `take`, from `next` on, which it advances. It releases the mutex in
  // between, so check the horizon afterwards. False: `take` has said so, or some are only on disk.
  bool VisitInMemory(CollectionId collection, uint64_t time, Number* next,
                     absl::FunctionRef<bool(const SharedVersion&)> take) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Null: more than `most` changes are new to it, or some are only on disk.
  absl::StatusOr<std::shared_ptr<Overlay>> OverlayInMemory(CollectionId collection, uint64_t time, size_t most);
  // False: the changes do not fit into one page, or some are only on disk.
  bool ExportFromMemory(const terrane::v1::ReadHistoryRequest& request, terrane::v1::ChunkHistory* page);
  // Stores the changes of the page. Those without a collection belong to this one. Returns their size.
  absl::StatusOr<uint64_t> AddPage(CollectionId collection, terrane::v1::ChunkHistory* page);
  // Null: the import has brought little or nothing.
  std::shared_ptr<DiskHistory> DiskOfLargeImport(CollectionId collection, const KeyRange& range) const;

  // history_keeping.cc
  void TakeOverUse(const terrane::v1::SnapshotUse& use) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Of what `saved` says about lost changes and arrivals, only the part up to the time `until` counts.
  void TakeOverHorizons(const terrane::v1::SavedHistory& saved, uint64_t until) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  terrane::v1::SnapshotUse Use() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns the position up to which the table of an earlier process has the changes; 0: there is none.
  Position Resume();
  // While snapshots are in use, makes all recorded changes outlast the process. The result describes the disk.
  absl::StatusOr<terrane::v1::SavedHistory> Save();
  void SaveIfInUse();
  absl::Status FillGapFrom(const AskPeer& peer);

  // Writes the oldest changes to the disk, until those that it lacks have no more than so many bytes.
  // It forgets those that no open snapshot needs, unless `asked` is a time that needs them.
  absl::Status Spill(size_t kept_bytes, uint64_t asked = UINT64_MAX);
  absl::Status AddToDisk(std::span<const SharedVersion> versions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(disk_mutex_);
  // Drops it after this error. Returns the error for snapshots.
  absl::Status GiveUpDisk(const absl::Status& why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(disk_mutex_);
  void DropDisk() ABSL_EXCLUSIVE_LOCKS_REQUIRED(disk_mutex_);
  // disk_ changes only under both mutexes, so either is enough to read it.
  DiskHistory* Disk() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(disk_mutex_) { return ABSL_TS_UNCHECKED_READ(disk_).get(); }

  storage::Store& store_;
  const Options options_;
  const std::shared_ptr<KeptOverlays> overlays_ = std::make_shared<KeptOverlays>(options_.most_bytes / 2);
  std::atomic<uint64_t> recorded_position_{0};
  std::atomic<uint64_t> newest_time_{0};  // no change counts later, whether it is recorded, missed or inherited
  bool has_begun_ = false;                // only for the applier
  Mutex disk_mutex_;                      // held while the disk changes; comes before mutex_
  mutable Mutex mutex_;
  uint64_t now_ ABSL_GUARDED_BY(mutex_) = 0;  // the latest time of Expire
  uint64_t on_until_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t needed_until_ ABSL_GUARDED_BY(mutex_) = 0;  // a snapshot may be open until then; later, memory is enough
  uint64_t long_until_ ABSL_GUARDED_BY(mutex_) = 0;    // the same for those that last longer than a transaction
  uint64_t used_until_ ABSL_GUARDED_BY(mutex_) = 0;    // those are in use until then
  uint64_t asked_until_ ABSL_GUARDED_BY(mutex_) = 0;  // one that only a later owner has heard of may be open until then
  std::chrono::milliseconds long_length_ ABSL_GUARDED_BY(mutex_){0};
  uint64_t missed_until_ ABSL_GUARDED_BY(mutex_) = 0;  // see Miss
  bool is_gap_new_ ABSL_GUARDED_BY(mutex_) = false;    // the peers have yet to be asked for those changes
  uint64_t peers_asked_ ABSL_GUARDED_BY(mutex_) = 0;   // now_ at that time
  Forgotten of_all_ ABSL_GUARDED_BY(mutex_);           // holds for each collection, beside the next field
  absl::flat_hash_map<uint32_t, Forgotten> forgotten_ ABSL_GUARDED_BY(mutex_);
  // The disk may have lost changes up to this time, also inherited ones.
  uint64_t dropped_until_ ABSL_GUARDED_BY(mutex_) = 0;
  // dropped_until_ as the next process would read it, so the disk must keep the rest. Unset: the table is not kept.
  std::optional<uint64_t> saved_dropped_until_ ABSL_GUARDED_BY(mutex_);
  uint64_t saved_position_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_unsaved_ ABSL_GUARDED_BY(mutex_) = false;       // something has changed that the log would not bring again
  uint64_t inherited_until_ ABSL_GUARDED_BY(mutex_) = 0;  // no inherited change is later
  uint64_t unhashed_until_ ABSL_GUARDED_BY(mutex_) = 0;   // newest_ lacks changes up to this time
  Number unhashed_end_ ABSL_GUARDED_BY(mutex_) = 0;       // those come before this one
  std::deque<Change> changes_ ABSL_GUARDED_BY(mutex_);    // in the order of their entries
  Number first_ ABSL_GUARDED_BY(mutex_) = 1;              // of changes_.front()
  Number spilled_ ABSL_GUARDED_BY(mutex_) = 1;            // the disk has the changes before this one; at least first_
  uint64_t recorded_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::flat_hash_map<uint64_t, Number> newest_ ABSL_GUARDED_BY(mutex_);  // by the hash of a document's key
  bool is_crowded_ ABSL_GUARDED_BY(mutex_) = false;  // on_crowded has been called since the last Tidy
  Arrivals arrivals_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<DiskHistory> disk_ ABSL_GUARDED_BY(mutex_);  // null: it is not needed
};

}  // namespace terrane::shard
