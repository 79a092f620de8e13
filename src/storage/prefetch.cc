#include "storage/prefetch.h"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "common/scheduler.h"
#include "storage/keys.h"
#include "storage/range_iterator.h"

namespace terrane::storage {
namespace {

using ListedRead = PrefetchList::Read;

// Returns the size of what it has found. nullopt: it needs the disk, or has failed.
std::optional<size_t> DoRead(const Database& database, const ListedRead& read, Reach reach) {
  if (read.kind == ListedRead::Kind::kIndexed) {
    rocksdb::ReadOptions options;
    if (reach == Reach::kMemory) options.read_tier = rocksdb::kBlockCacheTier;
    RangeIterator entries(database, Family::kIndexes, {read.key, read.end}, options);
    if (entries.Valid()) entries.Next();  // a unique index has no more
    return entries.failed() ? std::nullopt : std::optional<size_t>(0);
  }
  const Family family = read.kind == ListedRead::Kind::kDocument ? Family::kDocuments : Family::kRetries;
  const auto found = database.Get(family, read.key, nullptr, reach);
  if (!found.ok()) return std::nullopt;
  const std::optional<std::string>& value = *found;
  return value ? value->size() : 0;
}

// Shared with the readers. One that begins after the last read has ended uses nothing else.
class SharedReads {
 public:
  SharedReads(const Database* database, std::vector<const ListedRead*> reads)
      : database_(database), reads_(std::move(reads)), left_(reads_.size()) {}

  void Work() {
    for (size_t next = next_++; next < reads_.size(); next = next_++) {
      if (bytes_ < database_->cache_bytes() / 4) bytes_ += DoRead(*database_, *reads_[next], Reach::kDisk).value_or(0);
      const std::lock_guard lock(mutex_);
      if (--left_ == 0) ended_.notify_one();
    }
  }
  void Await() {
    std::unique_lock lock(mutex_);
    ended_.wait(lock, [this] { return left_ == 0; });
  }

 private:
  const Database* const database_;
  const std::vector<const ListedRead*> reads_;
  std::atomic<size_t> next_{0};
  std::atomic<size_t> bytes_{0};
  std::mutex mutex_;
  std::condition_variable ended_;
  size_t left_;
};

}  // namespace

void PrefetchList::AddDocument(CopyId copy, std::string_view shard_key, std::string_view id) {
  reads_.push_back({Read::Kind::kDocument, DocumentKey(copy, shard_key, id), ""});
}

void PrefetchList::AddRetry(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                            int64_t statement) {
  reads_.push_back({Read::Kind::kRetry, RetryKey(copy, shard_key, id, session, statement), ""});
}

void PrefetchList::AddIndexed(CopyId copy, uint32_t index, std::string_view values) {
  RawRange range = IndexPoint(copy, index, values);
  reads_.push_back({Read::Kind::kIndexed, std::move(range.min), std::move(range.max).value_or("")});
}

bool IsInMemory(const Database& database, const PrefetchList& list) {
  return std::ranges::all_of(
      list.reads(), [&](const ListedRead& read) { return DoRead(database, read, Reach::kMemory).has_value(); });
}

void Prefetch(const Database& database, const PrefetchList& list, Executor* readers) {
  constexpr size_t kMostReaders = 64;  // so one list leaves room for others
  std::vector<const ListedRead*> missing;
  for (const ListedRead& read : list.reads()) {
    if (!DoRead(database, read, Reach::kMemory)) missing.push_back(&read);
  }
  const size_t wanted = std::min(missing.size(), kMostReaders);
  if (wanted == 0) return;
  const auto shared = std::make_shared<SharedReads>(&database, std::move(missing));
  Scheduler::GiveUpTurn();
  size_t posted = 0;
  while (wanted > 1 && posted < wanted && readers->Post([shared] { shared->Work(); })) ++posted;
  if (posted == 0) shared->Work();
  shared->Await();
}

}  // namespace terrane::storage
