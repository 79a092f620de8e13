// Asks many replicas at once who they are.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <string>

#include "net/rpc/channel.h"
#include "terrane/v1/disasters.pb.h"

namespace terrane::metadata {

// By endpoint; only of the replicas of the request's cluster that answer in time. Blocks.
std::map<std::string, v1::ReplicaGreeting> GreetReplicas(rpc::ChannelPool* pool, const std::set<std::string>& endpoints,
                                                         const v1::GreetReplicaRequest& request,
                                                         std::chrono::milliseconds limit);

}  // namespace terrane::metadata
