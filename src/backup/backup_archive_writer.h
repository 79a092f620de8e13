// Lets one command at a time add to an archive.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "backup/backup_folder.h"
#include "common/base/mutex.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// S3 has no locks. So each command puts its own number into the manifest, and looks at it before each write. Once another
// command has done the same, all writes fail with kFailedPrecondition. A write that is on its way by then must not replace a file
// of the other command. So each one expects the version that its file had before that look. Thread-safe.
class ArchiveWriter final : public BackupStore {
 public:
  ArchiveWriter(BackupStore* store, std::string cluster);

  uint64_t number() const { return number_; }
  // Takes the archive over, or creates it. Call it first.
  absl::Status Begin();
  // The manifest as it is stored. After a failed write, only the store knows whether it has changed.
  absl::StatusOr<v1::BackupArchive> Load() const;
  absl::StatusOr<v1::ArchivedBase> LastBase() const;
  // Changes the manifest. Durable on return.
  absl::Status Change(const std::function<void(v1::BackupArchive&)>& change);
  absl::Status ChangeLastBase(const std::function<void(v1::ArchivedBase&)>& change);

  std::string PathOf(std::string_view name) const override { return store_.PathOf(name); }
  absl::StatusOr<std::string> Read(const std::string& name, size_t offset, size_t most) const override {
    return store_.Read(name, offset, most);
  }
  absl::StatusOr<bool> IsEmpty() const override { return store_.IsEmpty(); }
  absl::StatusOr<Sizes> List(const std::string& folder) const override { return store_.List(folder); }
  v1::ArchivePlace Describe() const override { return store_.Describe(); }
  absl::Status BeginWriting() override { return store_.BeginWriting(); }
  absl::Status Write(const std::string& name, std::string_view content) override;
  absl::Status Remove(const std::string& name) override;

 private:
  // False: the manifest has changed meanwhile.
  absl::StatusOr<bool> TryToBegin() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<v1::BackupArchive> LoadLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  BackupStore& store_;
  const std::string cluster_;
  const uint64_t number_;
  mutable Mutex mutex_;  // held while the manifest is read or changed
};

}  // namespace terrane::tools
