#include "storage/prefetch.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "common/runtime/scheduler.h"
#include "common/runtime/side_by_side.h"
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
  const auto found = database.Get(Family::kDocuments, read.key, nullptr, reach);
  if (!found.ok()) return std::nullopt;
  const std::optional<std::string>& value = *found;
  return value ? value->size() : 0;
}

}  // namespace

void PrefetchList::AddDocument(CopyId copy, std::string_view shard_key, std::string_view id) {
  reads_.push_back({Read::Kind::kDocument, DocumentKey(copy, shard_key, id), ""});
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
  if (missing.empty()) return;
  Scheduler::GiveUpTurn();
  std::atomic<size_t> bytes = 0;
  WorkSideBySide(readers, missing.size(), kMostReaders, [&](size_t i) {
    if (bytes < database.cache_bytes() / 4) bytes += DoRead(database, *missing[i], Reach::kDisk).value_or(0);
  });
}

}  // namespace terrane::storage
