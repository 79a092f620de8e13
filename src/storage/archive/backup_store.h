// The place that holds the files of a backup: a directory, or a prefix in an S3-compatible store.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "storage/archive/s3_place.h"
#include "storage/archive/seal.h"
#include "terrane/v1/backup_jobs.pb.h"

namespace terrane::archive {

// Names are relative, such as "base-1/manifest.json". Thread-safe; calls block. kUnavailable: the store does not answer.
class BackupStore {
 public:
  static constexpr size_t kWholeFile = SIZE_MAX;
  using Sizes = std::map<std::string, int64_t>;
  // Changes with the content of a file. Empty: the store does not tell.
  using Version = std::optional<std::string>;
  static constexpr std::nullopt_t kNoFile = std::nullopt;

  virtual ~BackupStore() = default;

  // The full name of a file, for messages. For "", that of the place.
  virtual std::string PathOf(std::string_view name) const = 0;
  // Up to `most` bytes from `offset` on; fewer only at the end of the file. kNotFound: there is no such file.
  virtual absl::StatusOr<std::string> Read(const std::string& name, size_t offset, size_t most) const = 0;
  absl::StatusOr<std::string> ReadAll(const std::string& name) const { return Read(name, 0, kWholeFile); }
  virtual absl::StatusOr<bool> IsEmpty() const = 0;
  // The names and sizes of the files in a folder such as "base-1/".
  virtual absl::StatusOr<Sizes> List(const std::string& folder) const = 0;
  // For OpenDescribedStore in another process. It has the keys of S3.
  virtual v1::ArchivePlace Describe() const = 0;

  // Call it once before the first write. kFailedPrecondition: another command writes here. Not every store can tell.
  virtual absl::Status BeginWriting() = 0;
  // Creates or replaces a file in one step. Durable on return.
  virtual absl::Status Write(const std::string& name, std::string_view content) = 0;
  // These two keep out the late writes of another command. A store whose BeginWriting does that needs neither.
  virtual absl::StatusOr<Version> VersionOf(const std::string& /*name*/) const { return Version(""); }
  // False: the file has another version, and stays as it is.
  virtual absl::StatusOr<bool> WriteIf(const std::string& name, std::string_view content, const Version& /*expected*/) {
    if (absl::Status status = Write(name, content); !status.ok()) return status;
    return true;
  }
  // A missing file is no error. Also removes an empty folder.
  virtual absl::Status Remove(const std::string& name) = 0;

  // That of the archive in this place. Set it before other threads use the store.
  const Seal& seal() const { return seal_; }
  void set_seal(Seal seal) { seal_ = std::move(seal); }

 private:
  Seal seal_;
};

// `place` is a path or s3://BUCKET/PREFIX. For the latter, it fetches the keys, and the environment completes `s3`.
// Requests end with kCancelled when `cancelled` returns true; it may be null. Touches no file of the backup yet.
absl::StatusOr<std::unique_ptr<BackupStore>> OpenBackupStore(const std::string& place, const S3Options& s3,
                                                             std::chrono::milliseconds patience,
                                                             std::function<bool()> cancelled);
// The same without the environment. kNotFound: `place` names none.
absl::StatusOr<std::unique_ptr<BackupStore>> OpenDescribedStore(const v1::ArchivePlace& place,
                                                                std::chrono::milliseconds patience,
                                                                std::function<bool()> cancelled);

}  // namespace terrane::archive
