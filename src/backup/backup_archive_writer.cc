#include "backup/backup_archive_writer.h"

#include "backup/backup_archive.h"
#include "backup/backup_folder.h"
#include "common/base/random.h"
#include "common/base/status.h"

namespace terrane::tools {

ArchiveWriter::ArchiveWriter(BackupStore* store, std::string cluster)
    : store_(*store), cluster_(std::move(cluster)), number_(std::hash<std::string>()(NewUniqueBytes())) {
  set_seal(store->seal());
}

absl::Status ArchiveWriter::Begin() {
  MutexLock lock(mutex_);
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
  return WriteArchive(store_, *std::move(archive));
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
  TERRANE_ASSIGN_OR_RETURN(v1::BackupArchive archive, LoadLocked());
  change(archive);
  return WriteArchive(store_, std::move(archive));
}

absl::Status ArchiveWriter::ChangeLastBase(const std::function<void(v1::ArchivedBase&)>& change) {
  return Change([&](v1::BackupArchive& archive) {
    if (!archive.bases().empty()) change(*archive.mutable_bases()->rbegin());
  });
}

absl::Status ArchiveWriter::Write(const std::string& name, std::string_view content) {
  TERRANE_RETURN_IF_ERROR(Load().status());
  return store_.Write(name, content);
}

absl::Status ArchiveWriter::Remove(const std::string& name) {
  TERRANE_RETURN_IF_ERROR(Load().status());
  return store_.Remove(name);
}

}  // namespace terrane::tools
