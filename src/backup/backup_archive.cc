#include "backup/backup_archive.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <array>
#include <cstring>
#include <string_view>

#include "absl/strings/str_format.h"
#include "backup/backup_folder.h"
#include "common/crc32c.h"
#include "common/status.h"
#include "document/json/json_dates.h"

namespace terrane::tools {

std::string MomentText(int64_t ms) {
  return document::FormatIsoDate(ms).value_or(StrCat(ms, " ms after 1970"));
}

std::string ArchiveFileName(ArchiveFile kind, uint32_t number) {
  constexpr std::array<const char*, 4> kStems = {"documents", "piece", "changes", "catalog"};
  return absl::StrFormat("%s-%06d.%s", kStems[static_cast<size_t>(kind)], number,
                         kind == ArchiveFile::kDocuments ? "bson" : "pb");
}

std::string FolderOfBase(const v1::ArchivedBase& base) {
  return StrCat("base-", base.number(), "/");
}

absl::StatusOr<v1::BackupArchive> ReadArchive(const BackupStore& store) {
  v1::BackupArchive archive;
  TERRANE_RETURN_IF_ERROR(ReadManifestJson(store, "", &archive).status());
  if (archive.format() > kArchiveFormat) {
    return FailedPrecondition("the backup has format ", archive.format(), ", and this program reads up to ",
                              kArchiveFormat, ": use a newer version");
  }
  if (archive.format() == kSingleCopyFormat && archive.bases().empty()) return archive;
  if (archive.format() == kArchiveFormat && archive.cluster().empty())
    return FailedPrecondition(store.PathOf(""), " is only a part of an archive; name the place above it");
  const uint32_t crc = archive.crc32c();
  archive.clear_crc32c();
  if (archive.format() != kArchiveFormat || crc != ChecksumOfMessage(archive))
    return DataLoss(store.PathOf(kManifestName), " is damaged: its checksum is wrong");
  return archive;
}

absl::Status WriteArchive(BackupStore& store, v1::BackupArchive archive) {
  archive.set_format(kArchiveFormat);
  archive.clear_crc32c();
  archive.set_crc32c(ChecksumOfMessage(archive));
  TERRANE_ASSIGN_OR_RETURN(const std::string json, ManifestJson(archive));
  return store.Write(kManifestName, json);
}

absl::StatusOr<uint32_t> WriteArchiveFile(BackupStore& store, const v1::ArchivedBase& base, ArchiveFile kind,
                                          uint32_t number, const google::protobuf::Message& content) {
  std::string bytes = content.SerializeAsString();
  const uint32_t crc = Crc32c(bytes);
  bytes.append(reinterpret_cast<const char*>(&crc), sizeof crc);
  TERRANE_RETURN_IF_ERROR(store.Write(FolderOfBase(base) + ArchiveFileName(kind, number), bytes));
  return crc;
}

absl::StatusOr<uint32_t> ReadArchiveFile(const BackupStore& store, const v1::ArchivedBase& base, ArchiveFile kind,
                                         uint32_t number, google::protobuf::Message* content) {
  const std::string name = FolderOfBase(base) + ArchiveFileName(kind, number);
  absl::StatusOr<std::string> bytes = store.ReadAll(name);
  if (absl::IsNotFound(bytes.status())) return DataLoss("the backup is incomplete: ", MessageOf(bytes.status()));
  TERRANE_RETURN_IF_ERROR(bytes.status());
  uint32_t crc = 0;
  if (bytes->size() <= sizeof crc) return DataLoss(store.PathOf(name), " is damaged: it has no content");
  std::memcpy(&crc, bytes->data() + bytes->size() - sizeof crc, sizeof crc);
  bytes->resize(bytes->size() - sizeof crc);
  if (crc != Crc32c(*bytes) || !content->ParseFromString(*bytes))
    return DataLoss(store.PathOf(name), " is damaged: its checksum is wrong");
  return crc;
}

absl::Status ReadArchivedChanges(const BackupStore& store, const v1::ArchivedBase& base, uint64_t until,
                                 const std::function<absl::Status(const v1::ArchivedChanges&)>& take) {
  uint32_t previous = 0;
  for (uint32_t number = 1; number <= base.change_files(); ++number) {
    v1::ArchivedChanges file;
    TERRANE_ASSIGN_OR_RETURN(const uint32_t crc, ReadArchiveFile(store, base, ArchiveFile::kChanges, number, &file));
    if (file.previous_crc32c() != previous || (number == base.change_files() && crc != base.changes_crc32c())) {
      return DataLoss(store.PathOf(FolderOfBase(base) + ArchiveFileName(ArchiveFile::kChanges, number)),
                      " does not fit to the other files of the archive");
    }
    previous = crc;
    const int all = file.changes_size();
    while (!file.changes().empty() && file.changes().rbegin()->time() > until) file.mutable_changes()->RemoveLast();
    TERRANE_RETURN_IF_ERROR(take(file));
    if (file.changes_size() < all) break;
  }
  return absl::OkStatus();
}

absl::Status CheckFilesExist(const BackupStore& store, const v1::ArchivedBase& base) {
  constexpr size_t kFilesAtOnce = 16;
  const std::string folder = FolderOfBase(base);
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupManifest manifest, ReadManifest(store, folder));
  std::vector<std::pair<std::string, int64_t>> files;  // with their least sizes
  for (const v1::BackupManifest::File& file : manifest.files()) files.emplace_back(file.name(), file.bytes());
  for (uint32_t number = 1; number <= base.change_files(); ++number)
    files.emplace_back(ArchiveFileName(ArchiveFile::kChanges, number), 1);
  for (uint32_t number = 1; number <= base.catalogs(); ++number)
    files.emplace_back(ArchiveFileName(ArchiveFile::kCatalog, number), 1);
  return RunJobs(files.size(), kFilesAtOnce, [&](size_t job) {
    const auto& [name, bytes] = files[job];
    const absl::StatusOr<std::string> last = store.Read(folder + name, static_cast<size_t>(bytes - 1), 1);
    const bool is_there = last.ok() ? !last->empty() : !absl::IsNotFound(last.status());
    return is_there ? last.status() : DataLoss(store.PathOf(folder + name), " is missing or too short");
  });
}

uint32_t ChecksumOfMessage(const google::protobuf::Message& message) {
  std::string bytes;
  {
    google::protobuf::io::StringOutputStream stream(&bytes);
    google::protobuf::io::CodedOutputStream coded(&stream);
    coded.SetSerializationDeterministic(true);
    message.SerializeToCodedStream(&coded);
  }
  return Crc32c(bytes);
}

}  // namespace terrane::tools
