#include "shard/history/history.h"

#include <algorithm>

#include "common/base/error_kind.h"
#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "net/rpc/transaction_errors.h"
#include "shard/history/memory_overlay.h"
#include "shard/history/not_yet_at_hand.h"
#include "shard/request_gate.h"
#include "shard/state/latches.h"

namespace terrane::shard {
namespace {

// TurnOn provides for the snapshots that begin within this time.
constexpr std::chrono::seconds kTurnedOnAhead{30};
// Snapshots come in series, and a shard may miss the beginning of one.
constexpr std::chrono::minutes kOnAfterASnapshot{10};
constexpr size_t kBytesOfAChange = 224;  // beside its texts
constexpr size_t kSpilledAtOnce = size_t{1} << 20;
// A search sorts the changes that it takes from memory. If there are more, it reads them from the disk.
constexpr size_t kMostSortedChanges = 8192;
constexpr uint64_t kReadAtOnce = 256;  // changes that a reader visits while the applier waits

uint64_t HashOf(CollectionId collection, const DocumentPlace& place) {
  return DocumentLatch(CopyId(collection.value()), place.first, place.second);
}

uint64_t Before(uint64_t time, std::chrono::milliseconds length) {
  return time - std::min(time, HybridSpan(length));
}

// Old versions give way before the writes of clients do.
bool IsShortOfSpace(const storage::Store& store) {
  const absl::StatusOr<storage::DiskUsage> disk = store.Disk();
  return disk.ok() && disk->free_bytes < disk->reserve_bytes + disk->reserve_bytes / 2;
}

absl::Status DoesNotReachBack() {
  return rpc::SnapshotUnavailable("the shard's history does not reach back to the time of the snapshot");
}

}  // namespace

void History::TurnOn(uint64_t time, std::chrono::milliseconds length) {
  const MutexLock lock(mutex_);
  const uint64_t until = time + HybridSpan(length + kTurnedOnAhead);
  needed_until_ = std::max(needed_until_, until);
  on_until_ = std::max({on_until_, until, time + HybridSpan(kOnAfterASnapshot)});
  if (length <= kTransactionLifetime) return;
  long_until_ = std::max(long_until_, until);
  long_length_ = length;
}

std::chrono::milliseconds History::LengthAt(uint64_t time) const {
  const MutexLock lock(mutex_);
  if (time + HybridSpan(long_length_) <= long_until_) return long_length_;
  return time + HybridSpan(kTransactionLifetime) <= needed_until_ ? kTransactionLifetime : std::chrono::seconds(0);
}

std::chrono::milliseconds History::LengthOfOpen(uint64_t time) const {
  const MutexLock lock(mutex_);
  if (time <= long_until_) return long_length_;
  return time <= needed_until_ ? kTransactionLifetime : std::chrono::seconds(0);
}

bool History::IsOn(uint64_t time) const {
  const MutexLock lock(mutex_);
  return time <= on_until_;
}

size_t History::bytes() const {
  const MutexLock lock(mutex_);
  return BytesFrom(first_);
}

size_t History::BytesFrom(Number number) const {
  return number == End() ? 0 : recorded_bytes_ - changes_[number - first_].bytes_before;
}

void History::Miss(uint64_t time) {
  const MutexLock lock(mutex_);
  horizon_ = std::max(horizon_, time);
}

void History::Record(OldVersion version, uint64_t entry_time) {
  const size_t bytes = kBytesOfAChange + version.bytes();
  auto shared = std::make_shared<const OldVersion>(std::move(version));
  MutexLock lock(mutex_);
  const bool is_hashed = entry_time <= on_until_;
  Number previous = 0;
  if (is_hashed) {
    previous = std::exchange(newest_[HashOf(shared->collection, shared->place())], End());
  } else {
    unhashed_until_ = std::max(unhashed_until_, shared->time);
    unhashed_end_ = End() + 1;
  }
  changes_.push_back({std::move(shared), entry_time, previous, recorded_bytes_, is_hashed});
  recorded_bytes_ += bytes;
  const size_t most = options_.most_bytes;
  if (entry_time <= needed_until_ && BytesFrom(spilled_) > most) {
    lock.unlock();
    const absl::Status spilled = Spill(most - std::min(most / 2, kSpilledAtOnce));
    lock.lock();
    if (!spilled.ok()) needed_until_ = long_until_ = 0;  // the next snapshot tries the disk again
  }
  // The first snapshot finds room, so that the applier need not wait for the disk.
  while (BytesFrom(first_) > (entry_time <= needed_until_ ? most : most / 2)) ForgetOldest();
  if (entry_time <= needed_until_ && BytesFrom(spilled_) > most - most / 4 && options_.on_crowded &&
      !std::exchange(is_crowded_, true))
    options_.on_crowded();
}

void History::ForgetOldest() {
  const OldVersion& oldest = *changes_.front().version;
  if (changes_.front().is_hashed) {
    const auto newest = newest_.find(HashOf(oldest.collection, oldest.place()));
    if (newest->second == first_) newest_.erase(newest);
    if (newest_.empty()) newest_.rehash(0);
  }
  uint64_t& missing_until = first_ < spilled_ ? only_disk_until_ : horizon_;
  missing_until = std::max(missing_until, oldest.time);
  changes_.pop_front();
  spilled_ = std::max(spilled_, ++first_);
}

uint64_t History::FirstNeeded() const {
  return now_ <= long_until_ ? Before(now_, long_length_)
                             : std::max(Before(now_, kTransactionLifetime), unhashed_until_);
}

void History::NoteArrival(CollectionId collection, const KeyRange& range, uint64_t time,
                          std::optional<Arrivals::Source> source) {
  const MutexLock lock(mutex_);
  arrivals_.Add(collection, range, time, options_.on_wanted ? std::move(source) : std::nullopt);
}

void History::Expire(uint64_t time) {
  const MutexLock lock(mutex_);
  now_ = std::max(now_, time);
  const uint64_t first_kept = Before(time, time <= long_until_ ? long_length_ : kTransactionLifetime);
  const uint64_t first_in_memory = std::min(first_kept, Before(time, kUsualSnapshotLifetime));
  while (!changes_.empty() && changes_.front().version->time < first_in_memory) ForgetOldest();
  // A shard may hear of a long snapshot only after the arrival. Its former owner then still has what that needs.
  horizon_ = std::max(horizon_, arrivals_.ForgetBefore(Before(time, kLongestSnapshotLifetime)));
  if (disk_ == nullptr) return;
  dropped_until_ = std::max(dropped_until_, std::min(first_kept, disk_->latest()));
  disk_->ForgetBefore(dropped_until_);
}

void History::Tidy(uint64_t time) {
  Expire(time);
  MutexLock lock(mutex_);
  const bool is_crowded = std::exchange(is_crowded_, false);
  lock.unlock();
  if (is_crowded) Spill(options_.most_bytes / 2).IgnoreError();
  const MutexLock changing(disk_mutex_);
  lock.lock();
  const bool is_unneeded = disk_ != nullptr && disk_->latest() <= dropped_until_;
  const bool has_disk = disk_ != nullptr;
  lock.unlock();
  if (is_unneeded || (has_disk && IsShortOfSpace(store_))) DropDisk();
}

absl::Status History::Spill(size_t kept_bytes, uint64_t asked) {
  MutexLock lock(mutex_);
  if (const uint64_t first_needed = FirstNeeded(); asked >= first_needed) {
    while (!changes_.empty() && changes_.front().version->time <= first_needed) {
      ForgetOldest();
      if (first_ % kReadAtOnce != 0) continue;
      lock.unlock();
      lock.lock();
    }
  }
  const uint64_t until = recorded_bytes_ - std::min<uint64_t>(recorded_bytes_, kept_bytes);
  lock.unlock();
  while (true) {
    const MutexLock changing(disk_mutex_);
    std::vector<SharedVersion> versions;
    lock.lock();
    Number next = spilled_;
    for (; next < End() && changes_[next - first_].bytes_before < until &&
           BytesFrom(spilled_) - BytesFrom(next) < kSpilledAtOnce;
         ++next)
      versions.push_back(changes_[next - first_].version);
    lock.unlock();
    if (versions.empty()) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(AddToDisk(versions));
    lock.lock();
    spilled_ = std::max(spilled_, next);
    lock.unlock();
  }
}

absl::Status History::AddToDisk(std::span<const SharedVersion> versions) {
  const auto add = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(disk_mutex_) -> absl::Status {
    if (IsShortOfSpace(store_)) return absl::ResourceExhaustedError("it is nearly full");
    if (Disk() == nullptr) {
      TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<storage::Scratch> scratch, store_.NewScratch());
      const MutexLock lock(mutex_);
      disk_ = std::make_shared<DiskHistory>(std::move(scratch));
    }
    return Disk()->Add(versions);
  };
  absl::Status status = add();
  if (status.ok()) return status;
  if (Disk() != nullptr)
    LogWarn("shard", "drops the old versions on disk, so old snapshots fail", {{"status", status}});
  DropDisk();
  return rpc::SnapshotUnavailable(StrCat("the shard cannot keep old versions on its disk: ", MessageOf(status)));
}

void History::DropDisk() {
  std::shared_ptr<DiskHistory> dropped;  // its files are removed without the lock
  const MutexLock lock(mutex_);
  dropped = std::exchange(disk_, nullptr);
  if (dropped != nullptr) dropped_until_ = std::max(dropped_until_, dropped->latest());
}

absl::StatusOr<uint64_t> History::HorizonOf(const Arrivals::Question& question) {
  const Arrivals::Answer answer = arrivals_.Ask(question, horizon_);
  if (answer.is_wanted) options_.on_wanted();
  if (answer.must_wait) return NotYetAtHand("the shard still fetches the old versions that the snapshot needs");
  return std::max(answer.horizon, dropped_until_);
}

absl::Status History::CheckReaches(CollectionId collection, const KeyRange& range, uint64_t time) {
  TERRANE_ASSIGN_OR_RETURN(const uint64_t horizon, HorizonOf({collection, range, time}));
  if (time >= horizon) return absl::OkStatus();
  if (!arrivals_.AnyAfter(collection, time)) return DoesNotReachBack();
  return rpc::SnapshotUnavailable("a chunk has moved since the snapshot began, and its old versions are not at hand");
}

absl::Status History::CheckKept(uint64_t time) const {
  const MutexLock lock(mutex_);
  return time >= dropped_until_ ? absl::OkStatus() : DoesNotReachBack();
}

SharedVersion History::FirstInMemory(CollectionId collection, const DocumentPlace& place, uint64_t time) const {
  const auto newest = newest_.find(HashOf(collection, place));
  const SharedVersion* found = nullptr;
  for (Number number = newest == newest_.end() ? 0 : newest->second; number >= first_;) {
    const Change& change = changes_[number - first_];
    if (change.entry_time <= time) break;
    const OldVersion& version = *change.version;
    if (version.time > time && version.collection == collection && version.place() == place) found = &change.version;
    number = change.previous;
  }
  return found != nullptr ? *found : nullptr;
}

absl::StatusOr<SharedVersion> History::FirstAfter(CollectionId collection, const DocumentPlace& place, uint64_t time,
                                                  storage::Reach reach) {
  MutexLock lock(mutex_);
  const auto reaches = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return CheckReaches(collection, arrivals_.AnyAfter(collection, time) ? RangeOfKey(place.first) : KeyRange(), time);
  };
  TERRANE_RETURN_IF_ERROR(reaches());
  if (time < unhashed_until_ && spilled_ < unhashed_end_) {
    if (reach == storage::Reach::kMemory) return NeedsWorker();
    lock.unlock();
    TERRANE_RETURN_IF_ERROR(Spill(0, time));
    lock.lock();
    TERRANE_RETURN_IF_ERROR(reaches());
  }
  const bool needs_disk = time < std::max(only_disk_until_, unhashed_until_) && disk_ != nullptr;
  if (needs_disk && reach == storage::Reach::kMemory) return NeedsWorker();
  SharedVersion first = FirstInMemory(collection, place, time);
  if (!needs_disk) return first;
  const std::shared_ptr<DiskHistory> disk = disk_;
  lock.unlock();
  TERRANE_ASSIGN_OR_RETURN(SharedVersion stored, disk->FirstAfter(collection, place, time));
  TERRANE_RETURN_IF_ERROR(CheckKept(time));
  return stored != nullptr && (first == nullptr || stored->time < first->time) ? stored : first;
}

absl::StatusOr<std::optional<std::vector<SharedVersion>>> History::AllInMemory(CollectionId collection, uint64_t time,
                                                                               size_t most) {
  std::vector<SharedVersion> all;
  MutexLock lock(mutex_);
  const Number end = End();
  const auto later =
      std::ranges::partition_point(changes_, [time](const Change& one) { return one.entry_time <= time; });
  for (Number number = first_ + static_cast<Number>(later - changes_.begin());;) {
    TERRANE_RETURN_IF_ERROR(CheckReaches(collection, KeyRange(), time));
    if (time < only_disk_until_ || all.size() > most) return std::nullopt;
    // What was forgotten meanwhile counts before the snapshot.
    number = std::max(number, first_);
    for (const Number pause = std::min(end, number + kReadAtOnce); number < pause; ++number) {
      const SharedVersion& version = changes_[number - first_].version;
      if (version->collection == collection && version->time > time) all.push_back(version);
    }
    if (number >= end) return all;
    lock.unlock();
    lock.lock();
  }
}

absl::StatusOr<std::shared_ptr<Overlay>> History::OverlayAt(CollectionId collection, uint64_t time,
                                                            storage::Reach reach) {
  TERRANE_ASSIGN_OR_RETURN(auto all, AllInMemory(collection, time, kMostSortedChanges));
  if (!all) {
    if (reach == storage::Reach::kMemory) return NeedsWorker();
    const absl::Status spilled = Spill(0, time);
    if (spilled.ok()) {
      const MutexLock lock(mutex_);
      TERRANE_RETURN_IF_ERROR(CheckReaches(collection, KeyRange(), time));
      return disk_ != nullptr ? disk_->OverlayAt(collection, time) : std::make_shared<MemoryOverlay>();
    }
    TERRANE_ASSIGN_OR_RETURN(all, AllInMemory(collection, time, SIZE_MAX));
    if (!all) return spilled;
  }
  const auto overlay = std::make_shared<MemoryOverlay>();
  for (const SharedVersion& version : *all) {
    if (!overlay->Has(version->place())) overlay->Put(version->place(), DocumentOf(version));
  }
  return overlay;
}

}  // namespace terrane::shard
