// Fills the chunks of a lost shard from a backup, while the other shards serve (docs/internals/disasters.md).
#pragma once

#include "backup/closed_chunks.h"
#include "backup/restore_plan.h"
#include "backup/shard_jobs.h"

namespace terrane::tools {

// Returns the last moment of the backup. kFailedPrecondition: no shard of this cluster can be restored from it.
absl::StatusOr<int64_t> CheckBackupForShard(const BackupStore& store, const std::string& cluster);

// Loads those of the chunks that wait for documents, and advances each one when it is full. May be repeated, also with another
// backup. Blocks. Returns warnings.
absl::StatusOr<std::vector<std::string>> LoadClosedChunks(client::Client& client, BackupStore& store,
                                                          ClosedChunks& closed, const JobWishes& wishes,
                                                          const client::CallOptions& call, const Tell& tell);

}  // namespace terrane::tools
