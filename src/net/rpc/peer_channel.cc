#include "net/rpc/peer_channel.h"

#include <grpcpp/channel.h>

#include <utility>

#include "common/base/endpoint.h"
#include "net/rpc/address_map.h"
#include "net/rpc/shared_listener.h"

namespace terrane::rpc {

PeerChannel::PeerChannel(std::string endpoint, ChannelOptions options, frames::HostAddresses* hosts)
    : endpoint_(std::move(endpoint)),
      options_(std::move(options)),
      hosts_(*hosts),
      is_own_(options_.listener != nullptr && endpoint_ == options_.listener->address()) {
  const std::string address = MappedAddress(endpoint_);
  if (is_own_ || !frames::HasHostName(address)) return;
  host_ = HostOf(address);
  hosts_.Prepare({address});
}

std::shared_ptr<grpc::Channel> PeerChannel::Get() {
  const MutexLock lock(mutex_);
  if (is_own_) FollowOwnRoles();
  if (!host_.empty()) FollowName();
  if (channel_ == nullptr) channel_ = MakeChannel(endpoint_, options_);
  return channel_;
}

void PeerChannel::FollowName() {
  using frames::HostAddresses;
  const bool connected = channel_ != nullptr && channel_->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_READY;
  auto present = hosts_.Known(host_, connected ? HostAddresses::kWhileConnected : HostAddresses::kWhileUnconnected);
  if (present == nullptr) {
    asks_name_server_ = true;
    return;
  }
  if (connected && addresses_ == nullptr) addresses_ = present;
  const bool fits = present == addresses_ && !asks_name_server_;
  if (fits || (connected && !frames::HasMoved(*addresses_, *present))) return;
  channel_ = MakeChannel(endpoint_, options_, *present);
  addresses_ = std::move(present);
  asks_name_server_ = false;
}

void PeerChannel::FollowOwnRoles() {
  const bool is_served = options_.listener->Serves(options_.shard);
  if (is_served && is_served_) return;
  channel_ = is_served ? options_.listener->Channel(options_.hybrid_clock) : MakeChannel(endpoint_, options_);
  is_served_ = is_served;
}

}  // namespace terrane::rpc
