#include "backup/backup_folder.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <set>

#include "absl/strings/str_format.h"
#include "common/base/crc32c.h"
#include "common/base/status.h"
#include "common/base/units.h"

namespace terrane::tools {
namespace {

constexpr char kChecksumName[] = "manifest.crc32c";
// More than a file of an archive has, so that one request reads it.
constexpr size_t kBackupBlockBytes = size_t{40} << 20;

// The same for both kinds of line ends.
std::string ChecksumText(std::string json) {
  std::erase(json, '\r');
  return absl::StrFormat("%08x", Crc32c(json));
}

absl::Status CheckManifest(const v1::BackupManifest& manifest) {
  const v1::Catalog& catalog = manifest.catalog();
  std::set<uint32_t> collections;
  for (const v1::Collection& collection : catalog.collections()) collections.insert(collection.id());
  bool sound = manifest.format() != 0 && manifest.digests_size() == catalog.chunks_size();
  for (const v1::Chunk& chunk : catalog.chunks()) {
    sound = sound && collections.contains(chunk.collection_id()) &&
            std::count(catalog.shards().begin(), catalog.shards().end(), chunk.shard()) == 1;
  }
  int64_t bytes = 0;
  for (const v1::BackupManifest::File& file : manifest.files()) {
    sound = sound && collections.contains(file.collection_id()) && file.name().find('/') == std::string::npos;
    bytes += std::clamp<int64_t>(file.bytes(), 0, INT64_MAX - bytes);
  }
  return sound && bytes == TotalOf(manifest).bytes() ? absl::OkStatus() : DataLoss("its parts contradict each other");
}

}  // namespace

absl::StatusOr<std::string> ManifestJson(const google::protobuf::Message& manifest) {
  google::protobuf::util::JsonPrintOptions options;
  options.add_whitespace = true;
  options.preserve_proto_field_names = true;
  std::string json;
  if (!google::protobuf::util::MessageToJsonString(manifest, &json, options).ok())
    return Internal("cannot write the manifest as JSON");
  return json;
}

absl::StatusOr<std::string> ReadManifestJson(const BackupStore& store, const std::string& folder,
                                             google::protobuf::Message* manifest) {
  absl::StatusOr<std::string> json = store.ReadAll(folder + kManifestName);
  if (absl::IsNotFound(json.status())) {
    if (!folder.empty()) return DataLoss("the backup is incomplete: ", MessageOf(json.status()));
    return NotFound(store.PathOf(""), " holds no finished backup: ", MessageOf(json.status()));
  }
  TERRANE_RETURN_IF_ERROR(json.status());
  if (json->starts_with("\xef\xbb\xbf")) json->erase(0, 3);
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;  // so that a newer format can be named
  if (!google::protobuf::util::JsonStringToMessage(*json, manifest, options).ok())
    return DataLoss(store.PathOf(folder + kManifestName), " is damaged: it is not the JSON of a manifest");
  return json;
}

absl::Status WriteManifest(BackupStore& store, const std::string& folder, const v1::BackupManifest& manifest) {
  TERRANE_ASSIGN_OR_RETURN(const std::string json, ManifestJson(manifest));
  TERRANE_RETURN_IF_ERROR(store.Write(folder + kChecksumName, ChecksumText(json) + "\n"));
  return store.Write(folder + kManifestName, json);
}

absl::StatusOr<v1::BackupManifest> ReadManifest(const BackupStore& store, const std::string& folder) {
  v1::BackupManifest manifest;
  TERRANE_ASSIGN_OR_RETURN(const std::string json, ReadManifestJson(store, folder, &manifest));
  const std::string path = store.PathOf(folder + kManifestName);
  TERRANE_RETURN_IF_ERROR(Annotate(CheckManifest(manifest), path + " is damaged"));
  const absl::StatusOr<std::string> checksum = store.ReadAll(folder + kChecksumName);
  if (absl::IsNotFound(checksum.status())) return DataLoss("the backup is incomplete: ", MessageOf(checksum.status()));
  TERRANE_RETURN_IF_ERROR(checksum.status());
  if (checksum->find(ChecksumText(json)) == std::string::npos)
    return DataLoss(path, " is damaged: its checksum is wrong");
  return manifest;
}

absl::StatusOr<std::string> BackupFileReader::Next() {
  if (ended_) return std::string();
  absl::StatusOr<std::string> block = store_.Read(name_, static_cast<size_t>(bytes_), kBackupBlockBytes);
  if (absl::IsNotFound(block.status())) return DataLoss("the backup is incomplete: ", MessageOf(block.status()));
  TERRANE_RETURN_IF_ERROR(block.status());
  bytes_ += static_cast<int64_t>(block->size());
  crc_ = Crc32c(*block, crc_);
  ended_ = block->size() < kBackupBlockBytes;
  if (ended_ && bytes_ != expected_.bytes())
    return DataLoss(path(), " is damaged: it has ", bytes_, " bytes, and the manifest says ", expected_.bytes());
  if (ended_ && crc_ != expected_.crc32c()) return DataLoss(path(), " is damaged: its checksum is wrong");
  return block;
}

absl::Status CheckDocumentFiles(const BackupStore& store, const std::string& folder, const v1::BackupManifest& manifest,
                                const Tell& tell) {
  int64_t checked = 0;
  for (const v1::BackupManifest::File& file : manifest.files()) {
    for (BackupFileReader reader(&store, folder, file); !reader.ended();) {
      TERRANE_ASSIGN_OR_RETURN(const std::string block, reader.Next());
      checked += static_cast<int64_t>(block.size());
      TERRANE_RETURN_IF_ERROR(tell(StrCat("checking the files: ", FormatBytes(checked))));
    }
  }
  return absl::OkStatus();
}

v1::Digest TotalOf(const v1::BackupManifest& manifest) {
  v1::Digest total;
  for (const v1::Digest& digest : manifest.digests()) AddDigest(digest, &total);
  return total;
}

std::string SumText(const v1::Digest& digest) {
  return absl::StrFormat("%016x%016x", digest.high(), digest.low());
}

}  // namespace terrane::tools
