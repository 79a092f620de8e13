// The gRPC service BackupJobs: chooses the replica for each job of a backup or a restore, and passes its news on.
#pragma once

#include <memory>

#include "cluster/routing/route_table.h"
#include "proxy/server/forwarding.h"

namespace terrane::proxy {

// A command runs one job on each shard at once, and each has a thread here that only waits.
inline constexpr int kMostBackupJobs = 4096;

// All must outlive the service.
std::unique_ptr<grpc::Service> MakeBackupJobsService(const Forwarding& forwarding, const routing::RouteTable* routes,
                                                     Executor* jobs);

}  // namespace terrane::proxy
