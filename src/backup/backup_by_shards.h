// Lets the shards write the documents and the changes of a base of format 3, all at once. `call` is for the short calls.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "backup/backup_archive_writer.h"
#include "backup/shard_jobs.h"

namespace terrane::tools {

// Afterwards nothing in the catalog changes up to `until`. The cluster also takes the call as a sign that someone still needs
// the changes after `after`.
absl::StatusOr<v1::ChangeSourcesResponse> GetHistory(client::Client& client, uint64_t after, uint64_t until,
                                                     const client::CallOptions& call);

// Stores the catalog if it has changed, and all changes up to now. Then the base's `until_ms` is later than every write that
// was applied before the call. Calls `stored` with their number. kOutOfRange: the base cannot go on, because the cluster no
// longer has the first of them, or has resharded a collection.
absl::Status ArchiveChangesByShards(client::Client& client, ShardJobs& jobs, ArchiveWriter& archive,
                                    const v1::ArchivedBase& base, const client::CallOptions& call,
                                    const std::function<absl::Status(int64_t)>& stored);

// Stores pieces whose files are durable. One call at a time.
using KeepPieces = std::function<absl::Status(const v1::ArchivedPieces&)>;

// Copies the chunks that `pieces` lack, and returns the manifest of all. Each chunk comes from its own snapshot, so only the
// changes since before the first one make the base consistent.
absl::StatusOr<v1::BackupManifest> CopyChunksByShards(client::Client& client, ShardJobs& jobs, uint32_t base,
                                                      std::vector<v1::BackupManifest> pieces, const KeepPieces& keep,
                                                      const client::CallOptions& call, const Tell& tell);

}  // namespace terrane::tools
