// A folder for the time of one command, with files like those of an archive. Through it, the command gets changes from shards,
// and has shards write documents into chunks that proxies cannot reach. Its files are encrypted with a key that is stored nowhere.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "backup/shard_jobs.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// Calls block.
class ScratchArchive {
 public:
  using Change = v1::ShardChangeFile::Change;

  // A row of changes. Not thread-safe.
  struct Changes {
    std::vector<v1::ShardFile> files;
    std::string unwritten;
  };

  // In TMPDIR.
  static absl::StatusOr<std::unique_ptr<ScratchArchive>> Create(client::Client* client,
                                                                const client::CallOptions& call);
  ~ScratchArchive();

  // Writes a file once `most_unwritten` bytes wait.
  absl::Status Add(const Change& change, Changes* changes, size_t most_unwritten = size_t{16} << 20);
  absl::Status Read(Changes& changes, const std::function<absl::Status(const v1::ShardChangeFile&)>& take);
  void Remove(Changes* changes);

  // Tries once. kOutOfRange: the shard no longer has all of them.
  absl::StatusOr<Changes> Fetch(const std::string& shard, const v1::SaveChangesRequest& request);
  // The chunks lie on one shard. Each document gets its last change. `writer` is as in LoadChunksRequest.
  absl::Status Apply(Changes& changes, const std::vector<v1::Chunk>& chunks, bool overwrites, uint64_t writer);

  const ShardJobs& jobs() const { return jobs_; }

 private:
  ScratchArchive(client::Client* client, const client::CallOptions& call, std::filesystem::path folder,
                 std::unique_ptr<BackupStore> store);
  absl::Status Flush(Changes* changes);

  const std::filesystem::path folder_;
  const std::unique_ptr<BackupStore> store_;
  ShardJobs jobs_;
  std::atomic<int64_t> files_ = 0;
};

}  // namespace terrane::tools
