// For calls that are made only once, and so must not fail on an old attempt to connect.
#pragma once

#include <memory>

namespace grpc {
class Channel;
}

namespace terrane::rpc {

// After a failed attempt to connect, gRPC fails all calls until a later attempt succeeds, although the server may be back. This
// function starts that attempt, and blocks for up to kConnectPatience. It returns the channel.
std::shared_ptr<grpc::Channel> Reconnected(std::shared_ptr<grpc::Channel> channel);

}  // namespace terrane::rpc
