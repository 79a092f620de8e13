#include "backup/backup_prune.h"

#include <utility>

#include "backup/backup_archive.h"
#include "backup/backup_folder.h"
#include "common/base/status.h"

namespace terrane::tools {

using archive::FolderOfNumber;

absl::Status RemoveFilesOfBase(BackupStore& store, uint32_t base,
                               const std::function<bool(std::string_view)>& is_needed) {
  constexpr size_t kRemovalsAtOnce = 16;
  const std::string folder = FolderOfNumber(base);
  for (std::vector<std::string> before;;) {
    TERRANE_ASSIGN_OR_RETURN(const BackupStore::Sizes all, store.List(folder));
    std::vector<std::string> names;
    for (const auto& [name, size] : all) {
      if (!is_needed || !is_needed(std::string_view(name).substr(folder.size()))) names.push_back(name);
    }
    if (names.empty()) return all.empty() ? store.Remove(folder) : absl::OkStatus();
    if (names == before)
      return FailedPrecondition("cannot remove ", store.PathOf(names.front()), ": the store keeps it");
    TERRANE_RETURN_IF_ERROR(
        RunJobs(names.size(), kRemovalsAtOnce, [&](size_t job) { return store.Remove(names[job]); }));
    before = std::move(names);
  }
}

std::vector<v1::ArchivedBase> OutdatedBases(const v1::BackupArchive& archive, std::chrono::milliseconds keep) {
  std::vector<v1::ArchivedBase> bases(archive.bases().begin(), archive.bases().end());
  if (!bases.empty() && bases.back().from_ms() == 0) bases.pop_back();
  if (bases.empty()) return bases;
  const int64_t oldest_kept_ms = bases.back().until_ms() - keep.count();
  size_t outdated = 0;
  while (outdated + 1 < bases.size() &&
         (bases[outdated].until_ms() < oldest_kept_ms || bases[outdated + 1].from_ms() <= oldest_kept_ms))
    ++outdated;
  bases.resize(outdated);
  return bases;
}

absl::StatusOr<std::vector<v1::ArchivedBase>> DropOutdatedBases(ArchiveWriter& archive,
                                                                std::chrono::milliseconds keep) {
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive before, archive.Load());
  std::vector<v1::ArchivedBase> outdated = OutdatedBases(before, keep);
  if (const auto count = static_cast<int>(outdated.size()); count > 0)
    TERRANE_RETURN_IF_ERROR(
        archive.Change([count](v1::BackupArchive& changed) { changed.mutable_bases()->DeleteSubrange(0, count); }));
  return outdated;
}

absl::Status RemoveFilesOfDroppedBases(ArchiveWriter& archive) {
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive manifest, archive.Load());
  if (manifest.bases().empty()) return absl::OkStatus();
  // The oldest folder goes first, so those that are left end just before the first base.
  const uint32_t first = manifest.bases(0).number();
  uint32_t number = first;
  for (; number > 1; --number) {
    TERRANE_ASSIGN_OR_RETURN(const BackupStore::Sizes left, archive.List(FolderOfNumber(number - 1)));
    if (left.empty()) break;
  }
  for (; number < first; ++number) TERRANE_RETURN_IF_ERROR(RemoveFilesOfBase(archive, number, nullptr));
  return absl::OkStatus();
}

}  // namespace terrane::tools
