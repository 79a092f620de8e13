// The gRPC service Recovery. The proxy asks the replicas of a group itself, because the group has no leader, and the
// metadata service may be that group.
#pragma once

#include <memory>

#include "cluster/routing/route_table.h"
#include "common/runtime/executor.h"
#include "common/runtime/known_endpoints.h"
#include "net/rpc/channel.h"
#include "proxy/server/rebuild_hook.h"

namespace grpc {
class Service;
}

namespace terrane::proxy {

// All must outlive the service.
std::unique_ptr<grpc::Service> MakeRecoveryService(const routing::RouteTable* routes, const KnownEndpoints* metadata,
                                                   rpc::ChannelPool* pool, Executor* workers, RebuildHook rebuild_here);

}  // namespace terrane::proxy
