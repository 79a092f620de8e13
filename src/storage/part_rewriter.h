// Internal: removes the index entries of large parts of a copy by rewriting the files that have them.
//
// A deletion for each entry would go through the memory and all levels of the store, and cost several times as much.
#pragma once

#include <rocksdb/compaction_filter.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "common/base/ids.h"

namespace terrane::storage {

class Database;

// For the options of the family `indexes`. Its filter works only within RewriteIndexFiles.
std::shared_ptr<rocksdb::CompactionFilterFactory> FilterOfDroppedEntries();

struct DroppedEntries {
  CopyId copy;
  std::function<bool(std::string_view shard_key)> is_dropped;
  // Is told of the bytes of each file. May wait. False ends the work with kCancelled.
  std::function<bool(int64_t bytes)> worked;
};

// Blocks. Older views lose the entries too. It leaves out what is in memory or at level 0, and files that RocksDB is compacting
// or for which the disk has no room. So the caller must look for the remaining entries.
absl::Status RewriteIndexFiles(const Database& database, const DroppedEntries& dropped, uint64_t file_bytes);

}  // namespace terrane::storage
