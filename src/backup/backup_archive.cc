#include "backup/backup_archive.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_format.h"
#include "common/base/crc32c.h"
#include "common/base/status.h"
#include "document/json/json_dates.h"

namespace terrane::tools {
namespace {

std::string DeterministicBytes(const google::protobuf::Message& message) {
  std::string bytes;
  {
    google::protobuf::io::StringOutputStream stream(&bytes);
    google::protobuf::io::CodedOutputStream coded(&stream);
    coded.SetSerializationDeterministic(true);
    message.SerializeToCodedStream(&coded);
  }
  return bytes;
}

absl::Status NotEncrypted(const BackupStore& store) {
  return FailedPrecondition(store.PathOf(""), " holds a backup that is not encrypted. Leave out the key; ",
                            "an encrypted backup needs a new place");
}

absl::Status DoesNotFit(const BackupStore& store, const v1::ArchivedBase& base, ArchiveFile kind, uint32_t number) {
  return DataLoss(store.PathOf(FolderOfBase(base) + ArchiveFileName(base, kind, number)),
                  " does not fit to the other files of the archive");
}

// Returns whether later files have only later changes.
bool CutAfter(uint64_t until, v1::ArchivedChanges* file) {
  const int all = file->changes_size();
  while (!file->changes().empty() && file->changes().rbegin()->time() > until) file->mutable_changes()->RemoveLast();
  while (!file->catalog().empty() && file->catalog().rbegin()->hybrid_time() > until)
    file->mutable_catalog()->RemoveLast();
  return file->changes_size() < all || file->until() >= until;
}

}  // namespace

std::string MomentText(int64_t ms) {
  return document::FormatIsoDate(ms).value_or(StrCat(ms, " ms after 1970"));
}

std::string ArchiveFileName(const v1::ArchivedBase& base, ArchiveFile kind, uint32_t number) {
  constexpr std::array<const char*, 5> kStems = {"documents", "piece", "changes", "catalog", "copy"};
  return absl::StrFormat("%s-%06d.%s%s", kStems[static_cast<size_t>(kind)], number,
                         kind == ArchiveFile::kDocuments ? "bson" : "pb", IsWrittenByShards(base) ? ".zst" : "");
}

std::string FolderOfBase(const v1::ArchivedBase& base) {
  return archive::FolderOfNumber(base.number());
}

absl::Status UseSecret(BackupStore& store, std::string_view secret) {
  const absl::StatusOr<v1::BackupArchive> found = PeekAtArchive(store);
  if (!absl::IsNotFound(found.status())) TERRANE_RETURN_IF_ERROR(found.status());
  if (found.ok() && found->wrapped_key().empty()) return NotEncrypted(store);
  absl::StatusOr<archive::Seal> seal =
      found.ok() ? archive::Seal::Unwrap(secret, found->wrapped_key()) : archive::Seal::Create(secret);
  TERRANE_RETURN_IF_ERROR(Annotate(seal.status(), "cannot open " + store.PathOf("")));
  store.set_seal(*std::move(seal));
  return absl::OkStatus();
}

absl::StatusOr<v1::BackupArchive> ReadArchive(const BackupStore& store) {
  TERRANE_ASSIGN_OR_RETURN(v1::BackupArchive archive, PeekAtArchive(store));
  if (!store.seal().encrypts()) {
    if (archive.wrapped_key().empty()) return archive;
    return FailedPrecondition(store.PathOf(""), " is encrypted; give its key with --key-file or --key-command");
  }
  if (archive.wrapped_key().empty()) return NotEncrypted(store);
  const std::string signature = std::exchange(*archive.mutable_signature(), "");
  if (store.seal().HasSigned(DeterministicBytes(archive), signature)) return archive;
  return DataLoss(store.PathOf(kManifestName), " was changed by someone without its key");
}

absl::StatusOr<v1::BackupArchive> PeekAtArchive(const BackupStore& store) {
  v1::BackupArchive archive;
  TERRANE_RETURN_IF_ERROR(ReadManifestJson(store, "", &archive).status());
  if (archive.format() > kKeySwitchFormat) {
    return FailedPrecondition("the backup has format ", archive.format(), ", and this program reads up to ",
                              kKeySwitchFormat, ": use a newer version");
  }
  if (archive.format() == kSingleCopyFormat && archive.bases().empty()) return archive;
  if (archive.format() == kArchiveFormat && archive.cluster().empty())
    return FailedPrecondition(store.PathOf(""), " is only a part of an archive; name the place above it");
  const uint32_t crc = archive.crc32c();
  archive.clear_crc32c();
  if (archive.format() < kArchiveFormat || crc != ChecksumOfMessage(archive))
    return DataLoss(store.PathOf(kManifestName), " is damaged: its checksum is wrong");
  return archive;
}

absl::StatusOr<bool> WriteArchive(BackupStore& store, v1::BackupArchive archive, const BackupStore::Version& expected) {
  const bool is_for_older_programs =
      !store.seal().encrypts() && std::ranges::none_of(archive.bases(), IsWrittenByShards);
  archive.set_format(is_for_older_programs ? kArchiveFormat : kShardFilesFormat);
  if (std::ranges::any_of(archive.bases(), &v1::ArchivedBase::key_switches)) archive.set_format(kKeySwitchFormat);
  archive.clear_crc32c();
  archive.clear_signature();
  archive.set_wrapped_key(store.seal().wrapped_key());
  if (store.seal().encrypts()) archive.set_signature(store.seal().Sign(DeterministicBytes(archive)));
  archive.set_crc32c(ChecksumOfMessage(archive));
  TERRANE_ASSIGN_OR_RETURN(const std::string json, ManifestJson(archive));
  return store.WriteIf(kManifestName, json, expected);
}

absl::StatusOr<uint32_t> WriteArchiveFile(BackupStore& store, const v1::ArchivedBase& base, ArchiveFile kind,
                                          uint32_t number, const google::protobuf::Message& content) {
  std::string bytes = content.SerializeAsString();
  const uint32_t crc = Crc32c(bytes);
  const std::string name = FolderOfBase(base) + ArchiveFileName(base, kind, number);
  if (IsWrittenByShards(base)) {
    TERRANE_ASSIGN_OR_RETURN(bytes, store.seal().Close(name, bytes));
  } else {
    bytes.append(reinterpret_cast<const char*>(&crc), sizeof crc);
  }
  TERRANE_RETURN_IF_ERROR(store.Write(name, bytes));
  return crc;
}

absl::StatusOr<uint32_t> ReadArchiveFile(const BackupStore& store, const v1::ArchivedBase& base, ArchiveFile kind,
                                         uint32_t number, google::protobuf::Message* content) {
  const std::string name = FolderOfBase(base) + ArchiveFileName(base, kind, number);
  absl::StatusOr<std::string> bytes = store.ReadAll(name);
  if (absl::IsNotFound(bytes.status())) return DataLoss("the backup is incomplete: ", MessageOf(bytes.status()));
  TERRANE_RETURN_IF_ERROR(bytes.status());
  if (IsWrittenByShards(base)) {
    bytes = store.seal().Open(name, *std::move(bytes));
    if (bytes.ok() && content->ParseFromString(*bytes)) return Crc32c(*bytes);
    return Annotate(bytes.ok() ? DataLoss("it cannot be parsed") : bytes.status(), store.PathOf(name) + " is damaged");
  }
  uint32_t crc = 0;
  if (bytes->size() <= sizeof crc) return DataLoss(store.PathOf(name), " is damaged: it has no content");
  std::memcpy(&crc, bytes->data() + bytes->size() - sizeof crc, sizeof crc);
  bytes->resize(bytes->size() - sizeof crc);
  if (crc != Crc32c(*bytes) || !content->ParseFromString(*bytes))
    return DataLoss(store.PathOf(name), " is damaged: its checksum is wrong");
  return crc;
}

absl::StatusOr<v1::BackupManifest> ReadCopy(const BackupStore& store, const v1::ArchivedBase& base) {
  if (!IsWrittenByShards(base)) return ReadManifest(store, FolderOfBase(base));
  v1::BackupManifest copy;
  TERRANE_ASSIGN_OR_RETURN(const uint32_t crc, ReadArchiveFile(store, base, ArchiveFile::kCopy, 1, &copy));
  const int chunks = copy.catalog().chunks_size();
  if (crc == base.copy_crc32c() && copy.digests_size() == chunks && copy.times_size() == chunks) return copy;
  return DoesNotFit(store, base, ArchiveFile::kCopy, 1);
}

absl::Status ReadArchivedChanges(const BackupStore& store, const v1::ArchivedBase& base, uint64_t until,
                                 const std::function<absl::Status(const v1::ArchivedChanges&)>& take) {
  // In format 3 they are small, and a week has tens of thousands.
  const uint32_t at_once = IsWrittenByShards(base) ? 16 : 1;
  uint32_t previous = 0;
  for (uint32_t first = 1; first <= base.change_files(); first += at_once) {
    std::vector<v1::ArchivedChanges> files(std::min(at_once, base.change_files() - first + 1));
    std::vector<absl::StatusOr<uint32_t>> checksums(files.size());
    TERRANE_RETURN_IF_ERROR(RunJobs(files.size(), files.size(), [&](size_t i) {
      checksums[i] = ReadArchiveFile(store, base, ArchiveFile::kChanges, first + static_cast<uint32_t>(i), &files[i]);
      return absl::OkStatus();
    }));
    for (uint32_t i = 0; i < files.size(); ++i) {
      TERRANE_ASSIGN_OR_RETURN(const uint32_t crc, checksums[i]);
      if (files[i].previous_crc32c() != std::exchange(previous, crc) ||
          (first + i == base.change_files() && crc != base.changes_crc32c()))
        return DoesNotFit(store, base, ArchiveFile::kChanges, first + i);
      const bool is_last = CutAfter(until, &files[i]);
      TERRANE_RETURN_IF_ERROR(take(files[i]));
      if (is_last) return absl::OkStatus();
    }
  }
  return absl::OkStatus();
}

absl::Status CheckFilesExist(const BackupStore& store, const v1::ArchivedBase& base) {
  const std::string folder = FolderOfBase(base);
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupManifest manifest, ReadCopy(store, base));
  TERRANE_ASSIGN_OR_RETURN(const BackupStore::Sizes sizes, store.List(folder));
  absl::Status status;
  const auto expect = [&](const std::string& name, int64_t least_bytes) {
    const auto size = sizes.find(folder + name);
    if (size == sizes.end() || size->second < least_bytes)
      status.Update(DataLoss(store.PathOf(folder + name), " is missing or too short"));
  };
  for (const v1::BackupManifest::File& file : manifest.files()) expect(file.name(), file.bytes());
  for (const v1::ShardFile& file : manifest.shard_files()) expect(file.name(), file.stored_bytes());
  for (uint32_t number = 1; number <= base.change_files(); ++number)
    expect(ArchiveFileName(base, ArchiveFile::kChanges, number), 1);
  for (uint32_t number = 1; number <= base.catalogs(); ++number)
    expect(ArchiveFileName(base, ArchiveFile::kCatalog, number), 1);
  if (!status.ok() || !IsWrittenByShards(base)) return status;
  return ReadArchivedChanges(store, base, UINT64_MAX, [&](const v1::ArchivedChanges& changes) {
    for (const v1::ShardFile& file : changes.shard_files()) expect(file.name(), file.stored_bytes());
    return status;
  });
}

uint32_t ChecksumOfMessage(const google::protobuf::Message& message) {
  return Crc32c(DeterministicBytes(message));
}

}  // namespace terrane::tools
