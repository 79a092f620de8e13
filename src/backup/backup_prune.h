// Removes the oldest bases of an archive.
#pragma once

#include <chrono>
#include <functional>
#include <string_view>
#include <vector>

#include "backup/backup_archive_writer.h"

namespace terrane::tools {

// Removes those for whose name, without the folder, `is_needed` is false. If it is null, removes the whole folder.
absl::Status RemoveFilesOfBase(BackupStore& store, uint32_t base,
                               const std::function<bool(std::string_view)>& is_needed);

// Those that no moment within `keep` before the archive's last one needs. The last finished base always stays. Pure.
std::vector<v1::ArchivedBase> OutdatedBases(const v1::BackupArchive& archive, std::chrono::milliseconds keep);

// Removes them from the manifest, and returns them.
absl::StatusOr<std::vector<v1::ArchivedBase>> DropOutdatedBases(ArchiveWriter& archive, std::chrono::milliseconds keep);
// Also those that an earlier call has left.
absl::Status RemoveFilesOfDroppedBases(ArchiveWriter& archive);

}  // namespace terrane::tools
