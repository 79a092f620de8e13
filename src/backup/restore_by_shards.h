// Lets the shards load the documents of a moment from a base of format 3, all at once.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "backup/restore_plan.h"
#include "backup/shard_jobs.h"

namespace terrane::tools {

struct Load {
  std::map<std::string, uint32_t> saved_ids;  // by the name in the cluster: under which id the plan has its documents
  bool as_writes = false;                     // this field, the next and the writer of `call`: see LoadChunksRequest
  bool overwrites = false;
  // In the place of `saved_ids`: chunks that the catalog lacks, by collection and key. The plan has their collections' ids.
  std::vector<v1::Chunk> chunks;
  std::function<absl::Status(const std::vector<v1::Chunk>&)>
      loaded;  // gets those that are full, on any thread; may be null
};

// A CheckFiles for which the shards of the cluster do the work.
absl::StatusOr<v1::CheckedFiles> CheckByShards(client::Client& client, ShardJobs& jobs, const client::CallOptions& call,
                                               uint32_t base, v1::CheckFilesRequest request,
                                               const std::function<absl::Status(int64_t)>& checked);
// kFailedPrecondition: the cluster has no shard, or a lower feature level than the backup.
absl::Status CheckCanTake(const v1::Catalog& present, uint32_t feature_level);

// Fills those collections, as far as they exist. May be repeated.
absl::Status LoadByShards(client::Client& client, ShardJobs& jobs, const RestorePlan& plan, const Load& load,
                          const client::CallOptions& call, const Tell& tell);

}  // namespace terrane::tools
