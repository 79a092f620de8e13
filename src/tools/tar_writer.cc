#include "tools/tar_writer.h"

#include <fcntl.h>
#include <unistd.h>
#include <zlib.h>

#include <cerrno>
#include <ctime>
#include <utility>

#include "absl/strings/str_format.h"
#include "common/base/status.h"

namespace terrane::tools {
namespace {

constexpr size_t kTarBlock = 512;
constexpr size_t kLongestTarName = 100;

// In the format ustar of POSIX.
std::string TarHeader(std::string_view name, size_t size) {
  std::string header(kTarBlock, '\0');
  const auto put = [&header](size_t offset, std::string_view text) { header.replace(offset, text.size(), text); };
  put(0, name);
  put(100, "0000600");  // mode
  put(108, "0000000");  // user
  put(116, "0000000");  // group
  put(124, absl::StrFormat("%011o", size));
  put(136, absl::StrFormat("%011o", std::time(nullptr)));
  put(148, "        ");  // the checksum counts its own place as spaces
  put(156, "0");         // a plain file
  put(257, "ustar");
  put(263, "00");
  unsigned sum = 0;
  for (const char c : header) sum += static_cast<unsigned char>(c);
  put(148, absl::StrFormat("%06o", sum) + '\0');
  return header;
}

}  // namespace

absl::StatusOr<std::unique_ptr<TarWriter>> TarWriter::Create(const std::filesystem::path& path) {
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return absl::ErrnoToStatus(errno, "cannot create " + path.native());
  std::unique_ptr<TarWriter> writer(new TarWriter(path, gzdopen(fd, "wb")));
  if (writer->file_ != nullptr) return writer;
  close(fd);
  return absl::ResourceExhaustedError("no memory to compress " + path.native());
}

TarWriter::~TarWriter() {
  if (file_ != nullptr) gzclose(file_);
  if (!finished_) unlink(path_.c_str());
}

absl::Status TarWriter::Add(std::string_view name, std::string_view content) {
  if (name.size() > kLongestTarName) return InvalidArgument("the name ", name, " is too long for an archive");
  TERRANE_RETURN_IF_ERROR(Write(TarHeader(name, content.size())));
  TERRANE_RETURN_IF_ERROR(Write(content));
  return Write(std::string((kTarBlock - content.size() % kTarBlock) % kTarBlock, '\0'));
}

absl::Status TarWriter::Finish() {
  TERRANE_RETURN_IF_ERROR(Write(std::string(2 * kTarBlock, '\0')));
  finished_ = gzclose(std::exchange(file_, nullptr)) == Z_OK;
  return finished_ ? absl::OkStatus() : absl::ErrnoToStatus(errno != 0 ? errno : EIO, "cannot write " + path_.native());
}

absl::Status TarWriter::Write(std::string_view bytes) {
  if (bytes.empty() || gzfwrite(bytes.data(), 1, bytes.size(), file_) == bytes.size()) return absl::OkStatus();
  return absl::ErrnoToStatus(errno != 0 ? errno : EIO, "cannot write " + path_.native());
}

}  // namespace terrane::tools
