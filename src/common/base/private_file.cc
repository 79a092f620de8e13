#include "common/base/private_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "common/base/directories.h"
#include "common/base/status.h"

namespace terrane::tools {
namespace {

absl::Status CannotWrite(const std::filesystem::path& path) {
  return MakeStatus(errno == EEXIST ? absl::StatusCode::kAlreadyExists : absl::StatusCode::kUnknown, "cannot write ",
                    path.native(), ": ", std::strerror(errno));
}

}  // namespace

absl::StatusOr<PrivateFile> PrivateFile::Create(const std::filesystem::path& path) {
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (fd < 0) return CannotWrite(path);
  return PrivateFile(path, fd);
}

PrivateFile::PrivateFile(PrivateFile&& other) noexcept
    : path_(std::move(other.path_)), fd_(std::exchange(other.fd_, -1)) {}

PrivateFile::~PrivateFile() {
  if (fd_ >= 0) close(fd_);
}

absl::Status PrivateFile::Append(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(fd_, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return CannotWrite(path_);
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

absl::Status PrivateFile::Sync() {
  return fsync(fd_) == 0 ? absl::OkStatus() : CannotWrite(path_);
}

absl::Status ReplacePrivateFile(const std::filesystem::path& path, std::string_view content) {
  const std::filesystem::path next = path.native() + ".new";
  unlink(next.c_str());
  TERRANE_ASSIGN_OR_RETURN(PrivateFile file, PrivateFile::Create(next));
  TERRANE_RETURN_IF_ERROR(file.Append(content));
  struct stat before = {};
  if (stat(path.c_str(), &before) == 0 &&
      (chown(next.c_str(), before.st_uid, before.st_gid) != 0 || chmod(next.c_str(), before.st_mode) != 0)) {
    return CannotWrite(next);
  }
  TERRANE_RETURN_IF_ERROR(file.Sync());
  if (rename(next.c_str(), path.c_str()) != 0) return CannotWrite(path);
  return SyncDirectory(std::filesystem::absolute(path).parent_path());
}

}  // namespace terrane::tools
