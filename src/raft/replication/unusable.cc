#include "raft/replication/unusable.h"

#include "common/base/directories.h"
#include "common/base/status.h"
#include "common/runtime/process.h"

namespace terrane::replication {
namespace {

constexpr char kMark[] = "unusable";

}  // namespace

absl::Status MarkUnusable(const std::filesystem::path& directory) {
  return WriteFileDurably(directory / kMark, "the next start sets this data aside\n");
}

bool IsMarkedUnusable(const std::filesystem::path& directory) {
  std::error_code error;
  return std::filesystem::exists(directory / kMark, error);
}

absl::Status RemoveMark(const std::filesystem::path& directory) {
  std::error_code error;
  std::filesystem::remove(directory / kMark, error);
  if (error) return Unavailable("cannot remove ", (directory / kMark).native(), ": ", error.message());
  return SyncDirectory(directory);
}

}  // namespace terrane::replication
