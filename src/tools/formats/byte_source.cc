#include "tools/formats/byte_source.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/status.h"

namespace terrane::formats {
namespace {

constexpr int kAskInterruptedMs = 100;

}  // namespace

absl::StatusOr<std::unique_ptr<FileSource>> FileSource::Open(const std::string& path,
                                                             std::function<bool()> interrupted) {
  const bool standard_input = path == "-";
  const std::string name = standard_input ? "standard input" : path;
  // Standard input is duplicated, so that the destructor can close it like a file.
  const int file = standard_input ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3) : open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return NotFound("cannot open ", name, ": ", strerror(errno));
  std::unique_ptr<FileSource> source(new FileSource(file, name, std::move(interrupted)));
  struct stat about = {};
  if (fstat(file, &about) == 0) {
    if (S_ISDIR(about.st_mode)) return InvalidArgument(name, " is a directory");
    if (S_ISREG(about.st_mode)) source->size_ = about.st_size;
  }
  return source;
}

FileSource::FileSource(int file, std::string name, std::function<bool()> interrupted)
    : file_(file), name_(std::move(name)), interrupted_(std::move(interrupted)) {}

FileSource::~FileSource() {
  close(file_);
}

absl::StatusOr<size_t> FileSource::Read(char* buffer, size_t size) {
  while (true) {
    if (interrupted_ && !size_) {
      pollfd waiting = {.fd = file_, .events = POLLIN, .revents = 0};
      while (true) {
        if (interrupted_()) return absl::CancelledError("interrupted");
        const int ready = poll(&waiting, 1, kAskInterruptedMs);
        if (ready > 0 || (ready < 0 && errno != EINTR)) break;
      }
    }
    const ssize_t got = read(file_, buffer, size);
    if (got >= 0) {
      position_ += got;
      return static_cast<size_t>(got);
    }
    if (errno != EINTR) return DataLoss("cannot read ", name_, " after byte ", position_, ": ", strerror(errno));
  }
}

}  // namespace terrane::formats
