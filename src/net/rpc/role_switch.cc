#include "net/rpc/role_switch.h"

#include <google/protobuf/descriptor.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/server_callback_handlers.h>
#include <grpcpp/impl/rpc_service_method.h>
#include <grpcpp/impl/service_type.h>

#include <algorithm>
#include <deque>
#include <typeinfo>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "net/rpc/status.h"
#include "net/stubs/service.h"

namespace terrane::rpc {
namespace {

using grpc::internal::MethodHandler;

// Generated services number their methods as the proto file does.
struct HandlersOfService : grpc::Service {
  static MethodHandler* At(grpc::Service* service, int index) {
    return (service->*&HandlersOfService::GetHandler)(index);
  }
};

const google::protobuf::ServiceDescriptor& DescriptorOf(const RoleService& service) {
  return *google::protobuf::DescriptorPool::generated_pool()->FindServiceByName(service.name);
}

template <typename Reactor>
class AbsentRole final : public Reactor {
 public:
  AbsentRole() { this->Finish(ToGrpc(RoleIsAbsent())); }
  void OnDone() override { delete this; }
};

std::unique_ptr<MethodHandler> HandlerWithoutRole(bool streams) {
  using Bytes = grpc::ByteBuffer;
  if (streams) {
    return std::make_unique<grpc::internal::CallbackServerStreamingHandler<Bytes, Bytes>>(
        [](auto*, auto*) { return new AbsentRole<grpc::ServerWriteReactor<Bytes>>(); });
  }
  return std::make_unique<grpc::internal::CallbackUnaryHandler<Bytes, Bytes>>(
      [](auto*, auto*, auto*) { return new AbsentRole<grpc::ServerUnaryReactor>(); });
}

}  // namespace

absl::Status RoleIsAbsent() {
  return NoConnection("the node at this address has another role");
}

// Knows which role has one of the services.
class RoleSwitch::Slot {
 public:
  struct Holder {
    grpc::Service* service = nullptr;
    std::shared_ptr<RoleCalls> calls;
  };
  explicit Slot(RoleService kind) : kind_(std::move(kind)) {}
  const RoleService& kind() const { return kind_; }

  void Set(Holder holder) {
    const MutexLock lock(mutex_);
    holder_ = std::move(holder);
  }
  // If the result has a service, the caller must end the call in `calls`.
  Holder Begin() {
    const MutexLock lock(mutex_);
    return holder_.calls != nullptr && holder_.calls->Begin() ? holder_ : Holder();
  }

 private:
  const RoleService kind_;
  Mutex mutex_;
  Holder holder_ ABSL_GUARDED_BY(mutex_);
};

// The handler of one method. gRPC first lets it parse the request, and then runs it. Both steps go to the same role.
class RoleSwitch::Relay final : public MethodHandler {
 public:
  Relay(Slot* slot, int index, bool streams) : slot_(*slot), index_(index), absent_(HandlerWithoutRole(streams)) {}

  void* Deserialize(grpc_call* call, grpc_byte_buffer* request, grpc::Status* status, void** handler_data) override {
    Slot::Holder role = slot_.Begin();
    auto arrived = std::make_unique<Arrived>();
    arrived->handler = role.service == nullptr ? absent_.get() : HandlersOfService::At(role.service, index_);
    arrived->calls = std::move(role.calls);
    void* const parsed = arrived->handler->Deserialize(call, request, status, &arrived->handler_data);
    *handler_data = arrived.release();
    return parsed;
  }

  void RunHandler(const HandlerParameter& call) override {
    const std::unique_ptr<Arrived> arrived(static_cast<Arrived*>(call.internal_data));
    if (arrived->calls != nullptr)
      arrived->calls->EndWith(static_cast<grpc::CallbackServerContext*>(call.server_context));
    arrived->handler->RunHandler(HandlerParameter(call.call, call.server_context, call.request, call.status,
                                                  arrived->handler_data, call.call_requester));
  }

 private:
  struct Arrived {
    MethodHandler* handler = nullptr;
    void* handler_data = nullptr;
    std::shared_ptr<RoleCalls> calls;  // null: the role is absent
  };
  Slot& slot_;
  const int index_;
  const std::unique_ptr<MethodHandler> absent_;
};

class RoleSwitch::Front final : public stubs::Service {
 public:
  Front(Slot* slot, const google::protobuf::ServiceDescriptor& service) {
    for (int index = 0; index < service.method_count(); ++index) {
      const google::protobuf::MethodDescriptor& method = *service.method(index);
      const std::string& path = paths_.emplace_back(StrCat("/", service.full_name(), "/", method.name()));
      const auto type = method.server_streaming() ? Method::SERVER_STREAMING : Method::NORMAL_RPC;
      AddCallback(path.c_str(), type, new Relay(slot, index, method.server_streaming()));
    }
  }

 private:
  std::deque<std::string> paths_;
};

RoleSwitch::RoleSwitch(const std::vector<RoleService>& services) {
  for (const RoleService& service : services) {
    slots_.push_back(std::make_unique<Slot>(service));
    if (service.has_front) fronts_.push_back(std::make_unique<Front>(slots_.back().get(), DescriptorOf(service)));
  }
}

RoleSwitch::~RoleSwitch() = default;

std::vector<grpc::Service*> RoleSwitch::fronts() const {
  std::vector<grpc::Service*> fronts;
  fronts.reserve(fronts_.size());
  for (const auto& front : fronts_) fronts.push_back(front.get());
  return fronts;
}

absl::StatusOr<std::shared_ptr<RoleCalls>> RoleSwitch::Add(const std::vector<grpc::Service*>& services) {
  std::vector<Slot*> slots;
  for (const grpc::Service* const service : services) {
    const auto slot = std::ranges::find_if(slots_, [&](const auto& one) { return one->kind().is(service); });
    if (slot == slots_.end()) return Internal("the common server does not know the service ", typeid(*service).name());
    const auto& described = DescriptorOf((*slot)->kind());
    for (int index = 0; index < described.method_count(); ++index) {
      if (described.method(index)->client_streaming())
        return Internal("the common server cannot pass on the requests of ", described.method(index)->full_name());
    }
    slots.push_back(slot->get());
  }
  auto calls = std::make_shared<RoleCalls>();
  for (size_t i = 0; i < slots.size(); ++i) slots[i]->Set({services[i], calls});
  return calls;
}

grpc::Service* RoleSwitch::Enter(std::string_view name, grpc::CallbackServerContext* context) {
  const auto slot = std::ranges::find_if(slots_, [&](const auto& one) { return one->kind().name == name; });
  const Slot::Holder role = slot == slots_.end() ? Slot::Holder() : (*slot)->Begin();
  if (role.service != nullptr) role.calls->EndWith(context);
  return role.service;
}

}  // namespace terrane::rpc
