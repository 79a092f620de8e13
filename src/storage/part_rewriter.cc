#include "storage/part_rewriter.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "common/base/status.h"
#include "storage/compaction_room.h"
#include "storage/database.h"
#include "storage/file_room.h"
#include "storage/keys.h"

namespace terrane::storage {
namespace {

// RocksDB runs CompactFiles on the calling thread.
struct Rewrite {
  const DroppedEntries& dropped;
  int64_t read_bytes = 0;
};
thread_local Rewrite* rewrite_of_thread = nullptr;

class EntryFilter final : public rocksdb::CompactionFilter {
 public:
  explicit EntryFilter(Rewrite* rewrite) : rewrite_(*rewrite) {}
  const char* Name() const override { return "TerraneDroppedEntries"; }

  bool Filter(int /*level*/, const rocksdb::Slice& key, const rocksdb::Slice& /*value*/, std::string* /*new_value*/,
              bool* /*value_changed*/) const override {
    rewrite_.read_bytes += static_cast<int64_t>(key.size());
    const std::optional<IndexKeyParts> parts = ParseIndexKey(key.ToStringView());
    return parts && parts->copy == rewrite_.dropped.copy && rewrite_.dropped.is_dropped(parts->shard_key);
  }

 private:
  Rewrite& rewrite_;
};

class EntryFilters final : public rocksdb::CompactionFilterFactory {
 public:
  const char* Name() const override { return "TerraneDroppedEntries"; }
  std::unique_ptr<rocksdb::CompactionFilter> CreateCompactionFilter(
      const rocksdb::CompactionFilter::Context&) override {
    return rewrite_of_thread != nullptr ? std::make_unique<EntryFilter>(rewrite_of_thread) : nullptr;
  }
};

// By name, with their levels. The last level comes first, so that the entries above it need not leave a deletion behind.
std::vector<std::pair<std::string, int>> IndexFilesOf(const Database& database, CopyId copy) {
  const RawRange range = CopyRange(copy);
  rocksdb::ColumnFamilyMetaData tree;
  database.db()->GetColumnFamilyMetaData(database.handle(Family::kIndexes), &tree);
  std::vector<std::pair<std::string, int>> files;
  for (auto level = tree.levels.rbegin(); level != tree.levels.rend() && level->level > 0; ++level) {
    for (const rocksdb::SstFileMetaData& file : level->files) {
      if (file.largestkey >= range.min && (!range.max || file.smallestkey < *range.max))
        files.emplace_back(file.name, level->level);
    }
  }
  return files;
}

}  // namespace

std::shared_ptr<rocksdb::CompactionFilterFactory> FilterOfDroppedEntries() {
  return std::make_shared<EntryFilters>();
}

absl::Status RewriteIndexFiles(const Database& database, const DroppedEntries& dropped, uint64_t file_bytes) {
  Rewrite rewrite{dropped};
  rewrite_of_thread = &rewrite;
  const absl::Cleanup end = [] { rewrite_of_thread = nullptr; };
  for (const auto& [name, level] : IndexFilesOf(database, dropped.copy)) {
    TERRANE_RETURN_IF_ERROR(database.fatal().Refusal());
    const rocksdb::Status status = database.RewriteFile(Family::kIndexes, name, level, file_bytes);
    const bool is_left_out = status.IsAborted() || status.IsInvalidArgument() || status.IsCompactionTooLarge() ||
                             FileRoom::HasRefused(status);
    if (!is_left_out) TERRANE_RETURN_IF_ERROR(FromRocks(status, "rewriting a file of indexes"));
    // It waits only between files, because each takes the place of one of RocksDB's compactions.
    if (!dropped.worked(std::exchange(rewrite.read_bytes, 0)))
      return absl::CancelledError("the removal was interrupted");
  }
  return absl::OkStatus();
}

}  // namespace terrane::storage
