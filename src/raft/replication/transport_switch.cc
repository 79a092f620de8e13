#include "raft/replication/transport_switch.h"

#include <map>
#include <optional>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "net/rpc/role_calls.h"
#include "raft/replication/peer_service.h"

namespace terrane::replication {

class TransportSwitch::Impl final : public v1::RaftTransport::CallbackService, public frames::FeedReceiver {
 public:
  void Expect(std::string cluster, std::function<void(const ForeignCall&)> on_foreign) {
    cluster_ = std::move(cluster);
    on_foreign_ = std::move(on_foreign);
  }

  void Add(const std::string& group, PeerService* service) {
    const MutexLock lock(mutex_);
    groups_[group] = {service, std::make_shared<rpc::RoleCalls>()};
  }

  void Remove(const std::string& group) {
    MutexLock lock(mutex_);
    const auto removed = groups_.extract(group);
    lock.unlock();
    if (removed) removed.mapped().calls->Close(std::chrono::milliseconds(0));
  }

  std::string_view feed_method() const override { return IncomingFeed::kMethod; }

  Take OpenFeed() override {
    return [this, feed = IncomingFeed()](std::string_view message) mutable {
      if (!feed.Parse(message)) return false;
      if (on_foreign_ && feed.batch().cluster() != cluster_) {
        on_foreign_({feed.batch().cluster(), feed.batch().to(), feed.address()});
      } else if (const std::optional<Group> group = Enter(feed.batch().group())) {
        group->service->TakeBatch(&feed);
        group->calls->End();
      }
      return true;
    };
  }

  grpc::ServerReadReactor<v1::RaftBatch>* Send(grpc::CallbackServerContext* context, v1::RaftBatchSummary*) override {
    if (auto* const refusal = RefuseStranger(context)) return refusal;
    return new IncomingStream([this, context](const v1::RaftBatch& first) -> PeerService* {
      if (!on_foreign_ || first.cluster() == cluster_) return Find(first.group(), context);
      on_foreign_({first.cluster(), first.to(), first.address()});
      return nullptr;
    });
  }
  grpc::ServerWriteReactor<v1::CheckpointChunk>* FetchCheckpoint(grpc::CallbackServerContext* context,
                                                                 const v1::FetchCheckpointRequest* request) override {
    if (PeerService* service = Find(request->group(), context)) return service->FetchCheckpoint(context, request);
    return rpc::RunStream<v1::CheckpointChunk>(context, nullptr, [group = request->group()](auto stream) {
      stream->Finish(FailedPrecondition("there is no replica of ", group, " here"));
    });
  }
  grpc::ServerUnaryReactor* Describe(grpc::CallbackServerContext* context, const v1::DescribeLogRequest* request,
                                     v1::LogReport* report) override {
    PeerService* const service = Find(request->group(), context);
    return service != nullptr ? service->Describe(context, request, report) : Missing(context, request->group());
  }
  grpc::ServerUnaryReactor* ContinueAlone(grpc::CallbackServerContext* context, const v1::ContinueAloneRequest* request,
                                          v1::ContinueAloneResponse* response) override {
    PeerService* const service = Find(request->group(), context);
    return service != nullptr ? service->ContinueAlone(context, request, response) : Missing(context, request->group());
  }

 private:
  static grpc::ServerUnaryReactor* Missing(grpc::CallbackServerContext* context, const std::string& group) {
    return rpc::RunBlocking(context, nullptr, [group](const rpc::Call&) {
      return FailedPrecondition("there is no replica of ", group, " here");
    });
  }

  struct Group {
    PeerService* service = nullptr;
    std::shared_ptr<rpc::RoleCalls> calls;
  };

  // The service lives until the call is ended.
  std::optional<Group> Enter(const std::string& group) {
    const MutexLock lock(mutex_);
    const auto found = groups_.find(group);
    if (found == groups_.end() || !found->second.calls->Begin()) return std::nullopt;
    return found->second;
  }

  // The result lives until the call has ended.
  PeerService* Find(const std::string& name, grpc::CallbackServerContext* context) {
    const std::optional<Group> group = Enter(name);
    if (!group) return nullptr;
    group->calls->EndWith(context);
    return group->service;
  }

  std::string cluster_;
  std::function<void(const ForeignCall&)> on_foreign_;
  Mutex mutex_;
  std::map<std::string, Group> groups_ ABSL_GUARDED_BY(mutex_);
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

void TransportSwitch::Remove(const std::string& group) {
  impl_->Remove(group);
}

}  // namespace terrane::replication
