// Adds a new node to the groups that it joins, before it talks to them.
#pragma once

#include "client/client.h"
#include "server/node/node_file.h"

namespace terrane::node {

// May be called again. kAlreadyExists: another node that joined at the same time has this node's number.
absl::Status EnterGroups(client::Client& cluster, const NodeFile& file);

}  // namespace terrane::node
