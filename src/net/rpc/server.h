// A gRPC server with the settings that all processes of Terrane share: message limits, keepalive, health, reflection,
// TLS from files, and a port that no other process can listen on.
//
//   auto server = Server::Start({.address = "127.0.0.1:0"}, {&service});
//   LOG(server->address());
//   server->Shutdown(2s);
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/hybrid_clock.h"
#include "common/runtime/machine_cores.h"
#include "net/rpc/credentials.h"

namespace grpc {
class Channel;
class Service;
}  // namespace grpc

namespace terrane {
class CallCounter;
}
namespace terrane::frames {
class Gate;
class Loops;
class Methods;
}  // namespace terrane::frames

namespace terrane::rpc {

class SharedListener;

inline constexpr int kMaxMessageBytes = 64 * 1024 * 1024;
// How many threads of a process serve frames.
inline int LoopsOfServer() {
  return std::clamp(CoresForThisProcess(), 2, 64);
}

struct ServerOptions {
  std::string address = "127.0.0.1:0";  // port 0: any free port; empty: only InProcessChannel reaches the server
  TlsFiles tls;
  bool insecure = false;  // allows an address that is not loopback without TLS
  // The answer to a call of an unknown method, such as "this is a metadata node; ask a proxy".
  std::string introduction = "this server does not know the method";
  // Takes over the times of requests, and answers carry its greatest one (rpc/hybrid_time.h). Must outlive the server.
  // Null: none.
  HybridClock* hybrid_clock = nullptr;
  // Counts calls. Must outlive the server. Null: none are counted.
  CallCounter* counter = nullptr;
  // Answers these methods in frames too, at the same address. Both must outlive the server. Null: only gRPC.
  const frames::Methods* methods = nullptr;
  frames::Loops* loops = nullptr;
  // The services become a part of this process's common server, which uses only `methods`, `gate`, `serves_applications` and `shard`. Null: this server has its own address.
  SharedListener* listener = nullptr;
  // Sees each request that rpc::PeerGate has let through. Must outlive the server. Null: they all run.
  frames::Gate* gate = nullptr;
  // `gate` decides on the calls of the public API. Otherwise those are for proxies and nodes only.
  bool serves_applications = false;
  // Another server will take the address. Until then it is not healthy, and callers of unknown methods get the introduction
  // as the reason why they cannot connect.
  bool starting = false;
  // The answer of the health service until SetServing.
  bool serving = true;
  // Names the cluster of this process. Nodes and proxies of another one cannot connect. Null or empty: not known.
  std::function<std::string_view()> cluster;
  // Names the shard of which this process has a replica now. Those who want another one cannot connect. Null or empty:
  // none, or not known.
  std::function<std::string()> shard;
};

// Thread-safe.
class Server {
 public:
  // Returns a server that is listening. The services must outlive it. One of them may also be a
  // frames::FeedReceiver. kInvalidArgument: the address or the credentials
  // are wrong. kUnavailable: it cannot listen, mostly because the port is in use.
  static absl::StatusOr<std::unique_ptr<Server>> Start(const ServerOptions& options,
                                                       const std::vector<grpc::Service*>& services);
  // Shuts down with one second of grace.
  ~Server();

  // host:port, with the port that is in use.
  const std::string& address() const;
  int port() const;

  // Sets the answer of the standard health service for the whole process.
  void SetServing(bool serving);

  // A channel without a socket. `hybrid_clock` is as in ChannelOptions. Make no call on it after Shutdown has begun,
  // because gRPC crashes then.
  std::shared_ptr<grpc::Channel> InProcessChannel(HybridClock* hybrid_clock = nullptr);

  // Refuses new calls, lets running ones end, and cancels them after `grace`. Returns when all handlers have ended, so
  // handlers that wait must react to cancellation. May be called twice. With a SharedListener it affects only the calls
  // of this role, and for a proxy it does nothing: the owner of the listener shuts that down.
  void Shutdown(std::chrono::milliseconds grace);

 private:
  struct Impl;
  explicit Server(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace terrane::rpc
