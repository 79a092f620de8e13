#include "proxy/server/cluster_forwarder.h"

#include "net/rpc/stream.h"
#include "terrane/v1/access.stubs.h"
#include "terrane/v1/cluster.stubs.h"
#include "terrane/v1/disasters.stubs.h"
#include "terrane/v1/jobs.stubs.h"
#include "terrane/v1/nodes.stubs.h"
#include "terrane/v1/placement.stubs.h"
#include "terrane/v1/workload.stubs.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::hours kCheckDeadline{1};

class CollectionsForwarder final : public Forwarder<v1::Collections> {
 public:
  using Forwarder::Forwarder;

  Reactor* Create(Context* context, const v1::CreateCollectionRequest* in, v1::CreateCollectionResponse* out) override {
    return Pass(&Base::Create, context, in, out);
  }
  Reactor* Drop(Context* context, const v1::DropCollectionRequest* in, v1::DropCollectionResponse* out) override {
    return Pass(&Base::Drop, context, in, out);
  }
  Reactor* List(Context* context, const v1::ListCollectionsRequest* in, v1::ListCollectionsResponse* out) override {
    return Pass(&Base::List, context, in, out);
  }
  Reactor* CreateUnsharded(Context* context, const v1::CreateUnshardedRequest* in,
                           v1::CreateCollectionResponse* out) override {
    return Pass(&Base::CreateUnsharded, context, in, out);
  }
  Reactor* Rename(Context* context, const v1::RenameCollectionRequest* in, v1::RenameCollectionResponse* out) override {
    return Pass(&Base::Rename, context, in, out);
  }
  Reactor* Shard(Context* context, const v1::ShardCollectionRequest* in, v1::CreateCollectionResponse* out) override {
    return Pass(&Base::Shard, context, in, out);
  }
  Reactor* Reshard(Context* context, const v1::ReshardRequest* in, v1::ReshardingStatus* out) override {
    return Pass(&Base::Reshard, context, in, out);
  }
  Reactor* SteerResharding(Context* context, const v1::SteerReshardingRequest* in, v1::ReshardingStatus* out) override {
    return Pass(&Base::SteerResharding, context, in, out);
  }
  Reactor* Configure(Context* context, const v1::ConfigureCollectionRequest* in,
                     v1::ConfigureCollectionResponse* out) override {
    return Pass(&Base::Configure, context, in, out);
  }
  Reactor* SetWriteGate(Context* context, const v1::SetWriteGateRequest* in, v1::SetWriteGateResponse* out) override {
    return Pass(&Base::SetWriteGate, context, in, out);
  }
  Reactor* Step(Context* context, const v1::CatalogStepRequest* in, v1::CatalogStepResponse* out) override {
    return Pass(&Base::Step, context, in, out);
  }
  Reactor* RenewStep(Context* context, const v1::RenewStepRequest* in, v1::RenewStepResponse* out) override {
    return Pass(&Base::RenewStep, context, in, out);
  }
  Reactor* ShowResharding(Context* context, const v1::ShowReshardingRequest* in, v1::ReshardingStatus* out) override {
    return Pass(&Base::ShowResharding, context, in, out);
  }
  Reactor* CreateIndex(Context* context, const v1::CreateIndexRequest* in, v1::CreateIndexResponse* out) override {
    return Pass(&Base::CreateIndex, context, in, out);
  }
  Reactor* DropIndex(Context* context, const v1::DropIndexRequest* in, v1::DropIndexResponse* out) override {
    return Pass(&Base::DropIndex, context, in, out);
  }
  Reactor* ListIndexes(Context* context, const v1::ListIndexesRequest* in, v1::ListIndexesResponse* out) override {
    return Pass(&Base::ListIndexes, context, in, out);
  }
};

class ClusterForwarder final : public Forwarder<v1::Cluster> {
 public:
  using Forwarder::Forwarder;

  Reactor* Status(Context* context, const v1::StatusRequest* in, v1::StatusResponse* out) override {
    return Pass(&Base::Status, context, in, out);
  }
  Reactor* ListChunks(Context* context, const v1::ListChunksRequest* in, v1::ListChunksResponse* out) override {
    return Pass(&Base::ListChunks, context, in, out);
  }
  Reactor* Compact(Context* context, const v1::CompactRequest* in, v1::CompactResponse* out) override {
    return Pass(&Base::Compact, context, in, out, /*slow=*/true);
  }
  Reactor* SplitChunk(Context* context, const v1::SplitChunkRequest* in, v1::SplitChunkResponse* out) override {
    return Pass(&Base::SplitChunk, context, in, out, /*slow=*/true);
  }
  Reactor* MoveChunk(Context* context, const v1::MoveChunkRequest* in, v1::MoveChunkResponse* out) override {
    return Pass(&Base::MoveChunk, context, in, out);
  }
  Reactor* ListMigrations(Context* context, const v1::ListMigrationsRequest* in,
                          v1::ListMigrationsResponse* out) override {
    return Pass(&Base::ListMigrations, context, in, out);
  }
  Reactor* ShowMigration(Context* context, const v1::ShowMigrationRequest* in,
                         v1::ShowMigrationResponse* out) override {
    return Pass(&Base::ShowMigration, context, in, out);
  }
  Reactor* AbortMigration(Context* context, const v1::AbortMigrationRequest* in,
                          v1::AbortMigrationResponse* out) override {
    return Pass(&Base::AbortMigration, context, in, out);
  }
  Reactor* PauseMigration(Context* context, const v1::PauseMigrationRequest* in,
                          v1::PauseMigrationResponse* out) override {
    return Pass(&Base::PauseMigration, context, in, out);
  }
  Reactor* DecideMigration(Context* context, const v1::DecideMigrationRequest* in,
                           v1::DecideMigrationResponse* out) override {
    return Pass(&Base::DecideMigration, context, in, out);
  }
  Reactor* ListShards(Context* context, const v1::ListShardsRequest* in, v1::ListShardsResponse* out) override {
    return Pass(&Base::ListShards, context, in, out);
  }
  Reactor* ChangeReplica(Context* context, const v1::ChangeReplicaRequest* in,
                         v1::ChangeReplicaResponse* out) override {
    return Pass(&Base::ChangeReplica, context, in, out);
  }
  Reactor* StepDown(Context* context, const v1::StepDownRequest* in, v1::StepDownResponse* out) override {
    return Pass(&Base::StepDown, context, in, out);
  }
  Reactor* ChangeMetadataNode(Context* context, const v1::ChangeMetadataNodeRequest* in,
                              v1::ChangeMetadataNodeResponse* out) override {
    return Pass(&Base::ChangeMetadataNode, context, in, out);
  }
  Reactor* FinishUpgrade(Context* context, const v1::FinishUpgradeRequest* in,
                         v1::FinishUpgradeResponse* out) override {
    return Pass(&Base::FinishUpgrade, context, in, out);
  }
  Reactor* UpgradeLibraries(Context* context, const v1::UpgradeLibrariesRequest* in,
                            v1::UpgradeLibrariesResponse* out) override {
    return Pass(&Base::UpgradeLibraries, context, in, out);
  }
  Reactor* SetSetting(Context* context, const v1::SetSettingRequest* in, v1::SetSettingResponse* out) override {
    return Pass(&Base::SetSetting, context, in, out);
  }
  Reactor* ListSettings(Context* context, const v1::ListSettingsRequest* in, v1::ListSettingsResponse* out) override {
    return Pass(&Base::ListSettings, context, in, out);
  }

  grpc::ServerWriteReactor<v1::CheckEvent>* Check(Context* context, const v1::CheckRequest* request) override {
    if (Base* const local = LocalFor(*context)) return local->Check(context, request);
    return PassEvents(context, request->collection(),
                      [request](auto& stub, auto* client) { return stub.Check(client, *request); });
  }
  grpc::ServerWriteReactor<v1::CheckEvent>* Verify(Context* context,
                                                   const v1::VerifyCollectionRequest* request) override {
    if (Base* const local = LocalFor(*context)) return local->Verify(context, request);
    return PassEvents(context, request->collection(),
                      [request](auto& stub, auto* client) { return stub.Verify(client, *request); });
  }

 private:
  using BeginEvents =
      std::function<std::unique_ptr<grpc::ClientReader<v1::CheckEvent>>(v1::Cluster::Stub&, grpc::ClientContext*)>;
  grpc::ServerWriteReactor<v1::CheckEvent>* PassEvents(Context* context, const std::string& collection,
                                                       const BeginEvents& begin) {
    return rpc::RunStream<v1::CheckEvent>(context, forwarding().slow, [this, collection, begin](auto stream) {
      bool told = false;  // whether the client has got events, so the check must not start again
      const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* client) {
        client->AddMetadata(rpc::kPassedOnKey, "1");
        const auto reader = begin(*v1::Cluster::NewStub(channel), client);
        v1::CheckEvent event;
        while (reader->Read(&event)) {
          told = true;
          AdminCalls::HideInFinding(stream->call(), collection, &event);
          if (!stream->Write(std::move(event))) client->TryCancel();
        }
        grpc::Status status = reader->Finish();
        if (told && !status.ok()) return grpc::Status(grpc::StatusCode::ABORTED, status.error_message());
        return status;
      };
      stream->Finish(forwarding().metadata->Call(stream->call().DeadlineOr(kCheckDeadline), attempt, kCheckDeadline));
    });
  }
};

class PlacementForwarder final : public Forwarder<v1::Placement> {
 public:
  using Forwarder::Forwarder;

  Reactor* GetPlan(Context* context, const v1::GetPlanRequest* in, v1::PlacementPlan* out) override {
    return Pass(&Base::GetPlan, context, in, out);
  }
  Reactor* ExplainChunk(Context* context, const v1::ExplainChunkRequest* in, v1::ExplainChunkResponse* out) override {
    return Pass(&Base::ExplainChunk, context, in, out);
  }
  Reactor* ListHistory(Context* context, const v1::ListHistoryRequest* in, v1::ListHistoryResponse* out) override {
    return Pass(&Base::ListHistory, context, in, out);
  }
  Reactor* MergeChunks(Context* context, const v1::MergeChunksRequest* in, v1::MergeChunksResponse* out) override {
    return Pass(&Base::MergeChunks, context, in, out);
  }
  Reactor* PinChunk(Context* context, const v1::PinChunkRequest* in, v1::PinChunkResponse* out) override {
    return Pass(&Base::PinChunk, context, in, out);
  }
  Reactor* SetZone(Context* context, const v1::SetZoneRequest* in, v1::SetZoneResponse* out) override {
    return Pass(&Base::SetZone, context, in, out);
  }
  Reactor* ConfigureBalancing(Context* context, const v1::ConfigureBalancingRequest* in,
                              v1::ConfigureBalancingResponse* out) override {
    return Pass(&Base::ConfigureBalancing, context, in, out);
  }
  Reactor* SpreadCollection(Context* context, const v1::SpreadCollectionRequest* in,
                            v1::SpreadCollectionResponse* out) override {
    return Pass(&Base::SpreadCollection, context, in, out);
  }
  Reactor* PlanArrival(Context* context, const v1::PlanArrivalRequest* in, v1::PlanArrivalResponse* out) override {
    return Pass(&Base::PlanArrival, context, in, out);
  }
  Reactor* TagShard(Context* context, const v1::TagShardRequest* in, v1::TagShardResponse* out) override {
    return Pass(&Base::TagShard, context, in, out);
  }
  Reactor* DrainShards(Context* context, const v1::DrainShardsRequest* in, v1::PlacementPlan* out) override {
    return Pass(&Base::DrainShards, context, in, out);
  }
  Reactor* ConsolidateShards(Context* context, const v1::ConsolidateShardsRequest* in,
                             v1::PlacementPlan* out) override {
    return Pass(&Base::ConsolidateShards, context, in, out);
  }
  Reactor* RemoveShard(Context* context, const v1::RemoveShardRequest* in, v1::RemoveShardResponse* out) override {
    return Pass(&Base::RemoveShard, context, in, out);
  }
};

class NodesForwarder final : public Forwarder<v1::Nodes> {
 public:
  using Forwarder::Forwarder;

  Reactor* List(Context* context, const v1::ListNodesRequest* in, v1::ListNodesResponse* out) override {
    return Pass(&Base::List, context, in, out);
  }
  Reactor* GetPlan(Context* context, const v1::GetNodePlanRequest* in, v1::NodePlan* out) override {
    return Pass(&Base::GetPlan, context, in, out);
  }
  Reactor* ListHistory(Context* context, const v1::ListNodeHistoryRequest* in,
                       v1::ListNodeHistoryResponse* out) override {
    return Pass(&Base::ListHistory, context, in, out);
  }
  Reactor* Retire(Context* context, const v1::RetireNodesRequest* in, v1::NodePlan* out) override {
    return Pass(&Base::Retire, context, in, out);
  }
  Reactor* Maintain(Context* context, const v1::MaintainNodeRequest* in, v1::MaintainNodeResponse* out) override {
    return Pass(&Base::Maintain, context, in, out);
  }
};

class JobsForwarder final : public Forwarder<v1::Jobs> {
 public:
  using Forwarder::Forwarder;

  Reactor* List(Context* context, const v1::ListJobsRequest* in, v1::ListJobsResponse* out) override {
    return Pass(&Base::List, context, in, out);
  }
  Reactor* MoveShard(Context* context, const v1::MoveShardRequest* in, v1::MoveShardResponse* out) override {
    return Pass(&Base::MoveShard, context, in, out);
  }
  Reactor* Steer(Context* context, const v1::SteerJobRequest* in, v1::JobInfo* out) override {
    return Pass(&Base::Steer, context, in, out);
  }
  Reactor* ScheduleBackup(Context* context, const v1::ScheduleBackupRequest* in,
                          v1::ScheduleBackupResponse* out) override {
    return Pass(&Base::ScheduleBackup, context, in, out);
  }
  Reactor* LeaseBackup(Context* context, const v1::LeaseBackupRequest* in, v1::LeaseBackupResponse* out) override {
    return Pass(&Base::LeaseBackup, context, in, out);
  }
  Reactor* AskForBackup(Context* context, const v1::AskForBackupRequest* in, v1::AskForBackupResponse* out) override {
    return Pass(&Base::AskForBackup, context, in, out);
  }
};

class LossesForwarder final : public Forwarder<v1::Losses> {
 public:
  using Forwarder::Forwarder;

  Reactor* List(Context* context, const v1::ListLossesRequest* in, v1::ListLossesResponse* out) override {
    return Pass(&Base::List, context, in, out);
  }
  Reactor* ForceRollback(Context* context, const v1::ForceRollbackRequest* in, v1::ChangeLossResponse* out) override {
    return Pass(&Base::ForceRollback, context, in, out);
  }
  Reactor* Advance(Context* context, const v1::AdvanceLostChunksRequest* in, v1::ChangeLossResponse* out) override {
    return Pass(&Base::Advance, context, in, out);
  }
  Reactor* Dismiss(Context* context, const v1::DismissLossRequest* in, v1::ChangeLossResponse* out) override {
    return Pass(&Base::Dismiss, context, in, out);
  }
};

class UsersForwarder final : public Forwarder<v1::Users> {
 public:
  using Forwarder::Forwarder;

  Reactor* Create(Context* context, const v1::CreateUserRequest* in, v1::UserChangeResponse* out) override {
    return Pass(&Base::Create, context, in, out);
  }
  Reactor* Update(Context* context, const v1::UpdateUserRequest* in, v1::UserChangeResponse* out) override {
    return Pass(&Base::Update, context, in, out);
  }
  Reactor* Drop(Context* context, const v1::DropUserRequest* in, v1::UserChangeResponse* out) override {
    return Pass(&Base::Drop, context, in, out);
  }
  Reactor* List(Context* context, const v1::ListUsersRequest* in, v1::ListUsersResponse* out) override {
    return Pass(&Base::List, context, in, out);
  }
  Reactor* ChangeRole(Context* context, const v1::ChangeRoleRequest* in, v1::UserChangeResponse* out) override {
    return Pass(&Base::ChangeRole, context, in, out);
  }
  Reactor* ListRoles(Context* context, const v1::ListRolesRequest* in, v1::ListRolesResponse* out) override {
    return Pass(&Base::ListRoles, context, in, out);
  }
};

class WorkloadForwarder final : public Forwarder<v1::Workload> {
 public:
  using Forwarder::Forwarder;

  Reactor* ListQueries(Context* context, const v1::ListQueriesRequest* in, v1::ListQueriesResponse* out) override {
    return Pass(&Base::ListQueries, context, in, out);
  }
  Reactor* ResetQueries(Context* context, const v1::ResetQueriesRequest* in, v1::ResetQueriesResponse* out) override {
    return Pass(&Base::ResetQueries, context, in, out);
  }
  Reactor* ListIndexUses(Context* context, const v1::ListIndexUsesRequest* in,
                         v1::ListIndexUsesResponse* out) override {
    return Pass(&Base::ListIndexUses, context, in, out);
  }
  Reactor* GetLoad(Context* context, const v1::GetLoadRequest* in, v1::GetLoadResponse* out) override {
    return Pass(&Base::GetLoad, context, in, out);
  }
  Reactor* BlockQuery(Context* context, const v1::BlockQueryRequest* in, v1::BlockQueryResponse* out) override {
    return Pass(&Base::BlockQuery, context, in, out);
  }
  Reactor* UnblockQuery(Context* context, const v1::UnblockQueryRequest* in, v1::UnblockQueryResponse* out) override {
    return Pass(&Base::UnblockQuery, context, in, out);
  }
  Reactor* ListQueryBlocks(Context* context, const v1::ListQueryBlocksRequest* in,
                           v1::ListQueryBlocksResponse* out) override {
    return Pass(&Base::ListQueryBlocks, context, in, out);
  }
};

// This service and the next need no worker, so they answer also while the metadata service does not.
class LoginService final : public Forwarder<v1::Login> {
 public:
  using Forwarder::Forwarder;

  Reactor* Start(Context* context, const v1::StartLoginRequest* in, v1::StartLoginResponse* out) override {
    return Run(context, in, out, nullptr);
  }
  Reactor* Finish(Context* context, const v1::FinishLoginRequest* in, v1::FinishLoginResponse* out) override {
    return Run(context, in, out, nullptr);
  }
  Reactor* WhoAmI(Context* context, const v1::WhoAmIRequest* in, v1::WhoAmIResponse* out) override {
    return Run(context, in, out, nullptr);
  }
};

class OperationsService final : public Forwarder<v1::Operations> {
 public:
  using Forwarder::Forwarder;

  Reactor* List(Context* context, const v1::ListOperationsRequest* in, v1::ListOperationsResponse* out) override {
    return Run(context, in, out, nullptr);
  }
  Reactor* Cancel(Context* context, const v1::CancelOperationRequest* in, v1::CancelOperationResponse* out) override {
    return Run(context, in, out, nullptr);
  }
};

}  // namespace

std::vector<std::unique_ptr<grpc::Service>> MakeClusterForwarders(const Forwarding& forwarding) {
  std::vector<std::unique_ptr<grpc::Service>> services;
  services.push_back(std::make_unique<CollectionsForwarder>(forwarding));
  services.push_back(std::make_unique<ClusterForwarder>(forwarding));
  services.push_back(std::make_unique<PlacementForwarder>(forwarding));
  services.push_back(std::make_unique<NodesForwarder>(forwarding));
  services.push_back(std::make_unique<JobsForwarder>(forwarding));
  services.push_back(std::make_unique<LossesForwarder>(forwarding));
  services.push_back(std::make_unique<UsersForwarder>(forwarding));
  services.push_back(std::make_unique<WorkloadForwarder>(forwarding));
  services.push_back(std::make_unique<LoginService>(forwarding));
  services.push_back(std::make_unique<OperationsService>(forwarding));
  return services;
}

}  // namespace terrane::proxy
