// Allows one process at a time to change a local cluster.
#pragma once

#include <filesystem>
#include <utility>

#include "absl/status/statusor.h"

namespace terrane::local_cluster {

// An exclusive lock on the cluster's directory. The system releases it when the process ends.
class DirectoryLock {
 public:
  // Blocks while another process has the lock. kNotFound: there is no such directory; the message says how to make a
  // cluster.
  static absl::StatusOr<DirectoryLock> Take(const std::filesystem::path& directory);
  DirectoryLock(DirectoryLock&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  DirectoryLock& operator=(DirectoryLock&&) = delete;
  ~DirectoryLock() { Release(); }
  void Release();

 private:
  explicit DirectoryLock(int fd) : fd_(fd) {}
  int fd_;
};

}  // namespace terrane::local_cluster
