// A backup in an S3-compatible store. libcurl sends and signs the requests.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "storage/archive/backup_store.h"

namespace terrane::archive {

inline constexpr std::string_view kS3Scheme = "s3://";

// See OpenBackupStore. The bucket must exist; it is named in the path of each request.
// A request is sent again for the time of `patience` if the connection fails or the server is busy.
absl::StatusOr<std::unique_ptr<BackupStore>> OpenS3Store(std::string_view place, std::string endpoint,
                                                         std::chrono::milliseconds patience,
                                                         std::function<bool()> cancelled);
// See OpenDescribedStore.
absl::StatusOr<std::unique_ptr<BackupStore>> OpenS3Store(const v1::ArchivePlace& place,
                                                         std::chrono::milliseconds patience,
                                                         std::function<bool()> cancelled);

}  // namespace terrane::archive
