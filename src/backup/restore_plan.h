// Reads a backup and checks its files, without a cluster. kNotFound: the store holds no finished backup. kDataLoss names a
// damaged file. kFailedPrecondition: a newer version has made it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backup/backup_folder.h"
#include "backup/restore_part.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// What a restore brings into a cluster.
struct RestorePlan {
  int64_t moment_ms = 0;
  v1::ArchivedCatalog catalog;           // at that moment
  std::string folder;                    // of the copy
  v1::BackupManifest copy;               // without the collections that were dropped before the moment
  std::optional<v1::ArchivedBase> base;  // unset: a backup of format 1
  int64_t changes = 0;                   // up to the moment
  std::vector<std::string> warnings;

  // Names backup and moment in the setting restore.unfinished.
  std::string Mark() const;
};

// Plans the restore of a moment, and checks the files that it needs. Without `moment_ms`, it is the moment of `mark` if that
// names this backup, and otherwise the last one. kInvalidArgument: the backup does not cover the moment, or
// lacks the part then.
absl::StatusOr<RestorePlan> PlanRestore(const BackupStore& store, std::optional<int64_t> moment_ms,
                                        const std::string& mark, const RestoredPart& part, const Tell& tell);

// Checks the files of all finished bases. Returns the plan for the last moment.
absl::StatusOr<RestorePlan> VerifyBackupFiles(const BackupStore& store, const Tell& tell);

}  // namespace terrane::tools
