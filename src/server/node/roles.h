// Decides which roles a node has, from the groups that the metadata service names. Pure.
#pragma once

#include "server/node/node_file.h"
#include "terrane/v1/node_links.pb.h"

namespace terrane::node {

// Notes since when the groups of the node's roles have listed it, and changes no role.
NodeFile NoteMemberships(NodeFile file, const v1::NodeHeartbeatResponse& answer);

// The node gives up its metadata node, with its data, because the service was rebuilt with this epoch.
NodeFile LeaveReplacedService(NodeFile file, uint32_t epoch);

// The file as it should be after this answer to a heartbeat that has reported `file`. A node gives up a role, with its data,
// only if the group has had it as a member, and a later committed change has removed it.
NodeFile FollowGroups(NodeFile file, const v1::NodeHeartbeatResponse& answer);

// Whether a node that runs the one file has nothing to stop, remove or start for the other.
bool HaveSameRoles(const NodeFile& a, const NodeFile& b);

}  // namespace terrane::node
