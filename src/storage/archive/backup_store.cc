#include "storage/archive/backup_store.h"

#include <utility>

#include "common/base/status.h"
#include "storage/archive/backup_store_directory.h"
#include "storage/archive/backup_store_s3.h"

namespace terrane::archive {

absl::StatusOr<std::unique_ptr<BackupStore>> OpenBackupStore(const std::string& place, const S3Options& s3,
                                                             std::chrono::milliseconds patience,
                                                             std::function<bool()> cancelled) {
  if (place.starts_with(kS3Scheme)) return OpenS3Store(place, s3, patience, std::move(cancelled));
  if (place.empty() || place.starts_with("s3:") || place.find("://") != std::string::npos)
    return InvalidArgument("the place of the backup is '", place, "'; expected a directory or s3://BUCKET/PREFIX");
  if (!s3.AnyGiven().empty())
    return InvalidArgument(s3.AnyGiven(), " is given, but ", place, " is a directory; expected s3://BUCKET/PREFIX");
  return OpenDirectoryStore(place);
}

absl::StatusOr<std::unique_ptr<BackupStore>> OpenDescribedStore(const v1::ArchivePlace& place,
                                                                std::chrono::milliseconds patience,
                                                                std::function<bool()> cancelled) {
  if (!place.bucket().empty()) return OpenS3Store(place, patience, std::move(cancelled));
  if (!place.directory().starts_with('/')) return NotFound("the command has named no place");
  return OpenDirectoryStore(place.directory());
}

}  // namespace terrane::archive
