// Lets replicas give back the space of deleted data at once. Blocks, so call it on a worker.
#pragma once

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "net/rpc/channel.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class Node;

// One replica after the other, so that no shard is slow on all of them.
absl::StatusOr<v1::CompactResponse> CompactReplicas(Node& node, rpc::ChannelPool* pool,
                                                    const v1::CompactRequest& request, MonotonicTime deadline,
                                                    const std::function<bool()>& cancelled);

}  // namespace terrane::metadata
