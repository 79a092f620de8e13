// A source of bytes, which are read once and in order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"

namespace terrane::formats {

inline constexpr size_t kReadBytes = 256 << 10;  // a good size for one Read

class ByteSource {
 public:
  virtual ~ByteSource() = default;
  // Reads 1 to `size` bytes into `buffer` and returns how many; 0 at the end. An error ends the source.
  virtual absl::StatusOr<size_t> Read(char* buffer, size_t size) = 0;
};

// A file, a pipe or standard input. Not thread-safe.
class FileSource : public ByteSource {
 public:
  // `path` "-" is standard input. `interrupted` is called several times a second while a pipe or a terminal has nothing
  // to read. If it returns true, Read returns kCancelled. kNotFound: the file cannot be opened. kInvalidArgument: it is
  // a directory.
  static absl::StatusOr<std::unique_ptr<FileSource>> Open(const std::string& path,
                                                          std::function<bool()> interrupted = nullptr);
  ~FileSource() override;
  FileSource(const FileSource&) = delete;
  FileSource& operator=(const FileSource&) = delete;

  absl::StatusOr<size_t> Read(char* buffer, size_t size) override;

  int64_t position() const { return position_; }
  // nullopt: unknown, because this is not a regular file.
  std::optional<int64_t> size() const { return size_; }

 private:
  FileSource(int file, std::string name, std::function<bool()> interrupted);

  const int file_;
  const std::string name_;  // for messages
  const std::function<bool()> interrupted_;
  std::optional<int64_t> size_;
  int64_t position_ = 0;
};

}  // namespace terrane::formats
