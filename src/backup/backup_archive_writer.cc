#include "backup/backup_archive_writer.h"

#include "backup/backup_archive.h"
#include "backup/backup_folder.h"
#include "common/base/random.h"
#include "common/base/status.h"

namespace terrane::tools {
namespace {

constexpr int kAttemptsBesideAnotherWriter = 10;

}  // namespace

ArchiveWriter::ArchiveWriter(BackupStore* store, std::string cluster)
    : store_(*store), cluster_(std::move(cluster)), number_(std::hash<std::string>()(NewUniqueBytes())) {
  set_seal(store->seal());
}

absl::Status ArchiveWriter::Begin() {
  MutexLock lock(mutex_);
  for (int attempt = 0; attempt < kAttemptsBesideAnotherWriter; ++attempt) {
    TERRANE_ASSIGN_OR_RETURN(const bool has_begun, TryToBegin());
    if (has_begun) return absl::OkStatus();
  }
  return FailedPrecondition("another backup is writing to ", PathOf(""), "; wait for its end, or stop it");
}

absl::StatusOr<bool> ArchiveWriter::TryToBegin() {
  TERRANE_ASSIGN_OR_RETURN(const Version version, store_.VersionOf(kManifestName));
  absl::StatusOr<v1::BackupArchive> archive = ReadArchive(store_);
  if (absl::IsNotFound(archive.status())) {
    TERRANE_ASSIGN_OR_RETURN(const bool empty, store_.IsEmpty());
    if (!empty) return FailedPrecondition(PathOf(""), " is not an empty directory, and holds no archive");
    archive.emplace().set_cluster(cluster_);
  }
  TERRANE_RETURN_IF_ERROR(archive.status());
  if (archive->format() == kSingleCopyFormat) {
    return FailedPrecondition(PathOf(""), " is not an empty directory. It holds a backup of format 1, to which ",
                              "nothing can be added; choose a new place");
  }
  if (archive->cluster() != cluster_) {
    return FailedPrecondition(PathOf(""), " holds the archive of the cluster ", archive->cluster(), ", and this is ",
                              cluster_, "; choose a new place");
  }
  archive->set_writer(number_);
  return WriteArchive(store_, *std::move(archive), version);
}

absl::StatusOr<v1::BackupArchive> ArchiveWriter::LoadLocked() const {
  TERRANE_ASSIGN_OR_RETURN(v1::BackupArchive archive, ReadArchive(store_));
  if (archive.writer() == number_) return archive;
  return FailedPrecondition("another backup has begun to write to ", PathOf(""), ", so this one ends");
}

absl::StatusOr<v1::BackupArchive> ArchiveWriter::Load() const {
  MutexLock lock(mutex_);
  return LoadLocked();
}

absl::StatusOr<v1::ArchivedBase> ArchiveWriter::LastBase() const {
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, Load());
  if (archive.bases().empty()) return DataLoss(PathOf(kManifestName), " has lost its bases");
  return *archive.bases().rbegin();
}

absl::Status ArchiveWriter::Change(const std::function<void(v1::BackupArchive&)>& change) {
  MutexLock lock(mutex_);
  TERRANE_ASSIGN_OR_RETURN(const Version version, store_.VersionOf(kManifestName));
  TERRANE_ASSIGN_OR_RETURN(v1::BackupArchive archive, LoadLocked());
  change(archive);
  TERRANE_ASSIGN_OR_RETURN(const bool is_written, WriteArchive(store_, std::move(archive), version));
  if (is_written) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(LoadLocked().status());
  return Aborted("an earlier write to ", PathOf(kManifestName), " has arrived late");
}

absl::Status ArchiveWriter::ChangeLastBase(const std::function<void(v1::ArchivedBase&)>& change) {
  return Change([&](v1::BackupArchive& archive) {
    if (!archive.bases().empty()) change(*archive.mutable_bases()->rbegin());
  });
}

absl::Status ArchiveWriter::Write(const std::string& name, std::string_view content) {
  Version version = kNoFile;  // unless an interrupted command has left the file
  for (int attempt = 0; attempt < kAttemptsBesideAnotherWriter; ++attempt) {
    TERRANE_RETURN_IF_ERROR(Load().status());
    TERRANE_ASSIGN_OR_RETURN(const bool is_written, store_.WriteIf(name, content, version));
    if (is_written) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(version, store_.VersionOf(name));
  }
  return Aborted("another program keeps changing ", PathOf(name));
}

absl::Status ArchiveWriter::Remove(const std::string& name) {
  TERRANE_RETURN_IF_ERROR(Load().status());
  return store_.Remove(name);
}

}  // namespace terrane::tools
