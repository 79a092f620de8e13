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
// The next one may name a past time, such as in a nightly report.
constexpr std::chrono::hours kInUseAfterASnapshot{25};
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

History::History(storage::Store* store, Options options) : store_(*store), options_(std::move(options)) {}

History::~History() {
  if (!has_begun_) return;
  store_.BeforeDurable(nullptr);
  SaveIfInUse();
}

void History::TurnOn(uint64_t time, std::chrono::milliseconds length) {
  const MutexLock lock(mutex_);
  const uint64_t until = time + HybridSpan(length + kTurnedOnAhead);
  needed_until_ = std::max(needed_until_, until);
  on_until_ = std::max({on_until_, until, time + HybridSpan(kOnAfterASnapshot)});
  if (length <= kTransactionLifetime) return;
  long_until_ = std::max(long_until_, until);
  long_length_ = length;
  is_unsaved_ = is_unsaved_ || !IsInUse();
  used_until_ = std::max(used_until_, time + HybridSpan(kInUseAfterASnapshot));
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
  missed_until_ = std::max(missed_until_, time);
  newest_time_ = std::max(newest_time_.load(), time);
  if (time == 0 || !options_.asks_peers) return;
  is_gap_new_ = true;
  options_.on_wanted();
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
  if (shared->time > newest_time_.load(std::memory_order_relaxed)) newest_time_ = shared->time;
  changes_.push_back({std::move(shared), entry_time, previous, recorded_bytes_, is_hashed});
  recorded_bytes_ += bytes;
  const size_t most = options_.most_bytes;
  bool is_needed = entry_time <= needed_until_ || KeepsLong(entry_time);
  if (is_needed && BytesFrom(spilled_) > most) {
    lock.unlock();
    is_needed = Spill(most - std::min(most / 2, kSpilledAtOnce)).ok();
    lock.lock();
    // The next snapshot tries the disk again.
    if (!is_needed) needed_until_ = long_until_ = used_until_ = asked_until_ = 0;
  }
  // The first snapshot finds room, so that the applier need not wait for the disk.
  while (BytesFrom(first_) > (is_needed ? most : most - most / 8)) ForgetOldest();
  if (is_needed && BytesFrom(spilled_) > most - most / 4 && options_.on_crowded && !std::exchange(is_crowded_, true))
    options_.on_crowded();
}

void History::ForgetOldest() {
  const OldVersion& oldest = *changes_.front().version;
  if (changes_.front().is_hashed) {
    const auto newest = newest_.find(HashOf(oldest.collection, oldest.place()));
    if (newest->second == first_) newest_.erase(newest);
    if (newest_.empty()) newest_.rehash(0);
  }
  Forgotten& forgotten = forgotten_[oldest.collection.value()];
  uint64_t& missing_until = first_ < spilled_ ? forgotten.on_disk_until : forgotten.lost_until;
  missing_until = std::max(missing_until, oldest.time);
  changes_.pop_front();
  spilled_ = std::max(spilled_, ++first_);
}

History::Forgotten History::ForgottenOf(CollectionId collection) const {
  const auto own = forgotten_.find(collection.value());
  if (own == forgotten_.end()) return of_all_;
  return {std::max(of_all_.lost_until, own->second.lost_until),
          std::max(of_all_.on_disk_until, own->second.on_disk_until)};
}

uint64_t History::OwnHorizon(CollectionId collection) const {
  return std::max(missed_until_, ForgottenOf(collection).lost_until);
}

bool History::NeedsDisk(CollectionId collection, uint64_t time) const {
  return time < ForgottenOf(collection).on_disk_until ||
         (time < inherited_until_ && arrivals_.AnyAfter(collection, time));
}

uint64_t History::FirstNeeded() const {
  return KeepsLong(now_) ? Before(now_, long_length_) : std::max(Before(now_, kTransactionLifetime), unhashed_until_);
}

void History::SetImports(std::vector<Arrivals::Import> imports) {
  if (!options_.on_wanted) return;
  const bool has_any = !imports.empty();
  const MutexLock lock(mutex_);
  arrivals_.SetImports(std::move(imports));
  if (has_any) options_.on_wanted();
}

void History::NoteArrival(CollectionId collection, const KeyRange& range, uint64_t time,
                          std::optional<Arrivals::Source> source) {
  if (!options_.on_wanted) source.reset();
  const bool is_wanted = source && source->answers_ahead;
  const MutexLock lock(mutex_);
  newest_time_ = std::max(newest_time_.load(), time);
  arrivals_.Add(collection, range, time, std::move(source));
  if (is_wanted) options_.on_wanted();
}

void History::Expire(uint64_t time) {
  const MutexLock lock(mutex_);
  now_ = std::max(now_, time);
  const uint64_t first_kept = Before(time, KeepsLong(time) ? long_length_ : kTransactionLifetime);
  const uint64_t first_in_memory = std::min(first_kept, Before(time, kUsualSnapshotLifetime));
  while (!changes_.empty() && changes_.front().version->time < first_in_memory) ForgetOldest();
  // A shard may hear of a long snapshot only after the arrival. Its former owner then still has what that needs.
  of_all_.lost_until = std::max(of_all_.lost_until, arrivals_.ForgetBefore(Before(time, kLongestSnapshotLifetime)));
  if (disk_ == nullptr) return;
  dropped_until_ = std::max(dropped_until_, std::min(first_kept, disk_->latest()));
  disk_->ForgetBefore(saved_dropped_until_.value_or(dropped_until_));
}

void History::Tidy(uint64_t time) {
  Expire(time);
  overlays_->Tick();
  MutexLock lock(mutex_);
  const uint64_t long_ago = Before(time, kLongestSnapshotLifetime);
  absl::erase_if(forgotten_, [&](const auto& one) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const uint64_t last = std::max(one.second.lost_until, one.second.on_disk_until);
    if (last < long_ago) of_all_.lost_until = std::max(of_all_.lost_until, last);
    return last < long_ago;
  });
  arrivals_.Tick(IsInUse() ? std::optional(FirstNeeded()) : std::nullopt);
  if (!arrivals_.Wanted(0).empty()) options_.on_wanted();
  const bool is_crowded = std::exchange(is_crowded_, false);
  lock.unlock();
  if (is_crowded) Spill(options_.most_bytes / 2).IgnoreError();

  MutexLock changing(disk_mutex_);
  lock.lock();
  const bool has_disk = disk_ != nullptr;
  const bool is_kept = saved_dropped_until_.has_value();
  const bool is_in_use = IsInUse();
  // A kept table without versions still says that snapshots are in use.
  const bool is_unneeded = has_disk && disk_->latest() <= dropped_until_ && (disk_->latest() != 0 || !is_in_use);
  lock.unlock();
  if (is_unneeded || (has_disk && IsShortOfSpace(store_))) {
    DropDisk();
  } else if (is_kept && !is_in_use) {
    Disk()->Release();
    lock.lock();
    saved_dropped_until_.reset();
    lock.unlock();
  }
  changing.unlock();
  lock.lock();
  const bool is_unsaved = is_unsaved_;
  lock.unlock();
  if (is_unsaved) SaveIfInUse();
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
  const absl::Status status = add();
  return status.ok() ? status : GiveUpDisk(status);
}

absl::Status History::GiveUpDisk(const absl::Status& why) {
  if (Disk() != nullptr) LogWarn("shard", "drops the old versions on disk, so old snapshots fail", {{"status", why}});
  DropDisk();
  return rpc::SnapshotUnavailable(StrCat("the shard cannot keep old versions on its disk: ", MessageOf(why)));
}

void History::DropDisk() {
  if (Disk() == nullptr) return;
  Disk()->Release();
  std::shared_ptr<DiskHistory> dropped;  // its files are removed without the lock
  const MutexLock lock(mutex_);
  dropped = std::exchange(disk_, nullptr);
  dropped_until_ = std::max(dropped_until_, dropped->latest());
  saved_dropped_until_.reset();
  is_unsaved_ = true;
}

absl::StatusOr<uint64_t> History::HorizonOf(const Arrivals::Question& question) {
  if (is_gap_new_ && question.time < missed_until_) {
    options_.on_wanted();
    return NotYetAtHand("the replica asks its peers for the old versions that the snapshot needs");
  }
  const Arrivals::Answer answer = arrivals_.Ask(question, OwnHorizon(question.collection));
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
  const bool needs_disk = (time < unhashed_until_ || NeedsDisk(collection, time)) && disk_ != nullptr;
  if (needs_disk && reach == storage::Reach::kMemory) return NeedsWorker();
  SharedVersion first = FirstInMemory(collection, place, time);
  if (!needs_disk) return first;
  const std::shared_ptr<DiskHistory> disk = disk_;
  lock.unlock();
  TERRANE_ASSIGN_OR_RETURN(SharedVersion stored, disk->FirstAfter(collection, place, time));
  TERRANE_RETURN_IF_ERROR(CheckKept(time));
  return stored != nullptr && (first == nullptr || stored->time < first->time) ? stored : first;
}

History::Number History::FirstEntryAfter(uint64_t time) const {
  const auto later =
      std::ranges::partition_point(changes_, [time](const Change& one) { return one.entry_time <= time; });
  return first_ + static_cast<Number>(later - changes_.begin());
}

bool History::VisitInMemory(CollectionId collection, uint64_t time, Number* next,
                            absl::FunctionRef<bool(const SharedVersion&)> take) const {
  const Number end = End();
  for (Number& number = *next; !NeedsDisk(collection, time);) {
    number = std::max(number, first_);
    for (const Number pause = std::min(end, number + kReadAtOnce); number < pause; ++number) {
      const SharedVersion& version = changes_[number - first_].version;
      if (version->collection == collection && version->time > time && !take(version)) return false;
    }
    if (number >= end) return true;
    mutex_.unlock();
    mutex_.lock();
  }
  return false;
}

bool History::ChangesAfter(CollectionId collection, uint64_t time, size_t most,
                           std::vector<SharedVersion>* versions) const {
  if (time >= newest_time_.load()) return true;
  const size_t before = versions->size();
  MutexLock lock(mutex_);
  Number next = FirstEntryAfter(time);
  const auto has_all = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return time >= OwnHorizon(collection) && !arrivals_.AnyAfter(collection, time);
  };
  const auto take = [&](const SharedVersion& version) {
    versions->push_back(version);
    return versions->size() - before <= most;
  };
  if (has_all() && VisitInMemory(collection, time, &next, take) && has_all()) return true;
  lock.unlock();
  versions->resize(before);
  return false;
}

absl::StatusOr<std::shared_ptr<Overlay>> History::OverlayInMemory(CollectionId collection, uint64_t time, size_t most) {
  KeptOverlays::Kept kept = overlays_->Take(collection, time);
  std::vector<SharedVersion> versions;
  const auto take = [&](const SharedVersion& version) {
    versions.push_back(version);
    return versions.size() <= most;
  };
  MutexLock lock(mutex_);
  TERRANE_RETURN_IF_ERROR(CheckReaches(collection, KeyRange(), time));
  const Number first = kept.next_change = std::max(kept.next_change, FirstEntryAfter(time));
  if (!VisitInMemory(collection, time, &kept.next_change, take)) return nullptr;
  TERRANE_RETURN_IF_ERROR(CheckReaches(collection, KeyRange(), time));
  lock.unlock();
  kept.work += kept.next_change - first;
  for (const SharedVersion& version : versions) {
    if (!kept.overlay->Has(version->place())) kept.overlay->Put(version->place(), DocumentOf(version));
  }
  return overlays_->Lend(std::move(kept));
}

absl::StatusOr<std::shared_ptr<Overlay>> History::OverlayAt(CollectionId collection, uint64_t time,
                                                            storage::Reach reach) {
  if (time >= newest_time_.load()) return std::make_shared<MemoryOverlay>();
  TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<Overlay> overlay, OverlayInMemory(collection, time, kMostSortedChanges));
  if (overlay != nullptr) return overlay;
  if (reach == storage::Reach::kMemory) return NeedsWorker();
  if (absl::Status spilled = Spill(0, time); !spilled.ok()) {
    TERRANE_ASSIGN_OR_RETURN(overlay, OverlayInMemory(collection, time, SIZE_MAX));
    if (overlay == nullptr) return spilled;
    return overlay;
  }
  const MutexLock lock(mutex_);
  TERRANE_RETURN_IF_ERROR(CheckReaches(collection, KeyRange(), time));
  return disk_ != nullptr ? disk_->OverlayAt(collection, time) : std::make_shared<MemoryOverlay>();
}

}  // namespace terrane::shard
