#include "storage/janitor.h"

#include <algorithm>

#include "common/base/status.h"
#include "storage/copy_partitioner.h"
#include "storage/inspect.h"
#include "storage/part_rewriter.h"
#include "storage/range_iterator.h"

namespace terrane::storage {
namespace {

// A deletion is as much work as copying so many bytes.
constexpr int64_t kBytesForADeletion = 400;
// A move of so many table files costs much more than the flush that frees them.
constexpr uint64_t kFilesWorthAFlush = 4;
constexpr std::chrono::hours kLongestWait(1);

// UINT64_MAX: there is no view.
uint64_t SequenceOfOldestView(const Database& database) {
  uint64_t sequence = 0;
  database.db()->GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &sequence);
  return sequence != 0 ? sequence : UINT64_MAX;
}

// A view from just before a drop was scheduled can have the drop's sequence number, and its reader may not know of the drop. So
// later views need a greater one, also while nothing else is written.
void RaiseSequence(const Database& database) {
  rocksdb::WriteBatch nothing;
  nothing.Delete(database.handle(Family::kState), "_unused");
  database.Write(&nothing, "preparing a drop").IgnoreError();  // the database reports it
}

// Deletes keys in batches.
class Deleter {
 public:
  Deleter(Database& database, size_t batch_keys, std::function<bool()> pause)
      : database_(database), batch_keys_(batch_keys), pause_(std::move(pause)) {}

  void Add(Family family, std::string_view key) { batch_.Delete(database_.handle(family), ToSlice(key)); }
  // Call it between two records, not between the parts of one, because a batch must delete a record as a whole.
  absl::Status WriteIfFull() {
    if (static_cast<size_t>(batch_.Count()) < batch_keys_) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(Write());
    return pause_() ? absl::OkStatus() : MakeStatus(absl::StatusCode::kCancelled, "the removal was interrupted");
  }
  absl::Status Write() {
    absl::Status status = database_.Write(&batch_, "removing a part of a copy");
    batch_.Clear();
    return status;
  }

 private:
  Database& database_;
  size_t batch_keys_;
  std::function<bool()> pause_;
  rocksdb::WriteBatch batch_;
};

// Deletes the keys of a tiny copy one by one, which needs no flush and leaves no range tombstone. Returns false, and
// changes nothing, if there is more.
absl::StatusOr<bool> DeleteIfTiny(Database& database, const RawRange& range, const std::string& end,
                                  bool keeps_retries) {
  constexpr uint32_t kMostKeys = 256;
  rocksdb::WriteBatch batch;
  for (const Family family : kCopyFamilies) {
    if (keeps_retries && family == Family::kRetries) continue;
    const rocksdb::Range whole(range.min, end);
    uint64_t bytes = 0;  // also of deleted data
    if (!database.db()->GetApproximateSizes(database.handle(family), &whole, 1, &bytes).ok() ||
        bytes > kSharedFileBytes)
      return false;
    RangeIterator keys(database, family, {whole.start.ToString(), whole.limit.ToString()});
    for (; keys.Valid(); keys.Next()) {
      if (batch.Count() == kMostKeys) return false;
      batch.Delete(database.handle(family), ToSlice(keys.key()));
    }
    if (keys.failed()) return false;  // a damaged file can still be dropped as a whole
  }
  TERRANE_RETURN_IF_ERROR(database.Write(&batch, "dropping a tiny copy"));
  return true;
}

}  // namespace

Janitor::Janitor(std::shared_ptr<CopyReferenceTable> references, std::function<std::shared_ptr<Database>()> database,
                 Pace pace)
    : references_(std::move(references)),
      database_(std::move(database)),
      pace_(std::move(pace)),
      flush_(kFilesWorthAFlush * pace_.table_file_bytes),
      thread_([this] { Run(); }) {}

Janitor::~Janitor() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
    waiting_.clear();
  }
  changed_.notify_all();
  thread_.join();
}

void Janitor::Schedule(CopyId copy, std::optional<KeyRange> range, std::function<void(absl::Status)> done,
                       bool keeps_retries) {
  if (!range) references_->Close(copy);
  const uint64_t sequence = database_()->db()->GetLatestSequenceNumber();
  {
    std::lock_guard lock(mutex_);
    waiting_.push_back(
        {copy, std::move(range), std::move(done), ++scheduled_, Clock::System()->Now(), keeps_retries, sequence});
  }
  changed_.notify_all();
}

void Janitor::ExpectMore(CopyId copy, bool expected) {
  std::lock_guard lock(mutex_);
  expected ? void(more_expected_.insert(copy)) : void(more_expected_.erase(copy));
}

void Janitor::SetPace(Store::RemovalPace pace) {
  ends_pace_ = true;
  std::lock_guard lock(pace_mutex_);
  governed_ = std::move(pace);
  ends_pace_ = false;
}

void Janitor::Wake() {
  // The thread may have just found the copy in use and not wait yet. Taking the lock ensures that it does not miss this
  // call.
  { std::lock_guard lock(mutex_); }
  changed_.notify_all();
}

void Janitor::Forget() {
  std::unique_lock lock(mutex_);
  waiting_.clear();
  forget_ = true;
  changed_.notify_all();
  changed_.wait(lock, [this] { return !busy_; });
  forget_ = false;
}

size_t Janitor::Pending() const {
  std::lock_guard lock(mutex_);
  return waiting_.size() + (busy_ ? 1 : 0);
}

bool Janitor::Interrupted() const {
  std::lock_guard lock(mutex_);
  return stop_ || forget_;
}

bool Janitor::Pause(CopyId copy, std::chrono::milliseconds time) {
  std::unique_lock lock(mutex_);
  if (changed_.wait_for(lock, time, [this] { return stop_ || forget_; })) return false;
  if (more_expected_.contains(copy) && Clock::System()->Now() < yields_until_) return false;
  return std::ranges::none_of(waiting_, [copy](const Drop& drop) { return drop.copy == copy && !drop.range; });
}

bool Janitor::Worked(CopyId copy, int64_t bytes) {
  {
    std::lock_guard lock(pace_mutex_);
    if (governed_) governed_(bytes, [this] { return ends_pace_ || Interrupted(); });
  }
  return Pause(copy, std::chrono::milliseconds(0));
}

bool Janitor::MeasureParts(std::unique_lock<std::mutex>* lock) {
  const auto fresh = std::ranges::find_if(waiting_, [](const Drop& drop) { return drop.range && !drop.bytes; });
  if (fresh == waiting_.end()) return false;
  const uint64_t number = fresh->number;
  const RawRange whole = CopyRange(fresh->copy);
  const RawRange part = DocumentRange(fresh->copy, fresh->range.value_or(KeyRange()));
  lock->unlock();
  const uint64_t copy_bytes = EstimateRange(*database_(), Family::kDocuments, whole);
  const uint64_t bytes = EstimateRange(*database_(), Family::kDocuments, part);
  if (copy_bytes >= pace_.least_file_drop_bytes) RaiseSequence(*database_());
  lock->lock();
  if (const auto drop = std::ranges::find(waiting_, number, &Drop::number); drop != waiting_.end()) {
    drop->bytes = bytes;
    drop->copy_bytes = copy_bytes;
  }
  return true;
}

MonotonicTime Janitor::EndOfPatience(const Drop& first, const Drop& last, const Circumstances& now) {
  constexpr uint64_t kSmallCopyBytes = 16 << 20;
  constexpr uint64_t kBytesForASecond = 4 << 20;
  constexpr std::chrono::seconds kLongestPatience(600);
  if (last.copy_bytes <= kSmallCopyBytes || now.is_short_of_space) return {};
  const auto patience = std::min(std::chrono::seconds(last.copy_bytes / kBytesForASecond), kLongestPatience);
  return std::min<MonotonicTime>(first.scheduled + kLongestWait, last.scheduled + patience);
}

bool Janitor::IsDue(const Drop& drop, const Circumstances& now) const {
  const Drop* last = &drop;
  uint64_t bytes = 0;
  for (const Drop& other : waiting_) {
    if (other.copy != drop.copy) continue;
    // Do not drop a whole copy while it is in use: deleting its files ignores snapshots, so cursors would skip
    // documents (trap T34).
    if (!other.range) return references_->Free(drop.copy);
    if (other.number > last->number) last = &other;
    bytes += other.bytes.value_or(0);
  }
  const MonotonicTime time = Clock::System()->Now();
  if (time - drop.scheduled >= kLongestWait) return true;
  if (!last->bytes || (bytes >= pace_.least_file_drop_bytes && now.oldest_view <= last->sequence)) return false;
  const bool waits = bytes < last->copy_bytes / 4 || more_expected_.contains(drop.copy);
  return !waits || time >= EndOfPatience(drop, *last, now);
}

std::vector<Janitor::Drop> Janitor::TakeRunnable(const Circumstances& now) {
  const auto due = std::ranges::find_if(waiting_, [&](const Drop& drop) { return IsDue(drop, now); });
  if (due == waiting_.end()) return {};
  const CopyId copy = due->copy;
  const auto taken =
      std::stable_partition(waiting_.begin(), waiting_.end(), [copy](const Drop& drop) { return drop.copy != copy; });
  std::vector<Drop> drops(std::make_move_iterator(taken), std::make_move_iterator(waiting_.end()));
  waiting_.erase(taken, waiting_.end());
  const auto [first, last] = std::ranges::minmax_element(drops, {}, &Drop::number);
  yields_until_ = EndOfPatience(*first, *last, now);
  std::stable_partition(drops.begin(), drops.end(), [](const Drop& drop) { return !drop.range; });
  return drops;
}

void Janitor::Remove(std::vector<Drop> drops) {
  Drop& first = drops.front();
  first.keeps_retries = std::ranges::all_of(drops, [](const Drop& drop) { return drop.range || drop.keeps_retries; });
  const absl::Status status = first.range ? DropParts(*database_(), drops) : DropWhole(*database_(), first);
  if (Interrupted()) return;
  if (first.range && absl::IsCancelled(status)) {  // more of the copy is leaving
    std::lock_guard lock(mutex_);
    if (!forget_) std::ranges::move(drops, std::back_inserter(waiting_));
    return;
  }
  for (const Drop& drop : drops) {
    if (drop.done) drop.done(status);
  }
}

void Janitor::Run() {
  constexpr std::chrono::seconds kBetweenLooksAtParts(1);
  std::unique_lock lock(mutex_);
  while (!stop_) {
    if (MeasureParts(&lock)) continue;
    std::vector<Drop> drops = TakeRunnable({});
    if (drops.empty() && !waiting_.empty()) {
      lock.unlock();
      const Circumstances now{pace_.is_short_of_space(), SequenceOfOldestView(*database_())};
      lock.lock();
      if (MeasureParts(&lock)) continue;
      drops = TakeRunnable(now);
    }
    if (drops.empty()) {
      if (!stop_) waiting_.empty() ? changed_.wait(lock) : void(changed_.wait_for(lock, kBetweenLooksAtParts));
      continue;
    }
    busy_ = true;
    lock.unlock();
    Remove(std::move(drops));
    lock.lock();
    busy_ = false;
    changed_.notify_all();
  }
}

absl::Status Janitor::FlushFor(const Database& database, const Drop& drop, uint64_t freed_bytes) {
  constexpr std::chrono::milliseconds kForMoreDrops(200);  // that can share the flush
  std::unique_lock lock(mutex_);
  const uint64_t before = scheduled_;
  lock.unlock();
  TERRANE_ASSIGN_OR_RETURN(const uint64_t applied, database.GetNumber(kAppliedName));
  uint64_t counted = 0;  // `freed_bytes` has the waiting copies up to this number too, since they share the flush
  while (flushed_for_ < drop.number) {
    TERRANE_ASSIGN_OR_RETURN(const uint64_t flushed, database.FlushedPosition());
    if (flushed > applied) {
      flushed_for_ = before;
      break;
    }
    lock.lock();
    if (changed_.wait_for(lock, kForMoreDrops, [this] { return stop_ || forget_; }))
      return MakeStatus(absl::StatusCode::kCancelled, "the removal was interrupted");
    const uint64_t scheduled = scheduled_;
    std::vector<CopyId> further;
    for (const Drop& other : waiting_) {
      if (!other.range && other.number > std::max(counted, flushed_for_)) further.push_back(other.copy);
    }
    counted = scheduled;
    lock.unlock();
    for (const CopyId copy : further) freed_bytes += EstimateRange(database, Family::kDocuments, CopyRange(copy));
    TERRANE_ASSIGN_OR_RETURN(const bool durable, flush_.Try(database, "flushing before a drop", freed_bytes));
    if (durable) flushed_for_ = scheduled;
  }
  return absl::OkStatus();
}

absl::Status Janitor::DropRange(Database& database, Family family, const RawRange& range, rocksdb::WriteBatch* rest) {
  const std::string end = range.max.value_or(std::string(64, '\xff'));
  TERRANE_RETURN_IF_ERROR(database.DropFiles(family, range.min, end));
  // The remaining keys are in memtables, at level 0, or in files that contain other keys too.
  const RangeIterator left(database, family, range);
  if (left.Valid()) rest->DeleteRange(database.handle(family), range.min, end);
  return left.status();
}

absl::Status Janitor::DropWhole(Database& database, const Drop& drop) {
  const CopyId copy = drop.copy;
  RawRange range = CopyRange(copy);
  std::string end = range.max.value_or(std::string(64, '\xff'));
  TERRANE_ASSIGN_OR_RETURN(const bool deleted, DeleteIfTiny(database, range, end, drop.keeps_retries));
  if (deleted) return absl::OkStatus();
  // Files are deleted durably at once. So everything written before must be durable first, above all the entry that
  // allows this.
  TERRANE_RETURN_IF_ERROR(FlushFor(database, drop, EstimateRange(database, Family::kDocuments, range)));
  rocksdb::WriteBatch rest;
  for (Family family : kCopyFamilies) {
    if (drop.keeps_retries && family == Family::kRetries) continue;
    TERRANE_RETURN_IF_ERROR(DropRange(database, family, range, &rest));
  }
  if (rest.Count() == 0) return absl::OkStatus();
  return database.Write(&rest, StrCat("dropping copy ", copy.value()));
}

absl::Status Janitor::DropParts(Database& database, const std::vector<Drop>& parts) {
  const CopyId copy = parts.front().copy;
  const Drop& last = *std::ranges::max_element(parts, {}, &Drop::number);
  std::vector<KeyRange> ranges;
  uint64_t bytes = 0;
  for (const Drop& part : parts) {
    ranges.push_back(part.range.value_or(KeyRange()));
    bytes += part.bytes.value_or(0);
  }
  const bool by_files = bytes >= pace_.least_file_drop_bytes && SequenceOfOldestView(database) > last.sequence;
  Deleter deleter(database, pace_.batch_keys, [this, copy] {
    return Worked(copy, static_cast<int64_t>(pace_.batch_keys) * kBytesForADeletion) && Pause(copy, pace_.pause);
  });
  std::ranges::sort(ranges, {}, &KeyRange::min);
  const auto is_dropped = [&ranges](std::string_view shard_key) {
    const auto next = std::ranges::partition_point(ranges, [&](const KeyRange& one) { return one.min <= shard_key; });
    return next != ranges.begin() && std::prev(next)->Contains(shard_key);
  };
  auto iterate = [&](Family family, RawRange raw) {
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    return RangeIterator(database, family, std::move(raw), options);
  };

  // Files are changed durably at once. So the entries that allow this must be durable first.
  if (by_files) TERRANE_RETURN_IF_ERROR(FlushFor(database, last, bytes));
  if (!Pause(copy, {})) return absl::CancelledError("the removal was interrupted");
  // For a smaller share, the deletions are less work than writing all other entries again.
  if (constexpr uint64_t kLeastShare = 16; by_files && bytes >= last.copy_bytes / kLeastShare) {
    const DroppedEntries dropped{copy, is_dropped, [this, copy](int64_t read) { return Worked(copy, read); }};
    TERRANE_RETURN_IF_ERROR(RewriteIndexFiles(database, dropped, pace_.table_file_bytes));
  }
  // The index entries of these ranges are spread over the whole index, so look at all entries of the copy (trap T62:
  // otherwise they would stay). Delete them first, so that no entry ever points to a missing document.
  RangeIterator entries = iterate(Family::kIndexes, CopyRange(copy));
  for (size_t visited = 1; entries.Valid(); entries.Next(), ++visited) {
    constexpr size_t kEntriesOfAStep = 16'000;
    constexpr int64_t kBytesForAStep = 256 << 10;
    if (visited % kEntriesOfAStep == 0 && !Worked(copy, kBytesForAStep))
      return absl::CancelledError("the removal was interrupted");
    std::optional<IndexKeyParts> parts = ParseIndexKey(entries.key());
    if (!parts || !is_dropped(parts->shard_key)) continue;
    deleter.Add(Family::kIndexes, entries.key());
    TERRANE_RETURN_IF_ERROR(deleter.WriteIfFull());
  }
  TERRANE_RETURN_IF_ERROR(entries.status());

  for (const KeyRange& range : ranges) {
    RangeIterator retries = iterate(Family::kRetries, RetryRange(copy, range));
    for (; retries.Valid(); retries.Next()) {
      std::optional<RetryKeyParts> parts = ParseRetryKey(retries.key());
      if (!parts) return DataLoss("retries: a key cannot be decoded");
      deleter.Add(Family::kRetries, retries.key());
      deleter.Add(Family::kRetries,
                  RetrySecondKey(copy, parts->shard_key, parts->id, parts->session, parts->statement));
      TERRANE_RETURN_IF_ERROR(deleter.WriteIfFull());
    }
    TERRANE_RETURN_IF_ERROR(retries.status());
    if (by_files) continue;

    RangeIterator documents = iterate(Family::kDocuments, DocumentRange(copy, range));
    for (; documents.Valid(); documents.Next()) {
      deleter.Add(Family::kDocuments, documents.key());
      TERRANE_RETURN_IF_ERROR(deleter.WriteIfFull());
    }
    TERRANE_RETURN_IF_ERROR(documents.status());
  }
  TERRANE_RETURN_IF_ERROR(deleter.Write());
  if (!by_files) return absl::OkStatus();
  rocksdb::WriteBatch rest;
  for (size_t i = 0; i < ranges.size(); ++i) {
    // A file may lie across the border of two parts.
    KeyRange joined = ranges[i];
    while (i + 1 < ranges.size() && joined.max == ranges[i + 1].min) joined.max = ranges[++i].max;
    TERRANE_RETURN_IF_ERROR(DropRange(database, Family::kDocuments, DocumentRange(copy, joined), &rest));
  }
  return database.Write(&rest, "removing a part of a copy");
}

}  // namespace terrane::storage
