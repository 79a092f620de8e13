// Writes a .tar.gz file that only its owner can read.
#pragma once

#include <filesystem>
#include <memory>
#include <string_view>

#include "absl/status/statusor.h"

struct gzFile_s;

namespace terrane::tools {

// Not thread-safe.
class TarWriter {
 public:
  // kAlreadyExists: the file exists.
  static absl::StatusOr<std::unique_ptr<TarWriter>> Create(const std::filesystem::path& path);
  // Removes the file, unless Finish has succeeded.
  ~TarWriter();
  TarWriter(const TarWriter&) = delete;
  TarWriter& operator=(const TarWriter&) = delete;

  // kInvalidArgument: the name has more than 100 bytes.
  absl::Status Add(std::string_view name, std::string_view content);
  absl::Status Finish();

 private:
  TarWriter(std::filesystem::path path, gzFile_s* file) : path_(std::move(path)), file_(file) {}
  absl::Status Write(std::string_view bytes);

  const std::filesystem::path path_;
  gzFile_s* file_;
  bool finished_ = false;
};

}  // namespace terrane::tools
