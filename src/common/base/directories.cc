#include "common/base/directories.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <vector>

#include "common/base/disk.h"
#include "common/base/strings.h"

namespace terrane {

namespace fs = std::filesystem;

absl::Status MakeDirectories(const fs::path& path, const DirectoryCalls& calls) {
  std::error_code error;
  fs::path at = fs::absolute(path, error).lexically_normal();
  if (error) return FileError(error.value(), "cannot find the absolute path of", path);
  if (!at.has_filename()) at = at.parent_path();  // "a/b/"
  std::vector<fs::path> missing;                  // deepest first
  for (; at.has_relative_path() && !calls.exists(at); at = at.parent_path()) missing.push_back(at);
  // A crash may have interrupted an earlier call after it made this directory and before it synced the parent. Errors
  // do not matter here: the parent may be a directory that this process cannot sync, such as one of another user.
  if (at.has_relative_path()) calls.sync(at.parent_path()).IgnoreError();
  for (; !missing.empty(); missing.pop_back()) {
    if (absl::Status status = calls.make(missing.back()); !status.ok()) return status;
    if (absl::Status status = calls.sync(missing.back().parent_path()); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status MakeDirectories(const fs::path& path) {
  DirectoryCalls calls;
  calls.exists = [](const fs::path& directory) {
    std::error_code ignored;
    return fs::is_directory(directory, ignored);
  };
  calls.make = [](const fs::path& directory) {
    std::error_code error;
    fs::create_directory(directory, error);
    return absl::ErrnoToStatus(error.value(), ToAbsl("cannot make directory " + directory.string()));
  };
  calls.sync = SyncDirectory;
  return MakeDirectories(path, calls);
}

absl::Status SyncDirectory(const fs::path& directory) {
  const int fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return FileError(errno, "cannot open", directory);
  const int error = ::fsync(fd) != 0 ? errno : 0;
  ::close(fd);
  return error != 0 ? FileError(error, "cannot sync", directory) : absl::OkStatus();
}

}  // namespace terrane
