#include "storage/archive/backup_store_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <utility>

#include "common/base/directories.h"
#include "common/base/private_file.h"
#include "common/base/status.h"
#include "common/base/utf8.h"

namespace terrane::archive {
namespace {

class DirectoryStore final : public BackupStore {
 public:
  explicit DirectoryStore(std::filesystem::path directory) : directory_(std::move(directory)) {}
  ~DirectoryStore() override {
    if (created_) rmdir(directory_.c_str());
    if (lock_ >= 0) close(lock_);
  }

  std::string PathOf(std::string_view name) const override { return name.empty() ? directory_ : directory_ / name; }

  absl::StatusOr<std::string> Read(const std::string& name, size_t offset, size_t most) const override {
    // The size is that of the open file, because a writer may replace the name meanwhile.
    std::ifstream stream(directory_ / name, std::ios::binary);
    std::error_code ignored;
    if (!stream || !std::filesystem::is_regular_file(directory_ / name, ignored)) {
      if (stream || errno == ENOENT || errno == ENOTDIR) return NotFound(PathOf(name), " does not exist");
      return DataLoss("cannot read ", PathOf(name), ": ", std::strerror(errno));
    }
    const auto size = static_cast<size_t>(std::max<std::streamoff>(stream.seekg(0, std::ios::end).tellg(), 0));
    std::string content(std::min(most, size - std::min(size, offset)), '\0');
    stream.seekg(static_cast<std::streamoff>(offset));
    if (!stream.read(content.data(), static_cast<std::streamsize>(content.size())))
      return DataLoss("cannot read ", PathOf(name), ": ", std::strerror(errno));
    return content;
  }

  absl::StatusOr<bool> IsEmpty() const override {
    std::error_code error;
    if (!std::filesystem::exists(directory_, error)) return true;
    std::filesystem::directory_iterator entry(directory_, error);
    // A crash during the first write leaves the temporary file of ReplacePrivateFile.
    while (!error && entry != end(entry) && (entry->path().filename() == "manifest.json.new" || IsLostAndFound(*entry)))
      entry.increment(error);
    return !error && entry == end(entry);
  }

  v1::ArchivePlace Describe() const override {
    v1::ArchivePlace place;
    std::error_code ignored;
    const std::string path = std::filesystem::absolute(directory_, ignored);
    if (IsUtf8(path)) place.set_directory(path);
    return place;
  }

  absl::StatusOr<Sizes> List(const std::string& folder) const override {
    Sizes names;
    std::error_code error;
    for (std::filesystem::directory_iterator entry(directory_ / folder, error); !error && entry != end(entry);
         entry.increment(error)) {
      std::error_code is_no_file;
      const uintmax_t size = entry->file_size(is_no_file);
      names[folder + entry->path().filename().native()] = is_no_file ? 0 : static_cast<int64_t>(size);
    }
    if (!error || error == std::errc::no_such_file_or_directory) return names;
    return MakeStatus(absl::StatusCode::kUnknown, "cannot list ", PathOf(folder), ": ", error.message());
  }

  absl::Status BeginWriting() override {
    std::error_code ignored;
    const bool existed = std::filesystem::exists(directory_, ignored);
    if (existed && !std::filesystem::is_directory(directory_, ignored))
      return FailedPrecondition(PathOf(""), " is not an empty directory, but a file");
    TERRANE_RETURN_IF_ERROR(MakeDirectories(directory_));
    lock_ = open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock_ < 0) return FailedPrecondition("cannot open ", PathOf(""), ": ", std::strerror(errno));
    // Other errors mean that the file system has no locks.
    if (flock(lock_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
      return FailedPrecondition("another backup is writing to ", PathOf(""), "; wait for its end, or stop it");
    created_ = !existed;
    return absl::OkStatus();
  }

  absl::Status Write(const std::string& name, std::string_view content) override {
    const std::filesystem::path path = directory_ / name;
    if (name.find('/') != std::string::npos) TERRANE_RETURN_IF_ERROR(MakeDirectories(path.parent_path()));
    absl::Status status = tools::ReplacePrivateFile(path, content);
    if (!status.ok()) unlink((path.native() + ".new").c_str());
    return status;
  }

  absl::Status Remove(const std::string& name) override {
    if (std::remove((directory_ / name).c_str()) == 0 || errno == ENOENT) return absl::OkStatus();
    return MakeStatus(absl::StatusCode::kUnknown, "cannot remove ", PathOf(name), ": ", std::strerror(errno));
  }

 private:
  const std::filesystem::path directory_;
  int lock_ = -1;
  bool created_ = false;
};

}  // namespace

std::unique_ptr<BackupStore> OpenDirectoryStore(std::filesystem::path directory) {
  return std::make_unique<DirectoryStore>(std::move(directory));
}

}  // namespace terrane::archive
