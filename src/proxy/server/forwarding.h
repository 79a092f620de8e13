// What the admin services of a proxy share. Includes gRPC.
#pragma once

#include "common/runtime/executor.h"
#include "net/rpc/leader_client.h"
#include "net/rpc/role_switch.h"
#include "net/rpc/unary.h"
#include "proxy/server/admin_calls.h"

namespace terrane::proxy {

// All pointers must outlive the services.
struct Forwarding {
  AdminCalls* admin = nullptr;
  rpc::LeaderClient* metadata = nullptr;
  Executor* workers = nullptr;
  Executor* slow = nullptr;  // for calls that read whole chunks, so that others do not wait for them
  // Has the admin services of a metadata node at the same address, while there is one. They get the calls that a proxy has
  // passed on, which are meant for that node. Null: this proxy has its own address.
  rpc::RoleSwitch* roles = nullptr;
};

// The base of a service whose calls go to the metadata service.
template <typename Service>
class Forwarder : public Service::CallbackService {
 public:
  explicit Forwarder(const Forwarding& forwarding) : forwarding_(forwarding) {}

 protected:
  using Base = typename Service::CallbackService;
  using Context = grpc::CallbackServerContext;
  using Reactor = grpc::ServerUnaryReactor;

  // The service of the metadata node here, if the call is meant for it. Otherwise null.
  Base* LocalFor(Context& context) const {
    if (forwarding_.roles == nullptr || !context.client_metadata().contains(rpc::kPassedOnKey)) return nullptr;
    return dynamic_cast<Base*>(forwarding_.roles->Enter(Service::service_full_name(), &context));
  }
  template <typename Request, typename Response>
  Reactor* Pass(Reactor* (Base::*method)(Context*, const Request*, Response*), Context* context, const Request* request,
                Response* response, bool slow = false) const {
    if (Base* const local = LocalFor(*context)) return (local->*method)(context, request, response);
    if (context->client_metadata().contains(rpc::kPassedOnKey)) {
      // The metadata service has left this address. Two such proxies could pass a call to each other for ever.
      return rpc::RunBlocking(context, nullptr, [](const rpc::Call&) { return rpc::NotLeader(""); });
    }
    return Run(context, request, response, slow ? forwarding_.slow : forwarding_.workers);
  }
  Reactor* Run(Context* context, const google::protobuf::Message* request, google::protobuf::Message* response,
               Executor* executor) const {
    return rpc::RunBlocking(context, executor, [=, this](const rpc::Call& call) {
      return forwarding_.admin->Run(call, rpc::AddressOfCaller(*context), *request, response);
    });
  }
  const Forwarding& forwarding() const { return forwarding_; }

 private:
  const Forwarding forwarding_;
};

}  // namespace terrane::proxy
