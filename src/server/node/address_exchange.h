// Keeps a node in touch with its groups when their members move. Usually the metadata service names the addresses. While it
// does not answer, its own members may have moved, so nodes tell each other what they know.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "net/rpc/channel.h"
#include "terrane/v1/node_links.pb.h"

namespace grpc {
class Service;
}

namespace terrane::node {

// Thread-safe.
class AddressExchange {
 public:
  struct Options {
    std::string cluster;
    std::string address;                 // of this node
    std::vector<v1::MemberAddress> own;  // one for each of its roles
    std::vector<std::string> seeds;      // --join
    std::vector<std::string> metadata;   // as last known
    rpc::ChannelOptions channels;
    // The next three are called only between Start and Stop.
    std::function<std::vector<std::string>()> peers;  // of its own groups
    std::function<void(const v1::MemberAddress&)> on_member;
    std::function<void(const std::vector<std::string>&)> on_metadata;
  };
  static std::unique_ptr<AddressExchange> Make(Options options);
  virtual ~AddressExchange() = default;

  virtual grpc::Service* service() = 0;
  virtual void Start() = 0;
  // The node has other roles now.
  virtual void SetOwn(std::vector<v1::MemberAddress> own) = 0;
  // The metadata service has answered a heartbeat.
  virtual void Confirm(const v1::NodeHeartbeatResponse& answer) = 0;
  // May be called twice.
  virtual void Stop() = 0;
};

}  // namespace terrane::node
