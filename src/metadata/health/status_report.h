// `terrane status`: describes the cluster and names each problem in a sentence. Blocks, so call it on a worker.
#pragma once

#include "absl/status/statusor.h"
#include "common/clock.h"
#include "rpc/channel.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::migration {
class Coordinator;
}

namespace terrane::metadata {

class Node;

absl::StatusOr<v1::StatusResponse> MakeStatusReport(Node& node, const migration::Coordinator& coordinator,
                                                    rpc::ChannelPool* pool,
                                                    const std::vector<std::string>& planner_warnings,
                                                    MonotonicTime deadline);

}  // namespace terrane::metadata
