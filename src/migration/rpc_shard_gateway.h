// A ShardGateway that uses gRPC. It finds the leader of a shard and calls it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "migration/shard_gateway.h"
#include "net/rpc/channel.h"

namespace terrane::migration {

// Returns the endpoints of a shard's replicas, the leader first if it is known. Must be thread-safe and not block.
using EndpointsOf = std::function<std::vector<std::string>(const std::string& shard)>;
// Whether the shard was removed from the cluster.
using IsRemoved = std::function<bool(const std::string& shard)>;

// `pool` must outlive the gateway. Its destructor waits for running calls.
std::unique_ptr<ShardGateway> MakeRpcShardGateway(rpc::ChannelPool* pool, EndpointsOf endpoints,
                                                  IsRemoved is_removed = nullptr);

}  // namespace terrane::migration
