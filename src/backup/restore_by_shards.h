// Lets the shards load the documents of a moment from a base of format 3, all at once.
#pragma once

#include "backup/restore_plan.h"
#include "backup/shard_jobs.h"

namespace terrane::tools {

// Fills the collections that have the names of the plan's, as far as they exist. May be repeated. `as_writes` and the
// writer of `call`: see LoadChunksRequest.
absl::Status LoadByShards(client::Client& client, ShardJobs& jobs, const RestorePlan& plan, bool as_writes,
                          const client::CallOptions& call, const Tell& tell);

}  // namespace terrane::tools
