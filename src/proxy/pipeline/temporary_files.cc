#include "proxy/pipeline/temporary_files.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <string>
#include <system_error>

#include "common/base/status.h"

namespace terrane::proxy {
namespace {

// For the last call of the system that has failed.
absl::Status TemporaryFileError(std::string_view action) {
  const int error = errno;
  const bool is_full = error == ENOSPC || error == EDQUOT || error == EMFILE || error == ENFILE;
  return MakeStatus(is_full ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kInternal, "the proxy cannot ",
                    action, " a temporary file: ", std::generic_category().message(error));
}

class TemporaryFile final : public query::SpillFile {
 public:
  TemporaryFile(int descriptor, Budget* budget) : descriptor_(descriptor), share_(budget) {}
  ~TemporaryFile() override { ::close(descriptor_); }

  absl::Status Append(std::string_view bytes) override {
    size_ += static_cast<int64_t>(bytes.size());
    if (!share_.Resize(size_))
      return absl::ResourceExhaustedError("the temporary files of this proxy need more than max-spill-bytes allows");
    TERRANE_RETURN_IF_ERROR(CheckRoom(bytes.size()));
    while (!bytes.empty()) {
      const ssize_t written = ::write(descriptor_, bytes.data(), bytes.size());
      if (written < 0 && errno != EINTR) return TemporaryFileError("write");
      if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
    }
    return absl::OkStatus();
  }

  absl::Status Read(int64_t offset, std::span<char> bytes) override {
    while (!bytes.empty()) {
      const ssize_t read = ::pread(descriptor_, bytes.data(), bytes.size(), offset);
      if (read == 0) return DataLoss("a temporary file of the proxy is too short");
      if (read < 0 && errno != EINTR) return TemporaryFileError("read");
      if (read < 0) continue;
      bytes = bytes.subspan(static_cast<size_t>(read));
      offset += read;
    }
    return absl::OkStatus();
  }

 private:
  // Leaves twice what a shard keeps free by default.
  absl::Status CheckRoom(size_t bytes) const {
    struct statvfs disk = {};
    if (::fstatvfs(descriptor_, &disk) != 0) return TemporaryFileError("measure the disk of");
    const uint64_t reserve =
        std::clamp<uint64_t>(disk.f_blocks * disk.f_frsize / 25, uint64_t{512} << 20, uint64_t{2} << 30);
    if (disk.f_bavail * disk.f_frsize >= reserve + bytes) return absl::OkStatus();
    return MakeStatus(absl::StatusCode::kResourceExhausted, "temporary files would leave less than ", reserve >> 20,
                      " MiB free on the disk of this proxy");
  }

  const int descriptor_;
  Budget::Share share_;
  int64_t size_ = 0;
};

}  // namespace

absl::StatusOr<std::unique_ptr<query::SpillFile>> TemporaryFiles::NewFile() {
  std::string path = directory_ / "spill-XXXXXX";
  const int descriptor = ::mkostemp(path.data(), O_CLOEXEC);
  if (descriptor < 0) return TemporaryFileError("create");
  std::unique_ptr<query::SpillFile> file = std::make_unique<TemporaryFile>(descriptor, &budget_);
  if (::unlink(path.c_str()) != 0) return TemporaryFileError("remove the name of");
  return file;
}

}  // namespace terrane::proxy
