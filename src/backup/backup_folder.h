// A copy of all documents (docs/operations/backup.md): manifest.json, and files of BSON documents. The manifest is written last, so a
// folder without it holds no copy. `folder` is "base-1/" or the like in an archive, and empty in a backup of format 1.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "common/limits/request_settings.h"
#include "storage/archive/backup_store.h"
#include "storage/archive/run_jobs.h"
#include "storage/archive/shard_files.h"
#include "terrane/v1/backup.pb.h"

namespace terrane::tools {

using archive::AddDigest;
using archive::BackupStore;
using archive::kManifestName;
using archive::RunJobs;

inline constexpr uint32_t kSingleCopyFormat = 1;
inline constexpr uint32_t kArchiveFormat = 2;
inline constexpr uint32_t kShardFilesFormat = 3;
// Format 3 with reshardings among its changes. Older programs would restore such a collection without its documents.
inline constexpr uint32_t kKeySwitchFormat = 4;

// Gets a line about the work so far, on any thread, one call at a time. Its error ends the work.
using Tell = std::function<absl::Status(const std::string&)>;

// These two serve the manifests of copies and of archives. The second returns the text that it has parsed. kNotFound: the
// store holds no backup.
absl::StatusOr<std::string> ManifestJson(const google::protobuf::Message& manifest);
absl::StatusOr<std::string> ReadManifestJson(const BackupStore& store, const std::string& folder,
                                             google::protobuf::Message* manifest);

// Durable on return.
absl::Status WriteManifest(BackupStore& store, const std::string& folder, const v1::BackupManifest& manifest);
// kDataLoss names a damaged file, here and below.
absl::StatusOr<v1::BackupManifest> ReadManifest(const BackupStore& store, const std::string& folder);

// Reads a file of documents in blocks, and compares it with its size and checksum at the last one. Not thread-safe.
class BackupFileReader {
 public:
  BackupFileReader(const BackupStore* store, const std::string& folder, v1::BackupManifest::File expected)
      : store_(*store), name_(folder + expected.name()), expected_(std::move(expected)) {}

  // A block may end within a document.
  absl::StatusOr<std::string> Next();
  bool ended() const { return ended_; }
  std::string path() const { return store_.PathOf(name_); }

 private:
  const BackupStore& store_;
  const std::string name_;
  const v1::BackupManifest::File expected_;
  int64_t bytes_ = 0;
  uint32_t crc_ = 0;
  bool ended_ = false;
};

// Reads all files of the manifest.
absl::Status CheckDocumentFiles(const BackupStore& store, const std::string& folder, const v1::BackupManifest& manifest,
                                const Tell& tell);

// Of all chunks together: documents, bytes, and the sum of their hashes.
v1::Digest TotalOf(const v1::BackupManifest& manifest);
// 32 hex digits.
std::string SumText(const v1::Digest& digest);

}  // namespace terrane::tools
