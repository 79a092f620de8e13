// A backup in an S3-compatible store.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "storage/archive/backup_store.h"

namespace terrane::archive {

// See OpenBackupStore. The bucket must exist.
// A request is sent again for the time of `patience` if the connection fails or the server is busy.
absl::StatusOr<std::unique_ptr<BackupStore>> OpenS3Store(std::string_view name, const S3Options& options,
                                                         std::chrono::milliseconds patience,
                                                         std::function<bool()> cancelled);
// See OpenDescribedStore.
absl::StatusOr<std::unique_ptr<BackupStore>> OpenS3Store(const v1::ArchivePlace& described,
                                                         std::chrono::milliseconds patience,
                                                         std::function<bool()> cancelled);

}  // namespace terrane::archive
