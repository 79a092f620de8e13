// Makes channels to other processes, one per endpoint. They notice lost peers early and reconnect soon. The proxies
// that the environment names for web traffic (http_proxy) are not used.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "common/base/hybrid_clock.h"
#include "net/rpc/credentials.h"

namespace grpc {
class Channel;
}

namespace terrane::rpc {

class PeerChannel;
class SharedListener;

struct ChannelOptions {
  TlsFiles tls;  // empty: no TLS
  // A connection of its own, for instance for heartbeats, which must not wait until documents are sent.
  bool own_connection = false;
  // How many connections to one endpoint a ChannelPool spreads calls over. One HTTP/2 connection uses at most about one
  // core.
  int connections = 1;
  // Whether gRPC reads connections at all times in this process, as it does where a server runs. Without running calls
  // it reads those of a mere client only every 5 s, so it also sees the answer to a ping that late.
  bool reads_always = true;
  // Requests carry its greatest time, and it takes over those of the answers (rpc/hybrid_time.h). Must outlive the
  // channels. Null: none.
  HybridClock* hybrid_clock = nullptr;
  // Calls to its address stay within this process, and the others name its cluster. Null: none.
  SharedListener* listener = nullptr;
  // Only a replica of this shard may answer. Empty: any server.
  std::string shard;
  // Adds to the metadata of each call, such as a token. Null: nothing.
  using AddHeaders = std::function<void(std::multimap<std::string, std::string>*)>;
  AddHeaders add_headers;
};

// Connects on first use. Never blocks. If the credentials cannot be read, every call on the channel fails with
// UNAVAILABLE and the reason. It connects to `ip_addresses` if there are any, and TLS still checks the endpoint's name.
// Otherwise each connection needs the name server, so servers use a ChannelPool or a PeerChannel.
std::shared_ptr<grpc::Channel> MakeChannel(const std::string& endpoint, const ChannelOptions& options = {},
                                           const std::vector<std::string>& ip_addresses = {});

// How long a call waits for a connection if it could go to another process instead. A slower connection is still made
// in the background, for the next attempt.
inline constexpr std::chrono::milliseconds kConnectPatience{300};

// Waits for a connection. False: there is none by `until`. True: there is one, or the last attempt has failed, and a
// call will return the reason at once.
bool AwaitConnection(grpc::Channel* channel, MonotonicTime until);

// Keeps one PeerChannel per endpoint, or `connections` of them that take turns. Makes them when the endpoint is first
// used. Thread-safe.
class ChannelPool {
 public:
  explicit ChannelPool(ChannelOptions options = {}) : options_(std::move(options)) {}
  // `shard`, if it is given, replaces that of the options. Ask again for each call, because addresses change.
  std::shared_ptr<grpc::Channel> Get(std::string_view endpoint, std::string_view shard = "");

 private:
  struct Entry {
    std::vector<std::shared_ptr<PeerChannel>> channels;
    size_t next = 0;
  };
  const ChannelOptions options_;
  std::mutex mutex_;
  std::map<std::string, std::map<std::string, Entry, std::less<>>, std::less<>> entries_;  // by shard, then endpoint
};

}  // namespace terrane::rpc
