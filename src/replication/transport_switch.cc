#include "replication/transport_switch.h"

#include <map>
#include <mutex>

#include "common/status.h"
#include "replication/peer_service.h"

namespace terrane::replication {

class TransportSwitch::Impl final : public v1::RaftTransport::CallbackService {
 public:
  void Expect(std::string cluster, std::function<void(const ForeignCall&)> on_foreign) {
    cluster_ = std::move(cluster);
    on_foreign_ = std::move(on_foreign);
  }

  void Add(const std::string& group, PeerService* service) {
    std::lock_guard lock(mutex_);
    groups_[group] = service;
  }

  grpc::ServerReadReactor<v1::RaftBatch>* Send(grpc::CallbackServerContext* context, v1::RaftBatchSummary*) override {
    if (auto* const refusal = RefuseStranger(context)) return refusal;
    return new IncomingStream([this](const v1::RaftBatch& first) -> PeerService* {
      if (!on_foreign_ || first.cluster() == cluster_) return Find(first.group());
      on_foreign_({first.cluster(), first.to(), first.address()});
      return nullptr;
    });
  }
  grpc::ServerWriteReactor<v1::CheckpointChunk>* FetchCheckpoint(grpc::CallbackServerContext* context,
                                                                 const v1::FetchCheckpointRequest* request) override {
    if (PeerService* service = Find(request->group())) return service->FetchCheckpoint(context, request);
    return rpc::RunStream<v1::CheckpointChunk>(context, nullptr, [group = request->group()](auto stream) {
      stream->Finish(FailedPrecondition("there is no replica of ", group, " here"));
    });
  }
  grpc::ServerUnaryReactor* Describe(grpc::CallbackServerContext* context, const v1::DescribeLogRequest* request,
                                     v1::LogReport* report) override {
    PeerService* const service = Find(request->group());
    return service != nullptr ? service->Describe(context, request, report) : Missing(context, request->group());
  }
  grpc::ServerUnaryReactor* ContinueAlone(grpc::CallbackServerContext* context, const v1::ContinueAloneRequest* request,
                                          v1::ContinueAloneResponse* response) override {
    PeerService* const service = Find(request->group());
    return service != nullptr ? service->ContinueAlone(context, request, response) : Missing(context, request->group());
  }

 private:
  static grpc::ServerUnaryReactor* Missing(grpc::CallbackServerContext* context, const std::string& group) {
    return rpc::RunBlocking(context, nullptr, [group](const rpc::Call&) {
      return FailedPrecondition("there is no replica of ", group, " here");
    });
  }

  PeerService* Find(const std::string& group) {
    std::lock_guard lock(mutex_);
    const auto found = groups_.find(group);
    return found == groups_.end() ? nullptr : found->second;
  }

  std::string cluster_;
  std::function<void(const ForeignCall&)> on_foreign_;
  std::mutex mutex_;
  std::map<std::string, PeerService*> groups_;
};

TransportSwitch::TransportSwitch() : impl_(std::make_unique<Impl>()) {}
TransportSwitch::~TransportSwitch() = default;

grpc::Service* TransportSwitch::service() {
  return impl_.get();
}

void TransportSwitch::Expect(std::string cluster, std::function<void(const ForeignCall&)> on_foreign) {
  impl_->Expect(std::move(cluster), std::move(on_foreign));
}

void TransportSwitch::Add(const std::string& group, PeerService* service) {
  impl_->Add(group, service);
}

}  // namespace terrane::replication
