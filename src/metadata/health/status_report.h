// `terrane status`: describes the cluster and names each problem in a sentence.
#pragma once

#include <string>
#include <vector>

#include "net/rpc/channel.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::migration {
class Coordinator;
}

namespace terrane::metadata {

class HealthWatch;
class Node;

// Call it on the leader. With `pool` it asks silent members and blocks, so call it on a worker.
v1::StatusResponse MakeStatusReport(Node& node, const migration::Coordinator& coordinator, const HealthWatch& watch,
                                    rpc::ChannelPool* pool, const std::vector<std::string>& planner_warnings);

// For a report that was just made.
int64_t UnavailableChunks(Node& node, const terrane::v1::StatusResponse& report);

}  // namespace terrane::metadata
