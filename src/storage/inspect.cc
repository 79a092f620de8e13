#include "storage/inspect.h"

#include <algorithm>
#include <map>

#include "common/base/disk.h"
#include "common/base/status.h"
#include "storage/range_iterator.h"
#include "storage/store_disk.h"

namespace terrane::storage {
namespace {

uint64_t Property(const Database& database, Family family, const std::string& name) {
  uint64_t value = 0;
  database.db()->GetIntProperty(database.handle(family), name, &value);
  return value;
}

}  // namespace

absl::StatusOr<DiskUsage> AskDisk(const StoreOptions& options) {
  DiskUsage usage;
  if (options.disk_usage) {
    usage = options.disk_usage();
  } else {
    TERRANE_ASSIGN_OR_RETURN(const DiskSpace space, AskDiskSpace(options.directory));
    usage.total_bytes = space.total_bytes;
    usage.free_bytes = space.free_bytes;
  }
  if (options.faults) usage.free_bytes = std::min(usage.free_bytes, options.faults->Room().value_or(usage.free_bytes));
  usage.disk = options.directory.string();
  usage.reserve_bytes =
      options.disk_reserve_bytes != 0 ? options.disk_reserve_bytes : DefaultDiskReserve(usage.total_bytes);
  return usage;
}

void FillStatistics(const Database& database, StoreStatistics* statistics) {
  for (Family family : kFamilies) {
    statistics->bytes_on_disk += Property(database, family, rocksdb::DB::Properties::kLiveSstFilesSize);
    statistics->memtable_bytes += Property(database, family, rocksdb::DB::Properties::kCurSizeAllMemTables);
    statistics->compaction_debt_bytes +=
        Property(database, family, rocksdb::DB::Properties::kEstimatePendingCompactionBytes);
  }
  for (Family family : kCopyFamilies) {
    std::string files;
    database.db()->GetProperty(database.handle(family), rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &files);
    statistics->level0_files = std::max<uint64_t>(statistics->level0_files, strtoull(files.c_str(), nullptr, 10));
  }
  const auto lag = [](uint64_t value, uint64_t harmless, uint64_t stalling) {
    return static_cast<double>(std::clamp(value, harmless, stalling) - harmless) /
           static_cast<double>(stalling - harmless);
  };
  statistics->compaction_lag =
      std::max(lag(statistics->level0_files, kStallingLevel0Files / 2, kStallingLevel0Files),
               lag(statistics->compaction_debt_bytes, kStallingDebtBytes / 4, kStallingDebtBytes));
  statistics->is_stalled = Property(database, Family::kState, rocksdb::DB::Properties::kIsWriteStopped) != 0 ||
                           Property(database, Family::kState, rocksdb::DB::Properties::kActualDelayedWriteRate) != 0;
  statistics->first_oplog_position = Position(std::max<uint64_t>(1, database.oplog_first.load()));
  // Without the trimmed entries that wait for a compaction, or the shard would trim for the same excess again.
  statistics->oplog_bytes =
      EstimateRange(database, Family::kOplog, RawRange{OplogKey(statistics->first_oplog_position), std::nullopt});
}

bool FlushLeadsToRewrites(const Database& database) {
  constexpr uint64_t kLargeBytes = 32 << 20;
  return Property(database, Family::kDocuments, rocksdb::DB::Properties::kNumEntriesActiveMemTable) > 0 &&
         Property(database, Family::kDocuments, rocksdb::DB::Properties::kLiveSstFilesSize) > kLargeBytes;
}

uint64_t EstimateRange(const Database& database, Family family, const RawRange& range) {
  std::string end = range.max.value_or(std::string(64, '\xff'));
  rocksdb::Range asked(range.min, end);
  rocksdb::SizeApproximationOptions options;
  options.include_memtables = true;
  options.include_files = true;
  uint64_t bytes = 0;
  database.db()->GetApproximateSizes(options, database.handle(family), &asked, 1, &bytes).PermitUncheckedError();
  return bytes;
}

absl::StatusOr<std::vector<CopyOnDisk>> CopiesOnDisk(const Database& database) {
  std::map<CopyId, uint64_t> found;
  for (Family family : kCopyFamilies) {
    RangeIterator iterator(database, family, {});
    while (iterator.Valid()) {
      std::optional<CopyId> copy = CopyOfKey(iterator.key());
      if (!copy) return DataLoss(FamilyName(family), ": a key is too short to name a copy");
      if (*copy != kCopyOfShard) found[*copy] += EstimateRange(database, family, CopyRange(*copy));
      std::optional<std::string> end = CopyEnd(*copy);
      if (!end) break;
      iterator.Seek(*end);
    }
    TERRANE_RETURN_IF_ERROR(Annotate(iterator.status(), StrCat("listing ", FamilyName(family))));
  }
  std::vector<CopyOnDisk> copies;
  for (const auto& [copy, bytes] : found) copies.push_back({copy, bytes});
  return copies;
}

std::vector<std::string> FileBorders(const Database& database, const RawRange& range, int pieces,
                                     uint64_t least_bytes) {
  if (pieces < 2 || EstimateRange(database, Family::kDocuments, range) < 2 * least_bytes) return {};
  rocksdb::ColumnFamilyMetaData tree;
  database.db()->GetColumnFamilyMetaData(database.handle(Family::kDocuments), &tree);
  std::vector<std::pair<std::string_view, uint64_t>> files;  // first key and size
  uint64_t rest = 0;
  for (const rocksdb::LevelMetaData& level : tree.levels) {
    for (const rocksdb::SstFileMetaData& file : level.files) {
      if (file.smallestkey < range.min || (range.max && file.smallestkey >= *range.max)) continue;
      files.emplace_back(file.smallestkey, file.size);
      rest += file.size;
    }
  }
  std::ranges::sort(files);
  const uint64_t piece_bytes = std::max(least_bytes, rest / static_cast<uint64_t>(pieces));
  std::vector<std::string> borders;
  uint64_t bytes = 0;
  for (const auto& [key, size] : files) {
    if (bytes >= piece_bytes && 2 * rest >= least_bytes && std::ssize(borders) + 1 < pieces) {
      borders.emplace_back(key);
      bytes = 0;
    }
    bytes += size;
    rest -= size;
  }
  return borders;
}

absl::StatusOr<std::string> FindMiddleKey(DocumentCursor& documents, const KeyRange& range) {
  struct Sample {
    uint64_t bytes_before;
    std::string shard_key;
  };
  constexpr size_t kMaxSamples = 4096;
  std::vector<Sample> samples;  // some of the shard keys, at least `spacing` bytes apart, without the first
  uint64_t spacing = 0;
  uint64_t bytes = 0;
  std::string last;
  bool first = true;
  for (; documents.Valid(); documents.Next()) {
    if (!first && documents.shard_key() != last &&
        (samples.empty() || bytes - samples.back().bytes_before >= spacing)) {
      samples.push_back({bytes, std::string(documents.shard_key())});
      if (samples.size() == kMaxSamples) {
        for (size_t i = 0; i < kMaxSamples / 2; ++i) samples[i] = std::move(samples[2 * i]);
        samples.resize(kMaxSamples / 2);
        spacing = std::max<uint64_t>(1, bytes / (kMaxSamples / 2));
      }
    }
    if (first || documents.shard_key() != last) last = documents.shard_key();
    first = false;
    bytes += documents.document().size();
  }
  TERRANE_RETURN_IF_ERROR(documents.status());
  if (samples.empty()) {
    return FailedPrecondition("the range ", range.ToString(), " holds ", first ? "no document" : "one shard key only",
                              ": there is nothing to split");
  }
  auto distance = [bytes](const Sample& sample) {
    uint64_t middle = bytes / 2;
    return sample.bytes_before > middle ? sample.bytes_before - middle : middle - sample.bytes_before;
  };
  return std::min_element(samples.begin(), samples.end(),
                          [&](const Sample& a, const Sample& b) { return distance(a) < distance(b); })
      ->shard_key;
}

}  // namespace terrane::storage
