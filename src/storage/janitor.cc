#include "storage/janitor.h"

#include "common/status.h"
#include "storage/copy_partitioner.h"
#include "storage/range_iterator.h"

namespace terrane::storage {
namespace {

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
absl::StatusOr<bool> DeleteIfTiny(Database& database, const RawRange& range, const std::string& end) {
  constexpr uint32_t kMostKeys = 256;
  rocksdb::WriteBatch batch;
  for (const Family family : kCopyFamilies) {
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
    : references_(std::move(references)), database_(std::move(database)), pace_(pace), thread_([this] { Run(); }) {}

Janitor::~Janitor() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
    waiting_.clear();
  }
  changed_.notify_all();
  thread_.join();
}

void Janitor::Schedule(CopyId copy, std::optional<KeyRange> range, std::function<void(absl::Status)> done) {
  if (!range) references_->Close(copy);
  {
    std::lock_guard lock(mutex_);
    waiting_.push_back({copy, std::move(range), std::move(done), ++scheduled_});
  }
  changed_.notify_all();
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

bool Janitor::Pause() {
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, pace_.pause, [this] { return stop_ || forget_; });
}

// Requires mutex_.
std::optional<Janitor::Drop> Janitor::TakeRunnable() {
  for (auto it = waiting_.begin(); it != waiting_.end(); ++it) {
    // Do not drop a whole copy while it is in use: deleting its files ignores snapshots, so cursors would skip
    // documents (trap T34). A part of a copy is deleted key by key, which respects snapshots.
    if (!it->range && !references_->Free(it->copy)) continue;
    Drop drop = std::move(*it);
    waiting_.erase(it);
    return drop;
  }
  return std::nullopt;
}

void Janitor::Run() {
  std::unique_lock lock(mutex_);
  while (!stop_) {
    std::optional<Drop> drop = TakeRunnable();
    if (!drop) {
      changed_.wait(lock);
      continue;
    }
    busy_ = true;
    lock.unlock();
    std::shared_ptr<Database> database = database_();
    absl::Status status = drop->range ? DropPart(*database, drop->copy, *drop->range) : DropWhole(*database, *drop);
    database.reset();
    if (drop->done && !Interrupted()) drop->done(status);
    lock.lock();
    busy_ = false;
    changed_.notify_all();
  }
}

absl::Status Janitor::FlushFor(const Database& database, const Drop& drop) {
  constexpr std::chrono::milliseconds kForMoreDrops(200);  // that can share the flush
  std::unique_lock lock(mutex_);
  const uint64_t before = scheduled_;
  lock.unlock();
  TERRANE_ASSIGN_OR_RETURN(const uint64_t applied, database.GetNumber(kAppliedName));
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
    lock.unlock();
    TERRANE_ASSIGN_OR_RETURN(const bool durable, flush_.Try(database, "flushing before a drop"));
    if (durable) flushed_for_ = scheduled;
  }
  return absl::OkStatus();
}

absl::Status Janitor::DropWhole(Database& database, const Drop& drop) {
  const CopyId copy = drop.copy;
  RawRange range = CopyRange(copy);
  std::string end = range.max.value_or(std::string(64, '\xff'));
  TERRANE_ASSIGN_OR_RETURN(const bool deleted, DeleteIfTiny(database, range, end));
  if (deleted) return absl::OkStatus();
  // Files are deleted durably at once. So everything written before must be durable first, above all the entry that
  // allows this.
  TERRANE_RETURN_IF_ERROR(FlushFor(database, drop));
  rocksdb::WriteBatch rest;
  for (Family family : kCopyFamilies) {
    TERRANE_RETURN_IF_ERROR(database.DropFiles(family, range.min, end));
    // Delete the remaining keys: those in memtables, at level 0, or in files that contain other copies too.
    RangeIterator left(database, family, range);
    if (left.Valid()) rest.DeleteRange(database.handle(family), range.min, end);
    TERRANE_RETURN_IF_ERROR(left.status());
  }
  if (rest.Count() == 0) return absl::OkStatus();
  return database.Write(&rest, StrCat("dropping copy ", copy.value()));
}

absl::Status Janitor::DropPart(Database& database, CopyId copy, const KeyRange& range) {
  Deleter deleter(database, pace_.batch_keys, [this] { return Pause(); });
  auto iterate = [&](Family family, RawRange raw) {
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    return RangeIterator(database, family, std::move(raw), options);
  };

  // The index entries of this range are spread over the whole index, so look at all entries of the copy (trap T62:
  // otherwise they would stay). Delete them first, so that no entry ever points to a missing document.
  RangeIterator entries = iterate(Family::kIndexes, CopyRange(copy));
  for (; entries.Valid(); entries.Next()) {
    std::optional<IndexKeyParts> parts = ParseIndexKey(entries.key());
    if (!parts || !range.Contains(parts->shard_key)) continue;
    deleter.Add(Family::kIndexes, entries.key());
    TERRANE_RETURN_IF_ERROR(deleter.WriteIfFull());
  }
  TERRANE_RETURN_IF_ERROR(entries.status());

  RangeIterator retries = iterate(Family::kRetries, RetryRange(copy, range));
  for (; retries.Valid(); retries.Next()) {
    std::optional<RetryKeyParts> parts = ParseRetryKey(retries.key());
    if (!parts) return DataLoss("retries: a key cannot be decoded");
    deleter.Add(Family::kRetries, retries.key());
    deleter.Add(Family::kRetries, RetrySecondKey(copy, parts->shard_key, parts->id, parts->session, parts->statement));
    TERRANE_RETURN_IF_ERROR(deleter.WriteIfFull());
  }
  TERRANE_RETURN_IF_ERROR(retries.status());

  RangeIterator documents = iterate(Family::kDocuments, DocumentRange(copy, range));
  for (; documents.Valid(); documents.Next()) {
    deleter.Add(Family::kDocuments, documents.key());
    TERRANE_RETURN_IF_ERROR(deleter.WriteIfFull());
  }
  TERRANE_RETURN_IF_ERROR(documents.status());
  return deleter.Write();
}

}  // namespace terrane::storage
