// Lets the shards load the documents of a moment from a base of format 3, all at once.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "backup/restore_plan.h"
#include "backup/shard_jobs.h"

namespace terrane::tools {

struct Load {
  std::map<std::string, uint32_t> saved_ids;  // by the name in the cluster: under which id the plan has its documents
  bool as_writes = false;                     // this field, the next and the writer of `call`: see LoadChunksRequest
  bool overwrites = false;
};

// Fills those collections, as far as they exist. May be repeated.
absl::Status LoadByShards(client::Client& client, ShardJobs& jobs, const RestorePlan& plan, const Load& load,
                          const client::CallOptions& call, const Tell& tell);

}  // namespace terrane::tools
