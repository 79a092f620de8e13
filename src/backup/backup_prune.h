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

// Removes them from the manifest, and then their files, together with those that an interrupted call has left. Returns the bases.
absl::StatusOr<std::vector<v1::ArchivedBase>> PruneArchive(ArchiveWriter& archive, std::chrono::milliseconds keep);

}  // namespace terrane::tools
