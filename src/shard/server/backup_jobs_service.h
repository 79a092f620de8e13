// The gRPC service ShardBackupJobs: runs the jobs of backups and restores.
#pragma once

#include <memory>

#include "common/runtime/executor.h"
#include "shard/backup/chunk_filler.h"
#include "shard/core.h"

namespace grpc {
class Service;
}

namespace terrane::shard {

// A command runs at most two jobs on a shard at once: one for chunks and one for changes.
inline constexpr int kMostJobsOfAReplica = 16;

// Both must outlive the service. A job occupies a worker of `jobs`.
std::unique_ptr<grpc::Service> MakeShardBackupJobsService(const Core* core, HoldRestoredFiles hold, Executor* jobs);

}  // namespace terrane::shard
