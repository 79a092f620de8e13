#include "metadata/server/cluster_service.h"

#include <atomic>
#include <functional>
#include <mutex>

#include "cluster/access/login_mode.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/certificate_setting.h"
#include "common/limits/compatibility.h"
#include "common/limits/request_settings.h"
#include "common/runtime/executor.h"
#include "metadata/catalog/collection_backend.h"
#include "metadata/catalog/collection_changes.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/catalog/collection_list.h"
#include "metadata/catalog/index_frontend.h"
#include "metadata/catalog/library_upgrade.h"
#include "metadata/catalog/options_frontend.h"
#include "metadata/catalog/step_keeper.h"
#include "metadata/catalog/write_gate_frontend.h"
#include "metadata/compact_frontend.h"
#include "metadata/health/check.h"
#include "metadata/health/health_watch.h"
#include "metadata/health/last_backup.h"
#include "metadata/health/status_report.h"
#include "metadata/health/verify_replicas.h"
#include "metadata/jobs/jobs_service.h"
#include "metadata/levels.h"
#include "metadata/node.h"
#include "metadata/node_changes.h"
#include "metadata/nodes/heartbeat_service.h"
#include "metadata/nodes/node_survey.h"
#include "metadata/nodes/nodes_service.h"
#include "metadata/placement/chunk_frontend.h"
#include "metadata/placement/copies.h"
#include "metadata/placement/loss_service.h"
#include "metadata/replica_frontend.h"
#include "metadata/reshard/reshard_frontend.h"
#include "metadata/server/catalog_service.h"
#include "metadata/server/placement_service.h"
#include "metadata/server/user_service.h"
#include "metadata/server/workload_service.h"
#include "metadata/settings.h"
#include "net/rpc/peer_bindings.h"
#include "net/rpc/stream.h"
#include "net/rpc/unary.h"
#include "terrane/v1/cluster.stubs.h"

namespace terrane::metadata {
namespace {

constexpr int kThreads = 12;
constexpr int kSlowThreads = 8;  // for calls that read whole chunks
constexpr std::chrono::seconds kDefaultDeadline(30);
constexpr std::chrono::hours kCheckDeadline(24);
constexpr std::chrono::hours kSplitDeadline(1);

template <typename T>
absl::Status Fill(absl::StatusOr<T> answer, T* response) {
  if (!answer.ok()) return std::move(answer).status();
  *response = *std::move(answer);
  return absl::OkStatus();
}

class CollectionsService final : public v1::Collections::CallbackService {
 public:
  CollectionsService(Node* node, CollectionBackend* backend, rpc::ChannelPool* pool, Executor* executor)
      : node_(*node), backend_(*backend), pool_(pool), executor_(executor), steps_(node, &backend->indexes(), pool) {}
  StepKeeper& steps() { return steps_; }

  grpc::ServerUnaryReactor* Create(grpc::CallbackServerContext* context, const v1::CreateCollectionRequest* request,
                                   v1::CreateCollectionResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      TERRANE_RETURN_IF_ERROR(MakeWay(call, request->name(), /*wants_bare=*/false));
      return Fill(CreateCollection(node_, backend_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* Drop(grpc::CallbackServerContext* context, const v1::DropCollectionRequest* request,
                                 v1::DropCollectionResponse*) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return DropCollection(node_, *request, call.DeadlineOr(kDefaultDeadline));
    });
  }
  grpc::ServerUnaryReactor* List(grpc::CallbackServerContext* context, const v1::ListCollectionsRequest* request,
                                 v1::ListCollectionsResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(ListCollections(node_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* CreateUnsharded(grpc::CallbackServerContext* context,
                                            const v1::CreateUnshardedRequest* request,
                                            v1::CreateCollectionResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      if (request->step() == 0) TERRANE_RETURN_IF_ERROR(MakeWay(call, request->name(), request->writer() == 0));
      return Fill(metadata::CreateUnsharded(node_, backend_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* Rename(grpc::CallbackServerContext* context, const v1::RenameCollectionRequest* request,
                                   v1::RenameCollectionResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      if (!request->replace()) TERRANE_RETURN_IF_ERROR(MakeWay(call, request->to(), /*wants_bare=*/false));
      return Fill(RenameCollection(node_, backend_.indexes(), *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* Shard(grpc::CallbackServerContext* context, const v1::ShardCollectionRequest* request,
                                  v1::CreateCollectionResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(ShardCollection(node_, backend_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* Reshard(grpc::CallbackServerContext* context, const v1::ReshardRequest* request,
                                    v1::ReshardingStatus* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      TERRANE_RETURN_IF_ERROR(steps_.UndoIndexesOf(request->name(), call.DeadlineOr(kDefaultDeadline)));
      return Fill(StartResharding(node_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* SteerResharding(grpc::CallbackServerContext* context,
                                            const v1::SteerReshardingRequest* request,
                                            v1::ReshardingStatus* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(metadata::SteerResharding(node_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* ShowResharding(grpc::CallbackServerContext* context,
                                           const v1::ShowReshardingRequest* request,
                                           v1::ReshardingStatus* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(
          metadata::ShowResharding(node_, backend_.resharder(), request->name(), call.DeadlineOr(kDefaultDeadline)),
          response);
    });
  }
  grpc::ServerUnaryReactor* CreateIndex(grpc::CallbackServerContext* context, const v1::CreateIndexRequest* request,
                                        v1::CreateIndexResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(metadata::CreateIndex(node_, pool_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* DropIndex(grpc::CallbackServerContext* context, const v1::DropIndexRequest* request,
                                      v1::DropIndexResponse*) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return metadata::DropIndex(node_, backend_.indexes(), *request, call.DeadlineOr(kDefaultDeadline));
    });
  }
  grpc::ServerUnaryReactor* SetWriteGate(grpc::CallbackServerContext* context, const v1::SetWriteGateRequest* request,
                                         v1::SetWriteGateResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(metadata::SetWriteGate(node_, backend_.indexes(), *request, call.DeadlineOr(kDefaultDeadline)),
                  response);
    });
  }
  grpc::ServerUnaryReactor* Configure(grpc::CallbackServerContext* context,
                                      const v1::ConfigureCollectionRequest* request,
                                      v1::ConfigureCollectionResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      if (request->create() && request->step() == 0)
        TERRANE_RETURN_IF_ERROR(MakeWay(call, request->name(), /*wants_bare=*/false));
      return Fill(ConfigureCollection(node_, backend_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* ListIndexes(grpc::CallbackServerContext* context, const v1::ListIndexesRequest* request,
                                        v1::ListIndexesResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(metadata::ListIndexes(node_, backend_.indexes(), *request, call.DeadlineOr(kDefaultDeadline)),
                  response);
    });
  }

  grpc::ServerUnaryReactor* Step(grpc::CallbackServerContext* context, const v1::CatalogStepRequest* request,
                                 v1::CatalogStepResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return steps_.Serve(*request, response, call.DeadlineOr(kDefaultDeadline));
    });
  }
  // On no worker, so that busy ones end no lease.
  grpc::ServerUnaryReactor* RenewStep(grpc::CallbackServerContext* context, const v1::RenewStepRequest* request,
                                      v1::RenewStepResponse* response) override {
    return rpc::RunBlocking(context, nullptr, [=, this](const rpc::Call&) {
      TERRANE_RETURN_IF_ERROR(steps_.Renew(request->step()));
      *response = node_.Read([&](const State& state) { return node_.restores().Hear(state, *request); });
      return absl::OkStatus();
    });
  }

 private:
  absl::Status MakeWay(const rpc::Call& call, const std::string& name, bool wants_bare) {
    return steps_.MakeWay(name, wants_bare, call.DeadlineOr(kDefaultDeadline));
  }

  Node& node_;
  CollectionBackend& backend_;
  rpc::ChannelPool* const pool_;
  Executor* const executor_;
  StepKeeper steps_;
};

class ClusterRpc final : public v1::Cluster::CallbackService {
 public:
  ClusterRpc(Node* node, ChunkFrontend* chunks, BalancerLoop* balancer, const NodeLoop* nodes,
             const IndexBackend* indexes, rpc::ChannelPool* pool, Executor* executor, Executor* slow)
      : node_(*node),
        pool_(pool),
        indexes_(*indexes),
        chunks_(*chunks),
        balancer_(*balancer),
        nodes_(*nodes),
        replicas_(node, pool),
        executor_(executor),
        slow_(slow) {}

  HealthWatch& health() { return health_; }
  // `pool`: as for MakeStatusReport.
  v1::StatusResponse Report(rpc::ChannelPool* pool) {
    std::vector<std::string> warnings = nodes_.Waits();
    for (std::string& warning : balancer_.Warnings()) warnings.push_back(std::move(warning));
    if (std::string old = node_.Read(WarningOfOldLibraries); !old.empty()) warnings.push_back(std::move(old));
    return MakeStatusReport(node_, chunks_.coordinator(), health_, pool, warnings);
  }
  void Cancel() {
    cancelled_ = true;
    replicas_.Cancel();
  }

  grpc::ServerUnaryReactor* Status(grpc::CallbackServerContext* context, const v1::StatusRequest*,
                                   v1::StatusResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      TERRANE_RETURN_IF_ERROR(node_.Barrier(call.DeadlineOr(kDefaultDeadline)));
      node_.AwaitFirstShard(call.DeadlineOr(kDefaultDeadline));
      *response = Report(pool_);
      return absl::OkStatus();
    });
  }
  grpc::ServerUnaryReactor* ListChunks(grpc::CallbackServerContext* context, const v1::ListChunksRequest* request,
                                       v1::ListChunksResponse* response) override {
    return Chunks(context, request, response, &ChunkFrontend::List);
  }
  grpc::ServerUnaryReactor* SplitChunk(grpc::CallbackServerContext* context, const v1::SplitChunkRequest* request,
                                       v1::SplitChunkResponse* response) override {
    return rpc::RunBlocking(context, slow_, [=, this](const rpc::Call& call) {
      return Fill(chunks_.Split(*request, call.DeadlineOr(kSplitDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* MoveChunk(grpc::CallbackServerContext* context, const v1::MoveChunkRequest* request,
                                      v1::MoveChunkResponse* response) override {
    return Chunks(context, request, response, &ChunkFrontend::Move);
  }
  grpc::ServerUnaryReactor* ListMigrations(grpc::CallbackServerContext* context,
                                           const v1::ListMigrationsRequest* request,
                                           v1::ListMigrationsResponse* response) override {
    return Chunks(context, request, response, &ChunkFrontend::ListMigrations);
  }
  grpc::ServerUnaryReactor* ShowMigration(grpc::CallbackServerContext* context, const v1::ShowMigrationRequest* request,
                                          v1::ShowMigrationResponse* response) override {
    return Chunks(context, request, response, &ChunkFrontend::ShowMigration);
  }
  grpc::ServerUnaryReactor* AbortMigration(grpc::CallbackServerContext* context,
                                           const v1::AbortMigrationRequest* request,
                                           v1::AbortMigrationResponse* response) override {
    return Chunks(context, request, response, &ChunkFrontend::AbortMigration);
  }
  grpc::ServerUnaryReactor* PauseMigration(grpc::CallbackServerContext* context,
                                           const v1::PauseMigrationRequest* request,
                                           v1::PauseMigrationResponse* response) override {
    return Chunks(context, request, response, &ChunkFrontend::PauseMigration);
  }
  grpc::ServerUnaryReactor* DecideMigration(grpc::CallbackServerContext* context,
                                            const v1::DecideMigrationRequest* request,
                                            v1::DecideMigrationResponse* response) override {
    return Chunks(context, request, response, &ChunkFrontend::DecideMigration);
  }

  grpc::ServerUnaryReactor* ListShards(grpc::CallbackServerContext* context, const v1::ListShardsRequest*,
                                       v1::ListShardsResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.Barrier(call.DeadlineOr(kDefaultDeadline)));
      std::map<std::string, int64_t> chunks;
      node_.Read([&](const State& state) {
        for (const auto& [name, shard] : state.shards()) *response->add_shards() = shard;
        for (std::string& name : ShardsThatTakeChunks(state)) response->add_take_chunks(std::move(name));
        chunks = state.ChunksOfShards();
      });
      for (auto& shard : *response->mutable_shards()) {
        node_.registry().Describe(&shard);
        shard.mutable_statistics()->set_chunks(chunks[shard.name()]);
      }
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* ChangeReplica(grpc::CallbackServerContext* context, const v1::ChangeReplicaRequest* request,
                                          v1::ChangeReplicaResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(replicas_.ChangeReplica(*request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* StepDown(grpc::CallbackServerContext* context, const v1::StepDownRequest* request,
                                     v1::StepDownResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(replicas_.StepDown(*request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }

  grpc::ServerUnaryReactor* ChangeMetadataNode(grpc::CallbackServerContext* context,
                                               const v1::ChangeMetadataNodeRequest* request,
                                               v1::ChangeMetadataNodeResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(metadata::ChangeMetadataNode(node_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* FinishUpgrade(grpc::CallbackServerContext* context, const v1::FinishUpgradeRequest* request,
                                          v1::FinishUpgradeResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(metadata::FinishUpgrade(node_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }
  grpc::ServerUnaryReactor* UpgradeLibraries(grpc::CallbackServerContext* context,
                                             const v1::UpgradeLibrariesRequest* request,
                                             v1::UpgradeLibrariesResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(metadata::UpgradeLibraries(node_, indexes_, pool_, *request, call.DeadlineOr(kDefaultDeadline)),
                  response);
    });
  }

  grpc::ServerWriteReactor<v1::CheckEvent>* Check(grpc::CallbackServerContext* context,
                                                  const v1::CheckRequest* request) override {
    return rpc::RunStream<v1::CheckEvent>(
        context, slow_, [this, request = *request](std::shared_ptr<rpc::ServerStream<v1::CheckEvent>> stream) {
          const MonotonicTime deadline = stream->call().DeadlineOr(kCheckDeadline);
          const absl::Status status = RunCheck(
              node_, request, deadline, [&] { return cancelled_ || stream->cancelled(); },
              [&](v1::CheckEvent event) { return stream->Write(std::move(event)); });
          // kUnavailable tells the client to try another node.
          stream->Finish(absl::IsCancelled(status) && cancelled_ ? Unavailable("shutting down") : status);
        });
  }

  grpc::ServerWriteReactor<v1::CheckEvent>* Verify(grpc::CallbackServerContext* context,
                                                   const v1::VerifyCollectionRequest* request) override {
    return rpc::RunStream<v1::CheckEvent>(
        context, slow_, [this, request = *request](std::shared_ptr<rpc::ServerStream<v1::CheckEvent>> stream) {
          // Two repairs could take two replicas of one shard at once.
          std::unique_lock repairing(repair_mutex_, std::defer_lock);
          if (request.repair() && !repairing.try_lock())
            return stream->Finish(FailedPrecondition("another verification with --repair is running"));
          const absl::Status status = VerifyReplicas(
              node_, pool_, request, stream->call().DeadlineOr(kCheckDeadline),
              [&] { return cancelled_ || stream->cancelled(); },
              [&](v1::CheckEvent event) { stream->Write(std::move(event)); });
          stream->Finish(absl::IsCancelled(status) && cancelled_ ? Unavailable("shutting down") : status);
        });
  }

  grpc::ServerUnaryReactor* Compact(grpc::CallbackServerContext* context, const v1::CompactRequest* request,
                                    v1::CompactResponse* response) override {
    return rpc::RunBlocking(context, slow_, [=, this](const rpc::Call& call) {
      return Fill(CompactReplicas(node_, pool_, *request, call.DeadlineOr(kCheckDeadline),
                                  [&call] { return call.cancelled(); }),
                  response);
    });
  }

  grpc::ServerUnaryReactor* SetSetting(grpc::CallbackServerContext* context, const v1::SetSettingRequest* request,
                                       v1::SetSettingResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(CheckSetting(request->name(), request->value()));
      if (request->name() == balancer::kEnabledSetting && request->value() == "on") {
        TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
        TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kPlacementLevel));
      }
      const bool travels_with_routes = IsRequestSetting(request->name()) || request->name() == access::kSha1Setting ||
                                       request->name() == kCompatibilitySetting ||
                                       request->name() == kCertificatesSetting;
      if ((travels_with_routes || request->name().starts_with("regions.")) && !request->value().empty()) {
        TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
        TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kVersion02Level));
      }
      TERRANE_RETURN_IF_ERROR(CheckMostCopies(request->name(), request->value(), node_.Read(NodePolicyOf)));
      if (request->name() == kCertificatesSetting && request->value() == kBoundCertificates) {
        if (const auto peer = rpc::PeerBindings::OfProcess().UnexpectedPeer(Clock::System()->Now())) {
          return FailedPrecondition("this would lock out the process with the certificate of ", *peer,
                                    ". First give it one with a kind, or name it in --tls-peers of all processes");
        }
      }
      if (request->name() == node_planner::kAutomaticSetting && request->value() == "on") {
        TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
        TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kNodesLevel));
      }
      v1::MetadataCommand command;
      command.set_request_id(request->change_id().empty() ? NewUniqueBytes() : request->change_id());
      if (request->has_expected()) command.mutable_set_setting()->set_expected(request->expected());
      command.mutable_set_setting()->set_name(request->name());
      command.mutable_set_setting()->set_value(request->value());
      TERRANE_RETURN_IF_ERROR(CheckOtherSettings(*request));
      *command.mutable_set_setting()->mutable_others() = request->others();
      const bool concerns_proxies = travels_with_routes && node_.Read([&](const State& state) {
        return state.Setting(request->name()) != request->value() || !request->others().empty();
      });
      TERRANE_ASSIGN_OR_RETURN(v1::CommandResult result,
                               node_.Commit(std::move(command), call.DeadlineOr(kDefaultDeadline)));
      constexpr std::chrono::seconds kTimeForProxies(2);
      if (concerns_proxies) node_.proxies().AwaitConfirmations(result.revision(), kTimeForProxies);
      response->set_revision(result.revision());
      return absl::OkStatus();
    });
  }
  grpc::ServerUnaryReactor* ListSettings(grpc::CallbackServerContext* context, const v1::ListSettingsRequest*,
                                         v1::ListSettingsResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.Barrier(call.DeadlineOr(kDefaultDeadline)));
      node_.Read([&](const State& state) {
        for (const auto& [name, value] : state.settings()) (*response->mutable_settings())[name] = value;
        response->mutable_settings()->erase(kLastBackupSetting);
        for (v1::SettingInfo& info : DescribeSettings(state.settings())) *response->add_known() = std::move(info);
      });
      return absl::OkStatus();
    });
  }

 private:
  template <typename Request, typename Response>
  grpc::ServerUnaryReactor* Chunks(grpc::CallbackServerContext* context, const Request* request, Response* response,
                                   absl::StatusOr<Response> (ChunkFrontend::*method)(const Request&, MonotonicTime)) {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Fill(std::invoke(method, chunks_, *request, call.DeadlineOr(kDefaultDeadline)), response);
    });
  }

  Node& node_;
  rpc::ChannelPool* const pool_;
  const IndexBackend& indexes_;
  ChunkFrontend& chunks_;
  BalancerLoop& balancer_;
  const NodeLoop& nodes_;
  ReplicaFrontend replicas_;
  HealthWatch health_{&node_};
  std::mutex repair_mutex_;
  std::atomic<bool> cancelled_ = false;
  Executor* const executor_;
  Executor* const slow_;
};

}  // namespace

class ClusterService::Impl {
 public:
  Impl(Node* node, migration::Coordinator* coordinator, CollectionBackend* backend, const OldDiskCheck* old_disk,
       rpc::ChannelPool* pool)
      : node_(*node),
        executor_("admin", kThreads),
        slow_("admin-slow", kSlowThreads),
        collections_(node, backend, pool, &executor_),
        chunks_(node, coordinator),
        surveyor_(node, &chunks_, [this](const std::string& name) { return workload_.QueriesOf(name); }),
        balancer_(node, &chunks_, &surveyor_),
        node_loop_(node, &surveyor_, pool),
        job_loop_(node, &chunks_),
        cluster_(node, &chunks_, &balancer_, &node_loop_, &backend->indexes(), pool, &executor_, &slow_),
        placement_(MakePlacementService(node, &chunks_, &surveyor_, &balancer_, &executor_)),
        users_(MakeUserService(node, &executor_)),
        catalog_(MakeCatalogService(node, backend, old_disk, &executor_)),
        nodes_(MakeNodesService(node, &node_loop_, &executor_)),
        jobs_(MakeJobsService({*node, *coordinator, *backend, surveyor_}, &job_loop_, &executor_)),
        losses_(MakeLossService(node, &balancer_, &executor_)),
        heartbeats_(MakeHeartbeatService(node, &node_loop_, &beats_)),
        workload_(node, &executor_) {}
  std::vector<grpc::Service*> services() {
    return {&collections_, &cluster_,   placement_.get(), users_.get(),       catalog_.get(),
            nodes_.get(),  jobs_.get(), losses_.get(),    workload_.service()};
  }
  std::vector<grpc::Service*> inner_services() { return {heartbeats_.get(), workload_.reports()}; }
  void Start() {
    balancer_.Start();
    node_loop_.Start();
    job_loop_.Start();
    collections_.steps().Start();
    cluster_.health().Start();
  }
  void WriteMetrics(metrics::Page* page) {
    const v1::StatusResponse status = cluster_.Report(nullptr);
    page->Gauge("terrane_cluster_problems", "Problems that terrane status reports.", {}, status.problems_size());
    page->Gauge("terrane_cluster_losses", "Shards with which data was lost, until an operator dismisses that.", {},
                status.losses_size());
    page->Gauge("terrane_cluster_warnings", "Warnings that terrane status reports.", {}, status.warnings_size());
    page->Gauge("terrane_cluster_unavailable_chunks", "Chunks whose shard has no leader that reports.", {},
                UnavailableChunks(node_, status));
  }
  void Cancel() {
    node_loop_.BeginStop();
    job_loop_.BeginStop();
    balancer_.BeginStop();
    cluster_.Cancel();
  }
  void Stop() {
    cluster_.health().Stop();
    balancer_.Stop();
    node_loop_.Stop();
    job_loop_.Stop();
    collections_.steps().Stop();
    beats_.Stop();
    executor_.Stop();
    slow_.Stop();
  }

 private:
  Node& node_;
  Executor executor_;
  Executor slow_;
  Executor beats_{"node-beats", 4};  // apart, so that busy operators make no node look silent
  CollectionsService collections_;
  ChunkFrontend chunks_;
  Surveyor surveyor_;
  BalancerLoop balancer_;
  NodeLoop node_loop_;
  JobLoop job_loop_;
  ClusterRpc cluster_;
  const std::unique_ptr<grpc::Service> placement_;
  const std::unique_ptr<grpc::Service> users_;
  const std::unique_ptr<grpc::Service> catalog_;
  const std::unique_ptr<grpc::Service> nodes_;
  const std::unique_ptr<grpc::Service> jobs_;
  const std::unique_ptr<grpc::Service> losses_;
  const std::unique_ptr<grpc::Service> heartbeats_;
  WorkloadService workload_;
};

ClusterService::ClusterService(Node* node, migration::Coordinator* coordinator, CollectionBackend* backend,
                               const OldDiskCheck* old_disk, rpc::ChannelPool* pool)
    : impl_(std::make_unique<Impl>(node, coordinator, backend, old_disk, pool)) {}
ClusterService::~ClusterService() {
  Stop();
}
std::vector<grpc::Service*> ClusterService::services() {
  return impl_->services();
}
std::vector<grpc::Service*> ClusterService::inner_services() {
  return impl_->inner_services();
}
void ClusterService::Start() {
  impl_->Start();
}
void ClusterService::WriteMetrics(metrics::Page* page) {
  impl_->WriteMetrics(page);
}
void ClusterService::Cancel() {
  impl_->Cancel();
}
void ClusterService::Stop() {
  impl_->Stop();
}

}  // namespace terrane::metadata
