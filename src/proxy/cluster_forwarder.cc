#include "proxy/cluster_forwarder.h"

#include "common/status.h"
#include "proxy/entrance.h"
#include "rpc/stream.h"
#include "rpc/unary.h"
#include "terrane/v1/cluster.grpc.pb.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::seconds kDefaultDeadline{30};
constexpr std::chrono::hours kCheckDeadline{1};
constexpr std::chrono::hours kSplitDeadline{1};  // it reads the whole chunk
constexpr std::chrono::seconds kAttemptTimeout{5};
constexpr std::chrono::hours kAllTheTime{24 * 365};  // so only the deadline limits the call

bool IsPassedOn(const grpc::CallbackServerContext& context) {
  return context.client_metadata().contains(kPassedOnKey);
}

template <typename Service>
Service* FindService(const std::vector<grpc::Service*>& services) {
  for (grpc::Service* service : services) {
    if (auto* found = dynamic_cast<Service*>(service)) return found;
  }
  return nullptr;
}

// Whether a request may be sent again when its outcome is unknown.
enum class Repeat { kAlways, kNever };

template <typename Service, typename Request, typename Response>
grpc::ServerUnaryReactor* Forward(rpc::LeaderClient* metadata, Executor* executor, grpc::CallbackServerContext* context,
                                  const Request* request, Response* response,
                                  grpc::Status (Service::StubInterface::*method)(grpc::ClientContext*, const Request&,
                                                                                 Response*),
                                  Repeat repeat, std::chrono::seconds otherwise = kDefaultDeadline,
                                  const std::function<void(Response*)>& complete = nullptr) {
  return rpc::RunBlocking(context, executor, [=](const rpc::Call& call) {
    const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* client) {
      response->Clear();
      client->AddMetadata(kPassedOnKey, "1");
      const auto stub = Service::NewStub(channel);
      return (static_cast<typename Service::StubInterface*>(stub.get())->*method)(client, *request, response);
    };
    // A request that must not be repeated may use all the time until the deadline.
    const MonotonicTime deadline = call.DeadlineOr(otherwise);
    absl::Status status = metadata->Call(deadline, attempt, repeat == Repeat::kAlways ? kAttemptTimeout : kAllTheTime,
                                         repeat == Repeat::kAlways);
    if (status.ok() && complete) complete(response);
    return status;
  });
}

class CollectionsForwarder final : public v1::Collections::CallbackService {
 public:
  CollectionsForwarder(rpc::LeaderClient* metadata, Executor* executor, v1::Collections::CallbackService* local)
      : metadata_(metadata), executor_(executor), local_(local) {}

  grpc::ServerUnaryReactor* Create(grpc::CallbackServerContext* context, const v1::CreateCollectionRequest* request,
                                   v1::CreateCollectionResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->Create(context, request, response);
    return Forward<v1::Collections>(metadata_, executor_, context, request, response,
                                    &v1::Collections::StubInterface::Create, ById(request->request_id()));
  }
  grpc::ServerUnaryReactor* Drop(grpc::CallbackServerContext* context, const v1::DropCollectionRequest* request,
                                 v1::DropCollectionResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->Drop(context, request, response);
    return Forward<v1::Collections>(metadata_, executor_, context, request, response,
                                    &v1::Collections::StubInterface::Drop, ById(request->request_id()));
  }
  grpc::ServerUnaryReactor* List(grpc::CallbackServerContext* context, const v1::ListCollectionsRequest* request,
                                 v1::ListCollectionsResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->List(context, request, response);
    return Forward<v1::Collections>(metadata_, executor_, context, request, response,
                                    &v1::Collections::StubInterface::List, Repeat::kAlways);
  }
  grpc::ServerUnaryReactor* CreateUnsharded(grpc::CallbackServerContext* context,
                                            const v1::CreateUnshardedRequest* request,
                                            v1::CreateCollectionResponse* response) override {
    return Pass(context, request, response, &v1::Collections::CallbackService::CreateUnsharded,
                &v1::Collections::StubInterface::CreateUnsharded);
  }
  grpc::ServerUnaryReactor* Rename(grpc::CallbackServerContext* context, const v1::RenameCollectionRequest* request,
                                   v1::RenameCollectionResponse* response) override {
    return Pass(context, request, response, &v1::Collections::CallbackService::Rename,
                &v1::Collections::StubInterface::Rename);
  }
  grpc::ServerUnaryReactor* Shard(grpc::CallbackServerContext* context, const v1::ShardCollectionRequest* request,
                                  v1::CreateCollectionResponse* response) override {
    return Pass(context, request, response, &v1::Collections::CallbackService::Shard,
                &v1::Collections::StubInterface::Shard);
  }
  grpc::ServerUnaryReactor* CreateIndex(grpc::CallbackServerContext* context, const v1::CreateIndexRequest* request,
                                        v1::CreateIndexResponse* response) override {
    return Pass(context, request, response, &v1::Collections::CallbackService::CreateIndex,
                &v1::Collections::StubInterface::CreateIndex);
  }
  grpc::ServerUnaryReactor* DropIndex(grpc::CallbackServerContext* context, const v1::DropIndexRequest* request,
                                      v1::DropIndexResponse* response) override {
    return Pass(context, request, response, &v1::Collections::CallbackService::DropIndex,
                &v1::Collections::StubInterface::DropIndex);
  }
  grpc::ServerUnaryReactor* ListIndexes(grpc::CallbackServerContext* context, const v1::ListIndexesRequest* request,
                                        v1::ListIndexesResponse* response) override {
    return Pass(context, request, response, &v1::Collections::CallbackService::ListIndexes,
                &v1::Collections::StubInterface::ListIndexes);
  }

 private:
  template <typename Request, typename Response>
  grpc::ServerUnaryReactor* Pass(
      grpc::CallbackServerContext* context, const Request* request, Response* response,
      grpc::ServerUnaryReactor* (v1::Collections::CallbackService::*here)(grpc::CallbackServerContext*, const Request*,
                                                                          Response*),
      grpc::Status (v1::Collections::StubInterface::*there)(grpc::ClientContext*, const Request&, Response*)) {
    if (local_ != nullptr && IsPassedOn(*context)) return (local_->*here)(context, request, response);
    Repeat repeat = Repeat::kAlways;
    if constexpr (requires { request->request_id(); }) repeat = ById(request->request_id());
    return Forward<v1::Collections>(metadata_, executor_, context, request, response, there, repeat);
  }
  static Repeat ById(const std::string& request_id) { return request_id.empty() ? Repeat::kNever : Repeat::kAlways; }
  rpc::LeaderClient* const metadata_;
  Executor* const executor_;
  v1::Collections::CallbackService* const local_;
};

class ClusterForwarder final : public v1::Cluster::CallbackService {
 public:
  ClusterForwarder(rpc::LeaderClient* metadata, Executor* executor, Executor* slow, v1::Cluster::CallbackService* local,
                   std::function<void(v1::StatusResponse*)> complete_status)
      : metadata_(metadata),
        executor_(executor),
        slow_(slow),
        local_(local),
        complete_status_(std::move(complete_status)) {}

  grpc::ServerUnaryReactor* Status(grpc::CallbackServerContext* context, const v1::StatusRequest* request,
                                   v1::StatusResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->Status(context, request, response);
    return Forward<v1::Cluster>(metadata_, executor_, context, request, response, &v1::Cluster::StubInterface::Status,
                                Repeat::kAlways, kDefaultDeadline, complete_status_);
  }
  grpc::ServerUnaryReactor* ListChunks(grpc::CallbackServerContext* context, const v1::ListChunksRequest* request,
                                       v1::ListChunksResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->ListChunks(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::ListChunks);
  }
  grpc::ServerUnaryReactor* SplitChunk(grpc::CallbackServerContext* context, const v1::SplitChunkRequest* request,
                                       v1::SplitChunkResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->SplitChunk(context, request, response);
    return Forward<v1::Cluster>(metadata_, slow_, context, request, response, &v1::Cluster::StubInterface::SplitChunk,
                                Repeat::kNever, kSplitDeadline);
  }
  grpc::ServerUnaryReactor* MoveChunk(grpc::CallbackServerContext* context, const v1::MoveChunkRequest* request,
                                      v1::MoveChunkResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->MoveChunk(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::MoveChunk,
                request->request_id().empty() ? Repeat::kNever : Repeat::kAlways);
  }
  grpc::ServerUnaryReactor* ListMigrations(grpc::CallbackServerContext* context,
                                           const v1::ListMigrationsRequest* request,
                                           v1::ListMigrationsResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->ListMigrations(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::ListMigrations);
  }
  grpc::ServerUnaryReactor* ShowMigration(grpc::CallbackServerContext* context, const v1::ShowMigrationRequest* request,
                                          v1::ShowMigrationResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->ShowMigration(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::ShowMigration);
  }
  // A repeated request has no further effect.
  grpc::ServerUnaryReactor* AbortMigration(grpc::CallbackServerContext* context,
                                           const v1::AbortMigrationRequest* request,
                                           v1::AbortMigrationResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->AbortMigration(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::AbortMigration);
  }
  grpc::ServerUnaryReactor* SetSetting(grpc::CallbackServerContext* context, const v1::SetSettingRequest* request,
                                       v1::SetSettingResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->SetSetting(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::SetSetting);
  }
  grpc::ServerUnaryReactor* ListSettings(grpc::CallbackServerContext* context, const v1::ListSettingsRequest* request,
                                         v1::ListSettingsResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->ListSettings(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::ListSettings);
  }
  grpc::ServerUnaryReactor* ListShards(grpc::CallbackServerContext* context, const v1::ListShardsRequest* request,
                                       v1::ListShardsResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->ListShards(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::ListShards);
  }

  grpc::ServerUnaryReactor* ChangeReplica(grpc::CallbackServerContext* context, const v1::ChangeReplicaRequest* request,
                                          v1::ChangeReplicaResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->ChangeReplica(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::ChangeReplica);
  }
  grpc::ServerUnaryReactor* ChangeMetadataNode(grpc::CallbackServerContext* context,
                                               const v1::ChangeMetadataNodeRequest* request,
                                               v1::ChangeMetadataNodeResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->ChangeMetadataNode(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::ChangeMetadataNode);
  }
  // Waits for all shards, so it may take longer than other calls.
  grpc::ServerUnaryReactor* FinishUpgrade(grpc::CallbackServerContext* context, const v1::FinishUpgradeRequest* request,
                                          v1::FinishUpgradeResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->FinishUpgrade(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::FinishUpgrade, Repeat::kNever);
  }
  grpc::ServerUnaryReactor* StepDown(grpc::CallbackServerContext* context, const v1::StepDownRequest* request,
                                     v1::StepDownResponse* response) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->StepDown(context, request, response);
    return Pass(context, request, response, &v1::Cluster::StubInterface::StepDown, Repeat::kNever);
  }

  grpc::ServerWriteReactor<v1::CheckEvent>* Check(grpc::CallbackServerContext* context,
                                                  const v1::CheckRequest* request) override {
    if (local_ != nullptr && IsPassedOn(*context)) return local_->Check(context, request);
    return rpc::RunStream<v1::CheckEvent>(context, slow_, [this, request](auto stream) {
      bool told = false;  // whether the client has got events, so the check must not start again
      const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* client) {
        client->AddMetadata(kPassedOnKey, "1");
        const auto reader = v1::Cluster::NewStub(channel)->Check(client, *request);
        v1::CheckEvent event;
        while (reader->Read(&event)) {
          told = true;
          if (!stream->Write(std::move(event))) client->TryCancel();
        }
        grpc::Status status = reader->Finish();
        if (told && !status.ok()) return grpc::Status(grpc::StatusCode::ABORTED, status.error_message());
        return status;
      };
      stream->Finish(metadata_->Call(stream->call().DeadlineOr(kCheckDeadline), attempt, kCheckDeadline));
    });
  }

 private:
  template <typename Request, typename Response>
  grpc::ServerUnaryReactor* Pass(grpc::CallbackServerContext* context, const Request* request, Response* response,
                                 grpc::Status (v1::Cluster::StubInterface::*method)(grpc::ClientContext*,
                                                                                    const Request&, Response*),
                                 Repeat repeat = Repeat::kAlways) {
    return Forward<v1::Cluster>(metadata_, executor_, context, request, response, method, repeat);
  }
  rpc::LeaderClient* const metadata_;
  Executor* const executor_;
  Executor* const slow_;
  v1::Cluster::CallbackService* const local_;
  const std::function<void(v1::StatusResponse*)> complete_status_;
};

}  // namespace

std::vector<std::unique_ptr<grpc::Service>> MakeClusterForwarders(
    rpc::LeaderClient* metadata, Executor* executor, Executor* slow, const std::vector<grpc::Service*>& local,
    std::function<void(v1::StatusResponse*)> complete_status) {
  std::vector<std::unique_ptr<grpc::Service>> services;
  services.push_back(
      std::make_unique<CollectionsForwarder>(metadata, executor, FindService<v1::Collections::CallbackService>(local)));
  services.push_back(std::make_unique<ClusterForwarder>(
      metadata, executor, slow, FindService<v1::Cluster::CallbackService>(local), std::move(complete_status)));
  return services;
}

}  // namespace terrane::proxy
