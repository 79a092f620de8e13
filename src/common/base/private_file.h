// Writes files that hold secrets or data.
#pragma once

#include <filesystem>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::tools {

// A new file that only its owner can read. Movable, not thread-safe.
class PrivateFile {
 public:
  // kAlreadyExists: the file exists.
  static absl::StatusOr<PrivateFile> Create(const std::filesystem::path& path);
  PrivateFile(PrivateFile&& other) noexcept;
  PrivateFile& operator=(PrivateFile&&) = delete;
  ~PrivateFile();

  absl::Status Append(std::string_view bytes);
  // Makes the content durable. The caller syncs the directory.
  absl::Status Sync();

 private:
  PrivateFile(std::filesystem::path path, int fd) : path_(std::move(path)), fd_(fd) {}

  std::filesystem::path path_;
  int fd_;
};

// Replaces the file in one step. Durable on return. The new file has the owner and the permissions of the old one, if there
// is one.
absl::Status ReplacePrivateFile(const std::filesystem::path& path, std::string_view content);

}  // namespace terrane::tools
