// Keys in the metadata of gRPC calls that say where a request comes from.
#pragma once

#include <string_view>

namespace terrane::rpc {

// Its value is kBearer, followed by the token of a login.
inline constexpr const char* kAuthorizationKey = "authorization";
inline constexpr std::string_view kBearer = "Bearer ";
// Admin calls that a proxy has passed on. Without it, two nodes that have both roles could pass a call to each other for
// ever.
inline constexpr const char* kPassedOnKey = "terrane-passed-on";
// Admin calls that a node makes for itself.
inline constexpr const char* kNodeKey = "terrane-node";
// The cluster of the calling node. A node of another cluster may have taken the address of a member.
inline constexpr const char* kClusterKey = "terrane-cluster";
// The shard that the caller wants. After nodes have moved, a replica of another one may have the address.
inline constexpr const char* kShardKey = "terrane-shard-bin";
// In the trailers of an answer: the id of the request.
inline constexpr const char* kRequestIdKey = "terrane-request-id";

}  // namespace terrane::rpc
