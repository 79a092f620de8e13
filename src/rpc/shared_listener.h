// One gRPC server for several roles of a process, such as a metadata node, a shard replica and a proxy, at one address.
//
// Each role starts its own rpc::Server with `ServerOptions::listener`. Nothing is served until the last role has done
// so, because gRPC must know all services when it starts. Calls to this address from within the process use no socket.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/call_counter.h"
#include "frames/loop.h"
#include "frames/methods.h"
#include "rpc/server.h"

namespace terrane::rpc {

// Thread-safe. Must outlive the roles, and the roles must live until Shutdown has returned.
class SharedListener {
 public:
  // `address` is what others connect to; it is also the one to which calls stay within the process. `roles`: how many
  // will call Add.
  SharedListener(ServerOptions options, std::string address, int roles);
  ~SharedListener();

  // host:port on which the server listens, or will listen.
  const std::string& listens() const { return options_.address; }
  const std::string& address() const { return address_; }
  const std::string& cluster() const { return options_.cluster; }
  const std::string& shard() const { return options_.shard; }

  // For what the roles do on the threads of its frames.
  frames::Loops* loops() { return &loops_; }

  // The methods that the roles have in frames, if `endpoint` is this process and it serves already. Else null.
  const frames::Methods* MethodsAt(std::string_view endpoint) const {
    return serves_ && endpoint == address_ ? &methods_ : nullptr;
  }

  // Adds the services of a role, and the methods that it has in frames; null: none. The proxy also adds its gate. The
  // last role's call starts the server, and returns the errors of Server::Start.
  absl::Status Add(const std::vector<grpc::Service*>& services, const frames::Methods* methods = nullptr,
                   frames::Gate* gate = nullptr);

  // What the server answers to health checks. "Not serving" until this is called.
  void SetServing(bool serving);

  // A channel without a socket. Null before the server has started.
  std::shared_ptr<grpc::Channel> Channel(HybridClock* hybrid_clock);

  // As Server::Shutdown. Calls from within the process still work.
  void Shutdown(std::chrono::milliseconds grace);
  // Ends the service of calls from within the process. Call it after the roles have stopped and make no new ones.
  void ShutdownInside();

 private:
  const ServerOptions options_;
  const std::string address_;
  std::mutex mutex_;
  int missing_;
  std::vector<grpc::Service*> services_;
  frames::Methods methods_;  // const once `serves_`
  frames::Gate* gate_ = nullptr;
  std::atomic<bool> serves_{false};
  frames::Loops loops_;
  std::unique_ptr<Server> server_;
  // Serves calls from within the process. It lives longer than `server_`, because gRPC crashes when a call begins on an
  // in-process channel whose server is shut down.
  CallCounter calls_inside_{"/"};
  std::unique_ptr<Server> inside_;
};

}  // namespace terrane::rpc
