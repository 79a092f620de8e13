// Makes directories that survive a power cut. A new directory survives only if its parent directory was synced after
// it.
#pragma once

#include <filesystem>
#include <functional>

#include "absl/status/status.h"

namespace terrane {

// The functions of a file system that MakeDirectories needs.
struct DirectoryCalls {
  std::function<bool(const std::filesystem::path&)> exists;
  std::function<absl::Status(const std::filesystem::path&)> make;  // one directory, in an existing one
  std::function<absl::Status(const std::filesystem::path&)> sync;  // the names in this directory
};

// Makes the directory and its missing parents. On return they survive a power cut, even if a crash interrupted an
// earlier call.
absl::Status MakeDirectories(const std::filesystem::path& path, const DirectoryCalls& calls);
// The same on the machine's file system.
absl::Status MakeDirectories(const std::filesystem::path& path);

// Makes durable which names were created, renamed and removed in the directory so far.
absl::Status SyncDirectory(const std::filesystem::path& directory);

// A new volume has this folder. It belongs to the file system, so a directory counts as empty in spite of it.
inline bool IsLostAndFound(const std::filesystem::path& entry) {
  return entry.filename() == "lost+found";
}

}  // namespace terrane
