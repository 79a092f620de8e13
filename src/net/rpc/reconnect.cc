#include "net/rpc/reconnect.h"

#include <grpcpp/channel.h>

#include "net/rpc/channel.h"
#include "net/rpc/unary.h"

namespace terrane::rpc {

std::shared_ptr<grpc::Channel> Reconnected(std::shared_ptr<grpc::Channel> channel) {
  if (channel->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_TRANSIENT_FAILURE) return channel;
  grpc::experimental::ChannelResetConnectionBackoff(channel.get());
  channel->WaitForConnected(SystemDeadline(Clock::System()->Now() + kConnectPatience));
  return channel;
}

}  // namespace terrane::rpc
