#include "net/rpc/hybrid_time.h"

#include <map>
#include <string>

#include "absl/strings/numbers.h"
#include "net/rpc/peer_gate.h"

namespace terrane::rpc {
namespace {

using grpc::experimental::InterceptionHookPoints;
using grpc::experimental::InterceptorBatchMethods;

void Write(HybridClock* clock, std::multimap<std::string, std::string>* metadata) {
  if (const uint64_t time = clock->Latest(); time != 0) metadata->emplace(kHybridTimeKey, std::to_string(time));
}

void Read(HybridClock* clock, const std::multimap<grpc::string_ref, grpc::string_ref>* metadata) {
  if (const uint64_t time = metadata == nullptr ? 0 : TimeIn(*metadata); time != 0) clock->ObserveForeign(time);
}

class TimeOfRequest final : public grpc::experimental::Interceptor {
 public:
  explicit TimeOfRequest(HybridClock* clock) : clock_(clock) {}
  void Intercept(InterceptorBatchMethods* methods) override {
    if (methods->QueryInterceptionHookPoint(InterceptionHookPoints::PRE_SEND_INITIAL_METADATA)) {
      Write(clock_, methods->GetSendInitialMetadata());
    }
    if (methods->QueryInterceptionHookPoint(InterceptionHookPoints::POST_RECV_STATUS)) {
      Read(clock_, methods->GetRecvTrailingMetadata());
    }
    methods->Proceed();
  }

 private:
  HybridClock* const clock_;
};

class TimeOfAnswer final : public grpc::experimental::Interceptor {
 public:
  TimeOfAnswer(HybridClock* clock, bool is_internal) : clock_(clock), is_internal_(is_internal) {}
  void Intercept(InterceptorBatchMethods* methods) override {
    if (is_internal_ && methods->QueryInterceptionHookPoint(InterceptionHookPoints::POST_RECV_INITIAL_METADATA)) {
      Read(clock_, methods->GetRecvInitialMetadata());
    }
    if (methods->QueryInterceptionHookPoint(InterceptionHookPoints::PRE_SEND_STATUS)) {
      Write(clock_, methods->GetSendTrailingMetadata());
    }
    methods->Proceed();
  }

 private:
  HybridClock* const clock_;
  const bool is_internal_;
};

class ClientFactory final : public grpc::experimental::ClientInterceptorFactoryInterface {
 public:
  explicit ClientFactory(HybridClock* clock) : clock_(clock) {}
  grpc::experimental::Interceptor* CreateClientInterceptor(grpc::experimental::ClientRpcInfo*) override {
    return new TimeOfRequest(clock_);
  }

 private:
  HybridClock* const clock_;
};

class ServerFactory final : public grpc::experimental::ServerInterceptorFactoryInterface {
 public:
  explicit ServerFactory(HybridClock* clock) : clock_(clock) {}
  grpc::experimental::Interceptor* CreateServerInterceptor(grpc::experimental::ServerRpcInfo* info) override {
    return new TimeOfAnswer(clock_, info->method() != nullptr && IsInternalMethod(info->method()));
  }

 private:
  HybridClock* const clock_;
};

}  // namespace

uint64_t TimeIn(const std::multimap<grpc::string_ref, grpc::string_ref>& metadata) {
  const auto found = metadata.find(kHybridTimeKey);
  if (found == metadata.end()) return 0;
  uint64_t time = 0;
  return absl::SimpleAtoi(absl::string_view(found->second.data(), found->second.size()), &time) ? time : 0;
}

std::vector<std::unique_ptr<grpc::experimental::ClientInterceptorFactoryInterface>> TimesOfClient(HybridClock* clock) {
  std::vector<std::unique_ptr<grpc::experimental::ClientInterceptorFactoryInterface>> factories;
  if (clock != nullptr) factories.push_back(std::make_unique<ClientFactory>(clock));
  return factories;
}

std::vector<std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>> TimesOfServer(HybridClock* clock) {
  std::vector<std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>> factories;
  if (clock != nullptr) factories.push_back(std::make_unique<ServerFactory>(clock));
  return factories;
}

}  // namespace terrane::rpc
