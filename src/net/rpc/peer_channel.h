// The channel from one server to another. It connects to the last good addresses of the other's name, so it needs no name
// server once they are known. gRPC cannot give a channel new addresses, so this class makes a new one when they change.
#pragma once

#include <memory>
#include <string>

#include "common/base/mutex.h"
#include "net/frames/host_addresses.h"
#include "net/rpc/channel.h"

namespace terrane::rpc {

// Thread-safe.
class PeerChannel {
 public:
  // `hosts` must outlive this object.
  PeerChannel(std::string endpoint, ChannelOptions options,
              frames::HostAddresses* hosts = &frames::HostAddresses::OfProcess());

  // Never blocks. Ask again for each call. Calls on a former channel continue.
  std::shared_ptr<grpc::Channel> Get();

 private:
  // These two replace the channel if it is outdated.
  void FollowName() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void FollowOwnRoles() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::string endpoint_;
  const ChannelOptions options_;
  frames::HostAddresses& hosts_;
  const bool is_own_;  // the endpoint is this process
  std::string host_;   // empty: there is no name to look up
  Mutex mutex_;
  std::shared_ptr<grpc::Channel> channel_ ABSL_GUARDED_BY(mutex_);
  // Of the host when the channel began to use it.
  std::shared_ptr<const frames::HostAddresses::List> addresses_ ABSL_GUARDED_BY(mutex_);
  bool asks_name_server_ ABSL_GUARDED_BY(mutex_) = false;  // the channel was made before any address was known
  bool is_served_ ABSL_GUARDED_BY(mutex_) = false;         // this process served the calls when it was made
};

}  // namespace terrane::rpc
