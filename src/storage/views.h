// Internal: creates the parts of a store.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "storage/apply_batch.h"
#include "storage/database.h"
#include "storage/read_view.h"
#include "storage/segment.h"

namespace terrane::storage {

std::shared_ptr<const ReadView> MakeReadView(std::shared_ptr<Database> database, CopyReferences references, Reach reach,
                                             bool has_snapshot);

// What a batch needs from its store.
struct BatchHooks {
  std::function<std::shared_ptr<Database>()> database;  // returns the current one
  std::function<void(Position, std::vector<std::string> ingested)> committed;
};
std::unique_ptr<ApplyBatch> MakeApplyBatch(BatchHooks hooks);

std::unique_ptr<SegmentWriter> MakeSegmentWriter(std::filesystem::path directory, CopyId copy, std::string_view label,
                                                 const StoreOptions& options);
absl::StatusOr<std::unique_ptr<SegmentReceiver>> MakeSegmentReceiver(const std::filesystem::path& directory,
                                                                     const SegmentFile& file,
                                                                     const std::shared_ptr<StoreDisk>& faults);
// The end of the name of an incomplete file. Such files are removed after a restart.
inline constexpr std::string_view kPartialSuffix = ".part";
// Size and XXH3-64 of a file.
absl::StatusOr<std::pair<int64_t, uint64_t>> FileChecksum(const std::filesystem::path& path);
// "c<copy>-", the beginning of the names of a copy's segment files.
std::string SegmentNamePrefix(CopyId copy);

}  // namespace terrane::storage
