// The files of an archive (docs/internals/backups.md, backup_archive.proto), and how to read them. kDataLoss names a file that is
// damaged or missing.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "backup/backup_folder.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// A moment is a whole millisecond of hybrid time. This is its last timestamp.
constexpr uint64_t EndOfMoment(int64_t ms) {
  return static_cast<uint64_t>(ms) << 16 | 0xffff;
}
// "2026-01-31T12:00:00.125Z", as --to reads it.
std::string MomentText(int64_t ms);

// Whether the base has format 3. Otherwise its documents and changes have passed through a command, uncompressed.
inline bool IsWrittenByShards(const v1::ArchivedBase& base) {
  return base.until_time() != 0;
}

enum class ArchiveFile { kDocuments, kPiece, kChanges, kCatalog, kCopy };
// "changes-000017.pb"; in format 3, ".zst" follows.
std::string ArchiveFileName(const v1::ArchivedBase& base, ArchiveFile kind, uint32_t number);
// "base-1/"
std::string FolderOfBase(const v1::ArchivedBase& base);

// Gives the store the seal of its archive, or a new one if it holds none yet. kPermissionDenied: the secret is wrong.
// kFailedPrecondition: the archive is not encrypted.
absl::Status UseSecret(BackupStore& store, std::string_view secret);

// Reads the manifest at the top. For a backup of format 1, only `format` is set. kNotFound: the store holds no backup.
// kFailedPrecondition: a newer version has made it, or the store lacks its key.
absl::StatusOr<v1::BackupArchive> ReadArchive(const BackupStore& store);
// The same without a look at key and signature.
absl::StatusOr<v1::BackupArchive> PeekAtArchive(const BackupStore& store);
// As BackupStore::WriteIf.
absl::StatusOr<bool> WriteArchive(BackupStore& store, v1::BackupArchive archive, const BackupStore::Version& expected);

// Write and read the .pb files of a base. Both return the checksum.
absl::StatusOr<uint32_t> WriteArchiveFile(BackupStore& store, const v1::ArchivedBase& base, ArchiveFile kind,
                                          uint32_t number, const google::protobuf::Message& content);
absl::StatusOr<uint32_t> ReadArchiveFile(const BackupStore& store, const v1::ArchivedBase& base, ArchiveFile kind,
                                         uint32_t number, google::protobuf::Message* content);

// The BackupManifest of a finished base.
absl::StatusOr<v1::BackupManifest> ReadCopy(const BackupStore& store, const v1::ArchivedBase& base);

// Hands the changes of a base up to the time `until` to `take`, file by file. Its error ends the call. The files of shards may
// have later changes too.
absl::Status ReadArchivedChanges(const BackupStore& store, const v1::ArchivedBase& base, uint64_t until,
                                 const std::function<absl::Status(const v1::ArchivedChanges&)>& take);

// Whether a finished base has all its files, and its documents their sizes. Reads no documents.
absl::Status CheckFilesExist(const BackupStore& store, const v1::ArchivedBase& base);

// The same for equal messages, also if they have maps.
uint32_t ChecksumOfMessage(const google::protobuf::Message& message);

}  // namespace terrane::tools
