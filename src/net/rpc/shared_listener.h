// One server for several roles of a process, such as a metadata node, a shard replica and a proxy, at one address.
//
// Each role starts its own rpc::Server with `ServerOptions::listener`. The proxy does so before Start, and stays. The others
// may start and shut down at any time; connections are not affected. Calls to this address from within the process use no
// socket.
#pragma once

#include <atomic>
#include <chrono>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/runtime/call_counter.h"
#include "net/frames/loop.h"
#include "net/frames/methods.h"
#include "net/rpc/role_switch.h"
#include "net/rpc/server.h"

namespace terrane::rpc {

// Thread-safe. Must outlive the roles.
class SharedListener {
 public:
  // `address` is what others connect to; it is also the one to which calls stay within the process. `of_roles`: all
  // services that AddRole may get.
  SharedListener(ServerOptions options, std::string address, const std::vector<RoleService>& of_roles);
  ~SharedListener();

  // host:port on which the server listens, or will listen.
  const std::string& listens() const { return options_.address; }
  const std::string& address() const { return address_; }
  std::string cluster() const { return std::string(options_.cluster ? options_.cluster() : ""); }

  // For what the roles do on the threads of its frames.
  frames::Loops* loops() { return &loops_; }
  RoleSwitch& roles() { return roles_; }

  // Whether it has started and, unless `shard` is empty, has a replica of that shard.
  bool Serves(std::string_view shard) const { return serves_ && (shard.empty() || shard == Shard()); }
  // The methods that the roles have in frames, if `endpoint` is this process and it serves already. Else null.
  const frames::Methods* MethodsAt(std::string_view endpoint) const {
    return serves_ && endpoint == address_ ? &methods_ : nullptr;
  }

  // Before Start: adds services and methods in frames (null: none) that live until ShutdownInside. The proxy also adds its
  // gate.
  void Add(const std::vector<grpc::Service*>& services, const frames::Methods* methods = nullptr,
           frames::Gate* gate = nullptr);
  // Returns the errors of Server::Start.
  absl::Status Start();

  // At any time: adds a role that lives until RemoveRole. A replica of a shard also has methods in frames, and names its
  // shard; there is one at a time.
  absl::StatusOr<std::shared_ptr<RoleCalls>> AddRole(const std::vector<grpc::Service*>& services,
                                                     const frames::Methods* methods, const std::string& shard);
  // As Server::Shutdown, for the calls of one role.
  void RemoveRole(RoleCalls& role, std::chrono::milliseconds grace);

  // What the server answers to health checks. "Not serving" until this is called.
  void SetServing(bool serving);

  // A channel without a socket. Null before the server has started.
  std::shared_ptr<grpc::Channel> Channel(HybridClock* hybrid_clock);

  // As Server::Shutdown. Calls from within the process still work.
  void Shutdown(std::chrono::milliseconds grace);
  // Ends the service of calls from within the process. Call it after the roles have stopped and make no new ones.
  void ShutdownInside();

 private:
  std::string Shard() const;

  const ServerOptions options_;
  const std::string address_;
  RoleSwitch roles_;
  mutable Mutex shard_mutex_;
  std::string shard_ ABSL_GUARDED_BY(shard_mutex_);  // of the latest replica
  // Of all replicas so far, because requests refer to them. Those of former ones only refuse.
  std::list<frames::Methods> shard_methods_ ABSL_GUARDED_BY(shard_mutex_);
  std::atomic<const frames::Methods*> latest_methods_{nullptr};
  Mutex mutex_;
  std::vector<grpc::Service*> services_ ABSL_GUARDED_BY(mutex_);
  frames::Methods methods_ ABSL_GUARDED_BY(mutex_);  // fixed after Start, so requests read it without the lock
  frames::Gate* gate_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::atomic<bool> serves_{false};
  frames::Loops loops_;
  std::unique_ptr<Server> server_ ABSL_GUARDED_BY(mutex_);
  // Serves calls from within the process. It lives longer than `server_`, because gRPC crashes when a call begins on an
  // in-process channel whose server is shut down.
  CallCounter calls_inside_{"/"};
  std::unique_ptr<Server> inside_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::rpc
