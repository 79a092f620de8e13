// The recent changes, each with the document that it has replaced. Snapshots learn here what a document was at their time,
// and whether it has changed since. If the history does not know, it says so; it never guesses.
//
// The newest changes are in memory, and the others on disk (disk_history.h). Those of a chunk from before its move are with
// its former owner (arrivals.h). Nothing survives the process.
//
// While no snapshot is in use, changes stay only as long as half of the memory has room, and get no entry in its hash table. So they cost
// writes little. A snapshot that names such a past time moves them to the disk, and reads them there.
//
// The applier records a change before the store shows it. A reader asks after it has taken its view of the store. So
// each change in the view is in the history too. Replicas may have different histories, because no entry depends on one.
#pragma once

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
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/limits/transaction_limits.h"
#include "shard/history/arrivals.h"
#include "shard/history/disk_history.h"
#include "storage/store.h"

namespace terrane::shard {

// Thread-safe. Uses no clock: all times are hybrid times. Errors are SNAPSHOT_UNAVAILABLE, or CHUNK_MOVING while the
// history of a former owner is on its way. With Reach::kMemory, they may be NeedsWorker().
class History {
 public:
  static constexpr size_t kUsualBytes = size_t{64} << 20;

  struct Options {
    size_t most_bytes = kUsualBytes;  // of memory
    // Called when Wanted() has something. Null: nothing is inherited. It must not block, like the next one.
    std::function<void()> on_wanted;
    // Called when Tidy should run soon. Otherwise Record has to wait for the disk. May be null.
    std::function<void()> on_crowded;
  };
  // `store` must outlive this object.
  History(storage::Store* store, Options options) : store_(*store), options_(std::move(options)) {}

  // A snapshot begins at about `time`, and may be read for `length`.
  void TurnOn(uint64_t time, std::chrono::milliseconds length);
  // The greatest length for which TurnOn has provided at this time. 0: none.
  std::chrono::milliseconds LengthAt(uint64_t time) const;
  // The same for snapshots that have begun before.
  std::chrono::milliseconds LengthOfOpen(uint64_t time) const;
  // Whether snapshots were in use shortly before this time.
  bool IsOn(uint64_t time) const;
  // Moves changes to the disk, and frees what no snapshot needs at `time` or later. Blocks.
  void Tidy(uint64_t time);
  size_t bytes() const;

  // ---- for the applier; times of entries never decrease ---------------------------------------------------------------

  // Changes up to `time` were not recorded.
  void Miss(uint64_t time);
  // A change may count at an earlier time than that of its entry. Of a document's changes at one time, record the first.
  void Record(OldVersion version, uint64_t entry_time);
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

  // ---- between the owners of a chunk (history_transfer.cc); the last two block ----------------------------------------

  std::vector<Arrivals::Want> Wanted() const;
  // For the former owner.
  absl::StatusOr<terrane::v1::ChunkHistory> Export(const terrane::v1::ReadHistoryRequest& request);
  void Inherit(const Arrivals::Want& want, absl::StatusOr<terrane::v1::ChunkHistory> page);

 private:
  using Number = uint64_t;  // of a change; grows by one with each
  struct Change {
    SharedVersion version;
    uint64_t entry_time = 0;
    Number previous = 0;        // the change before it whose document has the same hash; less than first_: none is kept
    uint64_t bytes_before = 0;  // recorded_bytes_ at that time
    bool is_hashed = false;
  };

  Number End() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return first_ + changes_.size(); }
  size_t BytesFrom(Number number) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ForgetOldest() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // No open snapshot that this shard has heard of has an earlier time.
  uint64_t FirstNeeded() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<uint64_t> HorizonOf(const Arrivals::Question& question) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckReaches(CollectionId collection, const KeyRange& range, uint64_t time)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  SharedVersion FirstInMemory(CollectionId collection, const DocumentPlace& place, uint64_t time) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  // nullopt: there are more than `most`, or some are only on disk.
  absl::StatusOr<std::optional<std::vector<SharedVersion>>> AllInMemory(CollectionId collection, uint64_t time,
                                                                        size_t most);
  // Writes the oldest changes to the disk, until those that it lacks have no more than so many bytes.
  // It forgets those that no open snapshot needs, unless `asked` is a time that needs them.
  absl::Status Spill(size_t kept_bytes, uint64_t asked = UINT64_MAX);
  absl::Status AddToDisk(std::span<const SharedVersion> versions) ABSL_EXCLUSIVE_LOCKS_REQUIRED(disk_mutex_);
  void DropDisk() ABSL_EXCLUSIVE_LOCKS_REQUIRED(disk_mutex_);
  // disk_ changes only under both mutexes, so either is enough to read it.
  DiskHistory* Disk() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(disk_mutex_) { return ABSL_TS_UNCHECKED_READ(disk_).get(); }

  storage::Store& store_;
  const Options options_;
  Mutex disk_mutex_;  // held while the disk changes; comes before mutex_
  mutable Mutex mutex_;
  uint64_t now_ ABSL_GUARDED_BY(mutex_) = 0;  // the latest time of Expire
  uint64_t on_until_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t needed_until_ ABSL_GUARDED_BY(mutex_) = 0;  // a snapshot may be open until then; later, memory is enough
  uint64_t long_until_ ABSL_GUARDED_BY(mutex_) = 0;    // the same for those that last longer than a transaction
  std::chrono::milliseconds long_length_ ABSL_GUARDED_BY(mutex_){0};
  uint64_t horizon_ ABSL_GUARDED_BY(mutex_) = 0;  // this shard's own changes after this time are kept
  // The disk may have lost changes up to this time, also inherited ones.
  uint64_t dropped_until_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t only_disk_until_ ABSL_GUARDED_BY(mutex_) = 0;  // memory lacks changes up to this time that the disk has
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
