// Internal: questions about what is on disk.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/database.h"
#include "storage/store.h"

namespace terrane::storage {

absl::StatusOr<DiskUsage> AskDisk(const StoreOptions& options);
void FillStatistics(const Database& database, StoreStatistics* statistics);
// Whether changed documents wait in memory, and the store is large. However few they are, a compaction soon rewrites a
// whole level for them.
bool FlushLeadsToRewrites(const Database& database);
absl::StatusOr<std::vector<CopyOnDisk>> CopiesOnDisk(const Database& database);
uint64_t EstimateRange(const Database& database, Family family, const RawRange& range);
// The first keys of some files of documents inside the range, for Store::CutKeys.
std::vector<std::string> FileBorders(const Database& database, const RawRange& range, int pieces, uint64_t least_bytes);
absl::StatusOr<std::string> FindMiddleKey(DocumentCursor& documents, const KeyRange& range);

}  // namespace terrane::storage
