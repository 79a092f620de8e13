// The files that shards write into an archive, and how shards and commands read and check them. kDataLoss names a file that is
// damaged or missing.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "storage/archive/backup_store.h"
#include "terrane/v1/backup_archive.pb.h"
#include "terrane/v1/backup_jobs.pb.h"

namespace terrane::archive {

inline constexpr char kManifestName[] = "manifest.json";
// The names of the two kinds begin like this.
inline constexpr char kStemOfDocuments[] = "documents-";
inline constexpr char kStemOfWrites[] = "writes-";

// "base-1/"
std::string FolderOfNumber(uint32_t base);
// Whether a job may read or write a file of this name, which comes from the network.
bool IsNameOfShardFile(std::string_view name);

// Where the files of one base come from. Thread-safe.
class ShardFileSource {
 public:
  ShardFileSource(Seal seal, uint32_t base) : seal_(std::move(seal)), folder_(FolderOfNumber(base)) {}
  virtual ~ShardFileSource() = default;

  absl::Status Check(const v1::ShardFile& file);
  absl::StatusOr<std::string> Content(const v1::ShardFile& file);
  absl::StatusOr<v1::ShardChangeFile> Changes(const v1::ShardFile& file);

 protected:
  // `name` begins with the folder. kNotFound: there is no such file.
  virtual absl::StatusOr<std::string> Fetch(const std::string& name) = 0;
  virtual std::string PathOf(const std::string& name) const = 0;

  const Seal& seal() const { return seal_; }
  const std::string& folder() const { return folder_; }

 private:
  absl::StatusOr<std::string> Stored(const v1::ShardFile& file);
  absl::Status Damaged(const v1::ShardFile& file, const absl::Status& why) const;

  const Seal seal_;
  const std::string folder_;
};

// For a process that reaches the store itself.
class StoredShardFiles final : public ShardFileSource {
 public:
  StoredShardFiles(const BackupStore* store, uint32_t base) : ShardFileSource(store->seal(), base), store_(*store) {}

 private:
  absl::StatusOr<std::string> Fetch(const std::string& name) override { return store_.ReadAll(name); }
  std::string PathOf(const std::string& name) const override { return store_.PathOf(name); }

  const BackupStore& store_;
};

// `checked` gets the size of each file, on any thread. Its error ends the call.
absl::StatusOr<v1::CheckedFiles> CheckShardFiles(ShardFileSource& source, const v1::CheckFilesRequest& request,
                                                 size_t threads, const std::function<absl::Status(int64_t)>& checked);
void AddCheckedFiles(const v1::CheckedFiles& more, v1::CheckedFiles* total);

void AddDigest(const v1::Digest& digest, v1::Digest* total);

}  // namespace terrane::archive
