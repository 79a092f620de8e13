#include "common/base/disk.h"

#include <sys/statvfs.h>

#include <cerrno>
#include <cstring>
#include <string>

#include "common/base/status.h"

namespace terrane {
namespace {

absl::Status Named(absl::StatusCode code, int error, std::string_view what, const std::filesystem::path& path) {
  return MakeStatus(code, what, " ", path.string(), ": ", std::string(std::strerror(error)));
}

}  // namespace

absl::Status FileError(int error, std::string_view what, const std::filesystem::path& path) {
  absl::StatusCode code = absl::StatusCode::kInternal;
  if (error == ENOENT) code = absl::StatusCode::kNotFound;
  if (error == ENOSPC || error == EDQUOT) code = absl::StatusCode::kResourceExhausted;
  if (error == EACCES || error == EPERM || error == EROFS) code = absl::StatusCode::kFailedPrecondition;
  return Named(code, error, what, path);
}

absl::Status ReadError(int error, std::string_view what, const std::filesystem::path& path) {
  // The first two mean a bad sector, the others damage that the file system has found in its own records.
  const bool damage = error == EIO || error == ENODATA || error == EUCLEAN || error == EBADMSG;
  return damage ? Named(absl::StatusCode::kDataLoss, error, what, path) : FileError(error, what, path);
}

absl::StatusOr<DiskSpace> AskDiskSpace(const std::filesystem::path& path) {
  struct statvfs info;
  if (::statvfs(path.c_str(), &info) != 0) return FileError(errno, "cannot read the free space of", path);
  const uint64_t reserved = info.f_bfree - std::min(info.f_bfree, info.f_bavail);
  return DiskSpace{.total_bytes = (info.f_blocks - reserved) * info.f_frsize,
                   .free_bytes = uint64_t{info.f_bavail} * info.f_frsize};
}

}  // namespace terrane
