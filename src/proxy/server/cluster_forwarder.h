// The admin services Collections, Cluster, Users, Login and Operations on a proxy. Calls that it passes on to the metadata
// service wait on their own workers, so they never delay requests for documents.
#pragma once

#include <memory>
#include <vector>

#include "proxy/server/forwarding.h"

namespace terrane::proxy {

std::vector<std::unique_ptr<grpc::Service>> MakeClusterForwarders(const Forwarding& forwarding);

}  // namespace terrane::proxy
