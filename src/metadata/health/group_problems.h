// The part of `terrane status` about the members of the metadata service and of the shards.
#pragma once

#include "metadata/health/health_watch.h"
#include "metadata/health/node_problems.h"
#include "net/rpc/channel.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class Node;

// `response` has its cluster and shards. Adds `metadata`, `replicas`, and their problems; `nodes` takes those of silent nodes.
// Asks all silent members at once whether they run, and blocks for less than a second. `pool` null: asks none, and does not
// block.
void CheckGroups(const Node& node, const HealthWatch& watch, rpc::ChannelPool* pool, NodeProblems* nodes,
                 v1::StatusResponse* response);

}  // namespace terrane::metadata
