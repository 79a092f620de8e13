#include "storage/compaction_room.h"

#include <rocksdb/sst_file_manager.h>

#include <algorithm>

#include "common/base/disk.h"
#include "common/base/status.h"
#include "storage/inspect.h"

namespace terrane::storage {

absl::StatusOr<uint64_t> CompactionRoom::Measure(rocksdb::DB* db) const {
  TERRANE_ASSIGN_OR_RETURN(const DiskUsage disk, AskDisk(disk_));
  uint64_t unflushed = 0;
  db->GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &unflushed);
  const uint64_t free = disk.free_bytes - std::min(disk.free_bytes, unflushed);
  // Writes use the space above the reserve meanwhile, and deletes need some of the rest.
  const uint64_t reserve = std::min(disk.reserve_bytes, free);
  // A compaction may write a little more than it reads, and would be given up at its floor.
  const uint64_t floor = std::min(free, DiskFloors(disk.total_bytes).compaction / 8 * 9);
  const uint64_t room = std::min(reserve / 8 * 7 + (free - reserve) / 3, free - floor);
  // A limit that is reached would fail flushes. So it is out of reach, and compactions must keep a distance from it.
  constexpr uint64_t kLimit = uint64_t{1} << 62;
  const std::shared_ptr<rocksdb::SstFileManager> files = db->GetDBOptions().sst_file_manager;
  files->SetMaxAllowedSpaceUsage(kLimit);
  files->SetCompactionBufferSize(kLimit - files->GetTotalSize() - room - garbage_);
  return room;
}

}  // namespace terrane::storage
