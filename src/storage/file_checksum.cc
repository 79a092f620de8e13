#include "storage/file_checksum.h"

#include <fcntl.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include <charconv>
#include <vector>

#include "common/base/status.h"
#include "storage/views.h"

namespace terrane::storage {
namespace {

class RunningChecksum final : public rocksdb::FileChecksumGenerator {
 public:
  RunningChecksum() { XXH3_64bits_reset(&state_); }
  void Update(const char* data, size_t size) override { XXH3_64bits_update(&state_, data, size); }
  void Finalize() override {}
  std::string GetChecksum() const override { return StrCat(value()); }
  const char* Name() const override { return "XXH3"; }
  uint64_t value() const { return XXH3_64bits_digest(&state_); }

 private:
  XXH3_state_t state_{};
};

class RunningChecksums final : public rocksdb::FileChecksumGenFactory {
 public:
  std::unique_ptr<rocksdb::FileChecksumGenerator> CreateFileChecksumGenerator(
      const rocksdb::FileChecksumGenContext&) override {
    return std::make_unique<RunningChecksum>();
  }
  const char* Name() const override { return "XXH3"; }
};

}  // namespace

std::shared_ptr<rocksdb::FileChecksumGenFactory> ChecksumsWhileWriting() {
  return std::make_shared<RunningChecksums>();
}

uint64_t ChecksumFrom(const std::string& reported) {
  uint64_t checksum = 0;
  std::from_chars(reported.data(), reported.data() + reported.size(), checksum);
  return checksum;
}

absl::StatusOr<std::pair<int64_t, uint64_t>> FileChecksum(const std::filesystem::path& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return NotFound(path.string(), ": ", strerror(errno));
  RunningChecksum checksum;
  std::vector<char> buffer(size_t{256} << 10);
  int64_t bytes = 0;
  ssize_t n = 0;
  while ((n = read(fd, buffer.data(), buffer.size())) > 0) {
    checksum.Update(buffer.data(), static_cast<size_t>(n));
    bytes += n;
  }
  const int error = errno;
  close(fd);
  if (n < 0) return DataLoss("reading ", path.string(), ": ", strerror(error));
  return std::pair(bytes, checksum.value());
}

}  // namespace terrane::storage
