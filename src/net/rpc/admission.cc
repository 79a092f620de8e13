#include "net/rpc/admission.h"

#include <google/protobuf/message_lite.h>
#include <grpc/grpc_security_constants.h>
#include <grpcpp/alarm.h>
#include <grpcpp/generic/async_generic_service.h>

#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "common/base/mutex.h"
#include "net/rpc/credentials.h"
#include "net/rpc/hybrid_time.h"
#include "net/rpc/peer_gate.h"

namespace terrane::rpc {
namespace {

struct GuardedContext final : grpc::CallbackServerContext {
  GuardedContext(frames::Gate* its_gate, HybridClock* its_clock) : gate(its_gate), clock(its_clock) {}
  ~GuardedContext() override {
    for (const auto& then : at_end) then();
  }
  frames::Gate* const gate;
  HybridClock* const clock;
  std::vector<std::function<void()>> at_end;
  std::vector<std::shared_ptr<grpc::Alarm>> alarms;  // the call may end before Alarm::Set has returned
  frames::Origin origin;
  frames::Arrival arrival{.origin = &origin};
};

class GuardedContexts final : public grpc::ContextAllocator {
 public:
  GuardedContexts(frames::Gate* gate, HybridClock* clock) : gate_(gate), clock_(clock) {}
  grpc::CallbackServerContext* NewCallbackServerContext() override { return new GuardedContext(gate_, clock_); }
  grpc::GenericCallbackServerContext* NewGenericCallbackServerContext() override {
    return new grpc::GenericCallbackServerContext();
  }
  void Release(grpc::CallbackServerContext* context) override { delete context; }
  void Release(grpc::GenericCallbackServerContext* context) override { delete context; }

 private:
  frames::Gate* const gate_;
  HybridClock* const clock_;
};

class RequestNoter final : public grpc::experimental::Interceptor {
 public:
  explicit RequestNoter(GuardedContext* context) : context_(*context) {}
  void Intercept(grpc::experimental::InterceptorBatchMethods* methods) override {
    if (methods->QueryInterceptionHookPoint(grpc::experimental::InterceptionHookPoints::POST_RECV_MESSAGE))
      context_.arrival.request = static_cast<const google::protobuf::MessageLite*>(methods->GetRecvMessage());
    methods->Proceed();
  }

 private:
  GuardedContext& context_;
};

class RequestNoters final : public grpc::experimental::ServerInterceptorFactoryInterface {
 public:
  grpc::experimental::Interceptor* CreateServerInterceptor(grpc::experimental::ServerRpcInfo* info) override {
    auto* const context = dynamic_cast<GuardedContext*>(info->server_context());
    if (context == nullptr) return nullptr;  // health checks, reflection and unknown methods
    context->arrival.method = info->method();
    const bool streams = info->type() == grpc::experimental::ServerRpcInfo::Type::CLIENT_STREAMING;
    return streams ? nullptr : new RequestNoter(context);
  }
};

// gRPC hands out the certificate as text for each call, and parsing it would take longer than most calls.
frames::Certificate SubjectOfPem(std::string_view pem) {
  constexpr size_t kMostKnown = 1024;
  struct Known {
    Mutex mutex;
    std::map<std::string, frames::Certificate, std::less<>> subjects ABSL_GUARDED_BY(mutex);
  };
  static auto& known = *new Known();
  MutexLock lock(known.mutex);
  if (const auto found = known.subjects.find(pem); found != known.subjects.end()) return found->second;
  if (known.subjects.size() >= kMostKnown) known.subjects.clear();
  const std::optional<CertificateFacts> facts = FactsOf(pem);
  return known.subjects[std::string(pem)] =
             facts ? facts->subject : frames::Certificate{.holder = frames::Holder::kClient};
}

void ReadOrigin(GuardedContext* context) {
  frames::Origin& origin = context->origin;
  origin.address = AddressOfCaller(*context);
  if (const auto tls = context->auth_context(); tls != nullptr) {
    for (const grpc::string_ref& pem : tls->FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME))
      origin.certificate = SubjectOfPem({pem.data(), pem.size()});
  }
  const auto& metadata = context->client_metadata();
  if (const auto found = metadata.find(kAuthorizationKey); found != metadata.end()) {
    const std::string_view value(found->second.data(), found->second.size());
    origin.token = value.substr(value.starts_with(kBearer) ? kBearer.size() : 0);
  }
  if (const auto found = metadata.find(kClusterKey); found != metadata.end())
    origin.cluster.assign(found->second.data(), found->second.size());
  if (const auto found = metadata.find(kShardKey); found != metadata.end())
    origin.shard.assign(found->second.data(), found->second.size());
  if (metadata.contains(kNodeKey)) origin.claim = frames::Origin::Claim::kNode;
  if (metadata.contains(kPassedOnKey)) origin.claim = frames::Origin::Claim::kPassedOn;
}

std::chrono::milliseconds ObserveClient(const GuardedContext& context) {
  const uint64_t time = context.clock == nullptr ? 0 : TimeIn(context.client_metadata());
  return time == 0 || IsInternalMethod(context.arrival.method) ? std::chrono::milliseconds(0)
                                                               : context.clock->ObserveClient(time);
}

void AdmitAfter(std::chrono::milliseconds wait, GuardedContext* context, frames::Call* call, const frames::Done& then) {
  const auto alarm = std::make_shared<grpc::Alarm>();
  context->alarms.push_back(alarm);
  alarm->Set(gpr_time_from_millis(wait.count(), GPR_TIMESPAN), [=](bool) {
    call->cancelled() ? then(absl::CancelledError("the call was cancelled")) : Admit(context, call, then);
  });
}

}  // namespace

std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface> GuardCalls(frames::Gate* gate,
                                                                                  HybridClock* clock,
                                                                                  grpc::ServerBuilder* builder) {
  builder->SetContextAllocator(std::make_unique<GuardedContexts>(gate, clock));
  return std::make_unique<RequestNoters>();
}

void Admit(grpc::CallbackServerContext* context, frames::Call* call, const frames::Done& then) {
  auto* const guarded = dynamic_cast<GuardedContext*>(context);
  if (guarded == nullptr) return then(absl::OkStatus());
  if (const auto wait = ObserveClient(*guarded); wait.count() > 0) return AdmitAfter(wait, guarded, call, then);
  if (guarded->gate == nullptr) return then(absl::OkStatus());  // the call comes from within this process
  ReadOrigin(guarded);
  if (guarded->gate->Ready(guarded->arrival)) return then(guarded->gate->Enter(guarded->arrival, call));
  guarded->gate->AwaitReady(*call, [guarded, call, then](const absl::Status& ready) {
    then(ready.ok() ? guarded->gate->Enter(guarded->arrival, call) : ready);
  });
}

void AtEndOfCall(grpc::CallbackServerContext* context, std::function<void()> then) {
  dynamic_cast<GuardedContext&>(*context).at_end.push_back(std::move(then));
}

std::string AddressOfCaller(const grpc::CallbackServerContext& context) {
  return absl::StrReplaceAll(context.peer(), {{"ipv4:", ""}, {"ipv6:", ""}, {"%5B", "["}, {"%5D", "]"}});
}

absl::Status AdmitPeer(grpc::CallbackServerContext* context) {
  auto* const guarded = dynamic_cast<GuardedContext*>(context);
  if (guarded == nullptr || guarded->gate == nullptr) return absl::OkStatus();
  ReadOrigin(guarded);
  frames::Call call(std::nullopt);
  return call.End(guarded->gate->Enter(guarded->arrival, &call));
}

}  // namespace terrane::rpc
