#include "tools/streams/stream_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "common/base/directories.h"
#include "common/base/status.h"
#include "tools/streams/stream_message.h"

namespace terrane::tools {
namespace {

constexpr off_t kBlockOfStreamFile = 64 << 10;

class StreamFile final : public StreamTarget {
 public:
  StreamFile(std::filesystem::path path, bool canonical) : path_(std::move(path)), canonical_(canonical) {}
  ~StreamFile() override {
    if (fd_ >= 0) close(fd_);
  }

  absl::Status Open() {
    if (fd_ >= 0) close(fd_);
    fd_ = open(path_.c_str(), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, S_IRUSR | S_IWUSR);
    if (fd_ < 0) return Cannot("open");
    // Other errors mean that the file system has no locks.
    if (flock(fd_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
      return FailedPrecondition("another stream is writing to ", path_.native(), "; stop it first");
    if (fstat(fd_, &opened_) != 0) return Cannot("open");
    if (!S_ISREG(opened_.st_mode))
      return InvalidArgument("--to: ", path_.native(), " is not a regular file; terrane watch writes into pipes");
    TERRANE_RETURN_IF_ERROR(ReadEnd());
    // A killed run may have left lines that are not durable yet. The stream continues after them.
    if (fsync(fd_) != 0) return Cannot("write");
    return SyncDirectory(path_.parent_path());
  }

  std::string LastToken() const override { return last_token_; }

  absl::Status Deliver(std::span<const std::string_view> events) override {
    if (HasLostItsName()) TERRANE_RETURN_IF_ERROR(Open());
    if (events.empty()) return absl::OkStatus();
    std::string lines;
    for (const std::string_view event : events) StrAppend(&lines, LineOfEvent(event, canonical_), "\n");
    for (std::string_view rest = lines; !rest.empty();) {
      const ssize_t written = write(fd_, rest.data(), rest.size());
      if (written < 0 && errno != EINTR) return Cannot("write");
      if (written > 0) rest.remove_prefix(static_cast<size_t>(written));
    }
    if (fdatasync(fd_) == 0) return absl::OkStatus();
    // The lines may now be in memory only, and a later sync would not say so. The next run must not continue after them.
    absl::Status failure = Cannot("write");
    if (ftruncate(fd_, lseek(fd_, 0, SEEK_END) - static_cast<off_t>(lines.size())) != 0)
      return Annotate(failure, "the last lines may be damaged");
    return failure;
  }

 private:
  absl::Status Cannot(std::string_view verb) const {
    return MakeStatus(absl::StatusCode::kUnknown, "cannot ", verb, " ", path_.native(), ": ", std::strerror(errno));
  }

  bool HasLostItsName() const {
    struct stat named = {};
    if (stat(path_.c_str(), &named) != 0) return errno == ENOENT;
    return named.st_dev != opened_.st_dev || named.st_ino != opened_.st_ino;
  }

  absl::StatusOr<std::string> Read(off_t begin, off_t end) const {
    std::string bytes(static_cast<size_t>(end - begin), '\0');
    const ssize_t got = pread(fd_, bytes.data(), bytes.size(), begin);
    if (got < 0) return Cannot("read");
    if (got != end - begin) return Aborted("another program is changing ", path_.native());
    return bytes;
  }

  absl::StatusOr<std::string> Head(off_t begin, off_t end) const {
    return Read(begin, std::min(end, begin + static_cast<off_t>(kHeadOfEventLine)));
  }

  // The place after the last line end before `end`, or 0.
  absl::StatusOr<off_t> BeginningOfLine(off_t end) const {
    while (end > 0) {
      const off_t begin = std::max<off_t>(end - kBlockOfStreamFile, 0);
      TERRANE_ASSIGN_OR_RETURN(const std::string block, Read(begin, end));
      if (const size_t at = block.rfind('\n'); at != std::string::npos) return begin + static_cast<off_t>(at) + 1;
      end = begin;
    }
    return 0;
  }

  absl::Status ReadEnd() {
    TERRANE_ASSIGN_OR_RETURN(const off_t whole, BeginningOfLine(opened_.st_size));
    TERRANE_ASSIGN_OR_RETURN(const std::string unfinished, Head(whole, opened_.st_size));
    bool has_events = IsBeginningOfEventLine(unfinished);
    if (whole > 0) {
      TERRANE_ASSIGN_OR_RETURN(const off_t last, BeginningOfLine(whole - 1));
      TERRANE_ASSIGN_OR_RETURN(const std::string head, Head(last, whole));
      last_token_ = TokenOfLine(head);
      has_events = has_events && !last_token_.empty();
    } else if (unfinished.starts_with('\0')) {
      has_events = false;  // many other kinds of files begin with zeros
    }
    if (!has_events)
      return FailedPrecondition("the last line of ", path_.native(), " is not a change event; choose another file");
    if (whole < opened_.st_size && ftruncate(fd_, whole) != 0) return Cannot("write");
    return absl::OkStatus();
  }

  const std::filesystem::path path_;
  const bool canonical_;
  int fd_ = -1;
  struct stat opened_ = {};
  std::string last_token_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<StreamTarget>> OpenStreamFile(const std::filesystem::path& path, bool canonical) {
  auto file = std::make_unique<StreamFile>(path, canonical);
  TERRANE_RETURN_IF_ERROR(file->Open());
  return file;
}

}  // namespace terrane::tools
