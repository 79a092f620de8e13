// Decides which roles a node gets that joins a cluster. Pure.
//
// Where the node planner is on, a node joins as a spare unless its settings name a role. Otherwise the first three nodes
// hold one metadata service and one shard together, each with one replica on every node. The second replica stays a
// learner until there is a third, so that the number of voters is odd.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "server/node/node_file.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::node {

struct JoinRequest {
  std::string address;   // of the new node
  std::string shard;     // empty: any that needs a replica
  std::string replaces;  // number or address of a node that is gone for good; empty: none
};

// A node at the address of a member has lost its directory, and gets its old number and roles.
// Returns the new node's file, without `cluster` and folders. Its number is 0 if the metadata service chooses it. kInvalidArgument and kFailedPrecondition say what to do
// instead. kUnavailable: the node whose place it would take seems to answer, which can last a few seconds after its end.
absl::StatusOr<NodeFile> PlanJoin(const v1::StatusResponse& cluster, const JoinRequest& request);

// Whether the cluster has removed the node, for example because another one has taken its place.
bool WasRemoved(const v1::StatusResponse& cluster, const NodeFile& node);

}  // namespace terrane::node
