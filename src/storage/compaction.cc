#include "storage/compaction.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <thread>

#include "absl/strings/numbers.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "storage/file_room.h"
#include "storage/inspect.h"

namespace terrane::storage {
namespace {

using TableFile = rocksdb::SstFileMetaData;

constexpr uint64_t kLeastGarbage = uint64_t{4} << 20;
// A step cannot be interrupted.
constexpr uint64_t kMostStepBytes = uint64_t{512} << 20;
// What a file needs for a record besides its key and value.
constexpr uint64_t kRecordOverhead = 16;
constexpr int kMostConflicts = 600;
constexpr std::chrono::milliseconds kAfterConflict(100);

// Of all files of a family, before compression.
struct FamilyContent {
  uint64_t key_bytes = 0;
  uint64_t value_bytes = 0;
  uint64_t records = 0;
  uint64_t deletions = 0;  // among the records

  uint64_t bytes() const { return key_bytes + value_bytes; }
  uint64_t deletion_bytes() const { return deletions * (key_bytes / std::max<uint64_t>(records, 1) + kRecordOverhead); }
};

FamilyContent ContentOf(const Database& database, Family family) {
  std::map<std::string, std::string> properties;
  database.db()->GetMapProperty(database.handle(family), rocksdb::DB::Properties::kAggregatedTableProperties,
                                &properties);
  const auto number = [&](const char* name) {
    uint64_t value = 0;
    return absl::SimpleAtoi(properties[name], &value) ? value : 0;
  };
  return {number("raw_key_size"), number("raw_value_size"), number("num_entries"), number("num_deletions")};
}

uint64_t FileBytesOf(const Database& database) {
  StoreStatistics statistics;
  FillStatistics(database, &statistics);
  return statistics.bytes_on_disk;
}

// The table files that the database does not use: the output of running compactions, and the input of earlier ones. RocksDB
// keeps that input for a second while one of its own compactions waits for room.
uint64_t PassingBytesOf(const Database& database) {
  uint64_t bytes = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator file(database.path(), error), end; file != end; file.increment(error)) {
    std::error_code gone;
    const uint64_t size = file->path().extension() == ".sst" ? file->file_size(gone) : 0;
    if (!gone) bytes += size;
  }
  return bytes - std::min(bytes, FileBytesOf(database));
}

bool HasSnapshotBefore(const Database& database, uint64_t sequence) {
  uint64_t snapshot = 0;
  database.db()->GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &snapshot);
  return snapshot != 0 && snapshot < sequence;
}

void AwaitOlderViews(const Database& database, const CompactWish& wish) {
  const uint64_t sequence = database.db()->GetLatestSequenceNumber();
  const auto end = std::chrono::steady_clock::now() + wish.patience;
  while (HasSnapshotBefore(database, sequence) && std::chrono::steady_clock::now() < end &&
         !(wish.cancelled && wish.cancelled()))
    std::this_thread::sleep_for(kAfterConflict);
}

// Moves the files of a family down to the last level, where deletions meet what they delete.
class FamilyCompaction {
 public:
  // `most_output`: no step writes more, unless a snapshot keeps deleted data.
  FamilyCompaction(const Database* database, const StoreOptions* options, const CompactWish* wish, Family family,
                   uint64_t most_output)
      : database_(*database), options_(*options), wish_(*wish), family_(family), most_output_(most_output) {}

  // A level that has no room to move down may get it when the lower ones have moved.
  absl::Status Run() {
    while (true) {
      const int moves_before = moves_;
      absl::Status no_room;
      for (int level = 0; level + 1 < database_.db()->NumberLevels(database_.handle(family_)); ++level) {
        const absl::Status status = EmptyLevel(static_cast<size_t>(level));
        if (!absl::IsResourceExhausted(status)) TERRANE_RETURN_IF_ERROR(status);
        no_room.Update(status);
      }
      if (no_room.ok()) return RewriteLastLevel(Tree().levels.back());
      if (moves_ == moves_before) return no_room;
    }
  }

 private:
  rocksdb::ColumnFamilyMetaData Tree() const {
    rocksdb::ColumnFamilyMetaData tree;
    database_.db()->GetColumnFamilyMetaData(database_.handle(family_), &tree);
    return tree;
  }

  absl::Status EmptyLevel(size_t level) {
    for (int conflicts = 0; conflicts < kMostConflicts;) {
      if (wish_.cancelled && wish_.cancelled()) return absl::CancelledError("the compaction was interrupted");
      TERRANE_RETURN_IF_ERROR(database_.fatal().Refusal());
      const rocksdb::ColumnFamilyMetaData tree = Tree();
      const std::vector<TableFile> upper = NextFiles(tree.levels[level]);
      if (upper.empty()) return absl::OkStatus();
      const absl::Status status = MoveDown(tree, level, upper);
      conflicts = absl::IsAborted(status) ? conflicts + 1 : 0;
      if (conflicts == 0) TERRANE_RETURN_IF_ERROR(status);
      if (conflicts > 0) std::this_thread::sleep_for(kAfterConflict);
    }
    return Unavailable("other compactions keep the files of ", FamilyName(family_), " busy");
  }

  // Newer data is left out, so that the work ends under any load. The files of level 0 overlap, and go together. If they have
  // no room, the oldest ones go first.
  std::vector<TableFile> NextFiles(const rocksdb::LevelMetaData& level) const {
    const auto old =
        std::ranges::find_if(level.files, [&](const TableFile& file) { return file.smallest_seqno <= began_; });
    if (old == level.files.end()) return {};
    if (level.level != 0) return {*old};
    const uint64_t room = database_.compaction_room().Measure(database_.db()).value_or(0);
    auto first = level.files.begin();  // the newest
    for (uint64_t bytes = level.size; Needed(bytes) > room && std::next(first) != level.files.end(); ++first)
      bytes -= first->size;
    return {first, level.files.end()};
  }

  uint64_t Needed(uint64_t input_bytes) const {
    return HasOlderSnapshot() ? input_bytes : std::min(input_bytes, most_output_);
  }

  absl::Status MoveDown(const rocksdb::ColumnFamilyMetaData& tree, size_t level, const std::vector<TableFile>& upper) {
    size_t target = level + 1;
    while (target + 1 < tree.levels.size() && tree.levels[target].files.empty()) ++target;
    const std::string min = std::ranges::min(upper, {}, &TableFile::smallestkey).smallestkey;
    const std::string max = std::ranges::max(upper, {}, &TableFile::largestkey).largestkey;
    uint64_t upper_bytes = 0;
    uint64_t lower_bytes = 0;
    for (const TableFile& file : upper) upper_bytes += file.size;
    for (const TableFile& file : tree.levels[target].files)
      lower_bytes += file.largestkey >= min && file.smallestkey <= max ? file.size : 0;
    absl::Status room = CheckRoom(upper_bytes + lower_bytes);
    if (absl::IsAborted(room)) return room;
    const bool is_too_large = absl::IsResourceExhausted(room) || lower_bytes > kMostStepBytes;
    // Smaller pieces overlap fewer files below.
    const bool is_new = std::exchange(last_cut_, {min, max}) != std::pair(min, max);
    const bool cuts = is_too_large && is_new && target > 1 && CheckRoom(upper_bytes).ok();
    if (!cuts) TERRANE_RETURN_IF_ERROR(room);
    if (cuts) target = level == 0 ? target - 1 : level;
    TERRANE_RETURN_IF_ERROR(Rewrite(upper, target, cuts ? upper_bytes / 8 : options_.table_file_bytes));
    if (target > level) ++moves_;
    return absl::OkStatus();
  }

  // A file of the last level has sequence numbers if a snapshot has kept old versions in it.
  absl::Status RewriteLastLevel(const rocksdb::LevelMetaData& level) const {
    for (const TableFile& file : level.files) {
      if (wish_.cancelled && wish_.cancelled()) return absl::CancelledError("the compaction was interrupted");
      if (file.largest_seqno == 0 || file.smallest_seqno > began_ || HasOlderSnapshot()) continue;
      absl::Status status = CheckRoom(file.size);
      if (status.ok()) status = Rewrite({file}, static_cast<size_t>(level.level), options_.table_file_bytes);
      if (!absl::IsAborted(status)) TERRANE_RETURN_IF_ERROR(status);
    }
    return absl::OkStatus();
  }

  bool HasOlderSnapshot() const { return HasSnapshotBefore(database_, began_); }

  absl::Status CheckRoom(uint64_t input_bytes) const {
    const uint64_t needed = Needed(input_bytes);
    TERRANE_ASSIGN_OR_RETURN(const DiskUsage disk, AskDisk(options_));
    TERRANE_ASSIGN_OR_RETURN(const uint64_t room, database_.compaction_room().Measure(database_.db()));
    if (needed <= room) {
      database_.compaction_room().ExpectGarbage(input_bytes - needed);
      return database_.compaction_room().Measure(database_.db()).status();
    }
    if (needed <= room + PassingBytesOf(database_)) return Aborted("other compactions need the free space");
    return MakeStatus(absl::StatusCode::kResourceExhausted, "a compaction needs up to ",
                      FormatBytes(static_cast<int64_t>(needed)), " while it runs, and the disk of ", disk.disk, " has ",
                      FormatBytes(static_cast<int64_t>(disk.free_bytes)), " free");
  }

  // RocksDB adds the files that these overlap. kAborted: it is compacting some of them itself, or has done so.
  absl::Status Rewrite(const std::vector<TableFile>& files, size_t level, uint64_t file_bytes) const {
    rocksdb::CompactionOptions options;
    options.compression = rocksdb::kDisableCompressionOption;  // as the family says
    options.output_file_size_limit = file_bytes;
    std::vector<std::string> names;
    names.reserve(files.size());
    for (const TableFile& file : files) names.push_back(file.name);
    const rocksdb::Status status =
        database_.db()->CompactFiles(options, database_.handle(family_), names, static_cast<int>(level));
    database_.compaction_room().ExpectGarbage(0);
    database_.compaction_room().Measure(database_.db()).IgnoreError();
    const bool lacks_room = status.IsCompactionTooLarge() || FileRoom::HasRefused(status);
    if (lacks_room && PassingBytesOf(database_) > 0) return Aborted(status.ToString());
    if (status.IsCompactionTooLarge()) return absl::ResourceExhaustedError("other compactions need the free space");
    if (status.IsAborted() || status.IsInvalidArgument()) return Aborted(status.ToString());
    return FromRocks(status, StrCat("compacting ", FamilyName(family_)));
  }

  const Database& database_;
  const StoreOptions& options_;
  const CompactWish& wish_;
  const Family family_;
  const uint64_t most_output_;
  const uint64_t began_ = database_.db()->GetLatestSequenceNumber();
  std::pair<std::string, std::string> last_cut_;
  int moves_ = 0;  // steps that have moved files to a lower level
};

}  // namespace

absl::StatusOr<CompactResult> CompactDatabase(const Database& database, const StoreOptions& options,
                                              const CompactWish& wish) {
  TERRANE_ASSIGN_OR_RETURN(const uint64_t room, database.compaction_room().Measure(database.db()));
  // RocksDB has had no room for its large steps, and would soon stop the writes.
  constexpr uint64_t kTooManyFilesAtLevel0 = 20;
  StoreStatistics statistics;
  FillStatistics(database, &statistics);
  const bool is_due = wish.least_percent == 0 ||
                      (statistics.level0_files >= kTooManyFilesAtLevel0 && room < statistics.compaction_debt_bytes);
  const auto is_worth = [&](uint64_t all, uint64_t live) {
    const uint64_t garbage = all - std::min(all, live);
    return is_due || (garbage >= kLeastGarbage && garbage >= all / 100 * wish.least_percent);
  };
  const RawRange kept{OplogKey(Position(database.oplog_stored.load())), std::nullopt};
  const uint64_t live_documents = wish.document_bytes + kRecordOverhead * wish.documents;
  const bool documents = is_worth(ContentOf(database, Family::kDocuments).bytes(), live_documents);
  std::vector<Family> families;
  if (is_worth(EstimateRange(database, Family::kOplog, {"", std::nullopt}),
               EstimateRange(database, Family::kOplog, kept)))
    families.push_back(Family::kOplog);
  for (const Family family : kCopyFamilies) {
    const FamilyContent content = ContentOf(database, family);
    const uint64_t live = content.records - std::min(content.records, 2 * content.deletions);
    const uint64_t mean = content.bytes() / std::max<uint64_t>(content.records, 1) + 1;
    if (documents || is_worth(content.bytes(), live * mean)) families.push_back(family);
  }
  if (families.empty()) return CompactResult();
  AwaitOlderViews(database, wish);
  TERRANE_RETURN_IF_ERROR(database.Flush("flushing before a compaction"));
  const uint64_t before = FileBytesOf(database);
  absl::Status status;
  for (const Family family : families) {
    uint64_t most_output = UINT64_MAX;
    if (family == Family::kOplog) most_output = EstimateRange(database, family, kept) + kLeastGarbage;
    if (family == Family::kDocuments) most_output = live_documents + ContentOf(database, family).deletion_bytes();
    status.Update(FamilyCompaction(&database, &options, &wish, family, most_output).Run());
  }
  TERRANE_RETURN_IF_ERROR(status);
  return CompactResult{.worked = true, .freed_bytes = before - std::min(before, FileBytesOf(database))};
}

}  // namespace terrane::storage
