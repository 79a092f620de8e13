// Lets the roles of a process come and go behind one gRPC server. gRPC must know all services when it starts. So the server
// gets a front for each service that a role may have, and the front passes each call to the role's own handler.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "net/rpc/role_calls.h"

namespace grpc {
class Service;
}

namespace terrane::rpc {

// A service that a role may have. Its methods use the callback API, and take one request each.
struct RoleService {
  std::string name;  // "terrane.v1.Metadata"
  bool (*is)(const grpc::Service*) = nullptr;
  // False: the proxy has a service of this name, and passes calls on with RoleSwitch::Enter.
  bool has_front = true;

  template <typename Generated>
  static RoleService Of(bool has_front = true) {
    const auto is = [](const grpc::Service* one) {
      return dynamic_cast<const typename Generated::CallbackService*>(one) != nullptr;
    };
    return {Generated::service_full_name(), is, has_front};
  }
};

// The answer to a call for a role that the process does not have. The caller then tries another address.
absl::Status RoleIsAbsent();

// Thread-safe. Must outlive the servers.
class RoleSwitch {
 public:
  explicit RoleSwitch(const std::vector<RoleService>& services);
  ~RoleSwitch();

  // To register with the servers.
  std::vector<grpc::Service*> fronts() const;

  // The services get calls until the result is closed, and must live until then. kInternal: one is no RoleService of this object.
  absl::StatusOr<std::shared_ptr<RoleCalls>> Add(const std::vector<grpc::Service*>& services);

  // The service of this name, which lives until the call has ended. Null: no role has it now.
  grpc::Service* Enter(std::string_view name, grpc::CallbackServerContext* context);

 private:
  class Slot;
  class Relay;
  class Front;
  std::vector<std::unique_ptr<Slot>> slots_;
  std::vector<std::unique_ptr<Front>> fronts_;
};

}  // namespace terrane::rpc
