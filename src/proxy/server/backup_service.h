// The gRPC service Backups on a proxy. Documents come from the shards, everything else from the metadata service.
#pragma once

#include <memory>

#include "cluster/routing/route_table.h"
#include "proxy/server/forwarding.h"

namespace terrane::proxy {

// `routes` must outlive the service.
std::unique_ptr<grpc::Service> MakeBackupService(const Forwarding& forwarding, const routing::RouteTable* routes);

}  // namespace terrane::proxy
