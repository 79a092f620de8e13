// The gRPC services that a node has only while it is a replica of a shard or of the metadata service.
#pragma once

#include <vector>

#include "net/rpc/role_switch.h"

namespace terrane::node {

std::vector<rpc::RoleService> ServicesOfRoles();

}  // namespace terrane::node
