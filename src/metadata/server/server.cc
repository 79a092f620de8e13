#include "metadata/server/server.h"

#include <grpcpp/impl/service_type.h>

#include <thread>

#include "cluster/health/process_reports.h"
#include "common/base/directories.h"
#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/limits/certificate_setting.h"
#include "common/runtime/cluster_clock.h"
#include "common/runtime/cluster_name.h"
#include "common/runtime/end_refused.h"
#include "common/runtime/logging.h"
#include "metadata/node.h"
#include "metadata/old_disk.h"
#include "metadata/rebuild/copy_service.h"
#include "metadata/rebuild/rebuild.h"
#include "metadata/server/change_source_service.h"
#include "metadata/server/cluster_service.h"
#include "metadata/server/leader_tasks.h"
#include "metadata/server/metadata_service.h"
#include "metadata/server/state_metrics.h"
#include "metadata/state/snapshot_check.h"
#include "migration/coordinator.h"
#include "migration/rpc_shard_gateway.h"
#include "net/rpc/clock_link.h"
#include "net/rpc/machine_condition.h"
#include "net/rpc/peer_bindings.h"
#include "net/rpc/server.h"
#include "raft/replication/grpc_transport.h"
#include "raft/replication/identity.h"
#include "raft/replication/log_metrics.h"
#include "raft/replication/planned_stop.h"
#include "raft/replication/small_disk.h"
#include "raft/replication/state_mark.h"
#include "raft/replication/transport_switch.h"
#include "raft/replication/unusable.h"

namespace terrane::metadata {
namespace {

constexpr std::string_view kGroup = "meta";
// Names the cluster in the data directory if no id was given. The first leader then generates the id, and only the
// replicated state contains it.
constexpr std::string_view kUnnamedCluster = "unnamed";
constexpr std::chrono::milliseconds kGrace(500);

void EndReplaced(uint32_t /*epoch*/) {
  EndRefused("metadata", "this node must not serve",
             FailedPrecondition("the shards follow a metadata service that was rebuilt. To add this node to that one, ",
                                "start it with an empty directory and --join"));
}

class Server final : public MetadataServer {
 public:
  explicit Server(MetadataServerOptions options)
      : options_(std::move(options)),
        pool_(rpc::ChannelOptions{.tls = options_.tls, .hybrid_clock = &hybrid_, .listener = options_.listener}) {}

  ~Server() override { Stop(); }

  absl::Status Open() {
    if (options_.listener == nullptr) {
      TERRANE_RETURN_IF_ERROR(rpc::CheckListenAddress(options_.listen, options_.tls, options_.insecure));
    }
    std::vector<replication::Member> members = options_.members;
    if (members.empty()) {
      members.push_back({options_.replica, options_.advertise.empty() ? options_.listen : options_.advertise});
    }
    auto machine = MetadataStateMachine::Open(options_.directory / "state", options_.feature_level);
    if (!machine.ok()) return replication::OfTheState(machine.status());
    machine_ = *std::move(machine);
    Assemble();
    if (rpc::PeerBindings::OfProcess().AwaitsBinding()) binder_ = std::thread([this] { BindPeersWhenTold(); });
    TERRANE_RETURN_IF_ERROR(OpenLog(members));
    metrics_.emplace([this](metrics::Page* page) {
      replication::WriteLogMetrics(*log_, kGroup, page);
      if (!log_->Leader().is_leader) return;
      node_->Read([&](const State& state) { WriteStateMetrics(state, node_->clock()->Wall(), page); });
      cluster_service_->WriteMetrics(page);
    });
    TERRANE_RETURN_IF_ERROR(Listen());
    if (options_.listener == nullptr) LinkClock();  // in a node, the proxy has the link
    cluster_service_->Start();
    epochs_->Start();
    return options_.rebuilt ? InstallRebuiltState(*node_, *options_.rebuilt) : absl::OkStatus();
  }

  std::string address() const override { return server_->address(); }
  replication::ReplicatedLog& log() override { return *log_; }
  bool IsAlone() const override { return log_->Members().size() == 1; }
  void NoteEpoch(uint32_t epoch) override { epochs_->Note(epoch); }
  bool StopAndAskIfUsed() override {
    const bool knows_its_log = node_->Barrier(Clock::System()->Now() + std::chrono::seconds(10)).ok();
    Stop();
    return !knows_its_log || node_->Read([this](const State& state) {
      return state.next_copy_id() > 1 || state.users().size() > (options_.first_admin ? 1U : 0U);
    });
  }

  void Stop() override {
    if (stopped_) return;
    stopped_ = true;
    metrics_.reset();
    snapshot_check_ = {};
    clock_link_.reset();
    if (log_) replication::HandOn(*log_);
    if (machine_) machine_->Interrupt();
    if (binder_.joinable()) binder_.join();
    if (metadata_service_) metadata_service_->CutOffWatchers();
    // Shutdown waits for running handlers. Some of them wait for the log and return when it stops, so it has its own
    // thread.
    std::thread refuse([this] {
      if (server_) server_->Shutdown(kGrace);
    });
    if (old_disk_) old_disk_->Stop();
    if (epochs_) epochs_->Stop();
    if (coordinator_) coordinator_->Stop();
    if (backend_) backend_->Stop();
    if (log_) log_->Stop();
    // Cancel calls to shards, so that handlers which wait for them return. The coordinator must have stopped before,
    // because it may end a move when a shard refuses a step. The check is cancelled first, so it does not report
    // cancelled calls as problems.
    if (cluster_service_) cluster_service_->Cancel();
    if (shards_) shards_->Cancel();
    refuse.join();
    if (options_.peers != nullptr) options_.peers->Remove(std::string(kGroup));
    change_workers_.Stop();
    copy_workers_.Stop();
    if (metadata_service_) metadata_service_->Stop();
    if (cluster_service_) cluster_service_->Stop();
    shards_.reset();
  }

 private:
  // The setting may come from the snapshot, from the log, or from a peer's checkpoint.
  void BindPeersWhenTold() {
    constexpr std::chrono::years kUntilStop(100);
    const auto binds = [](const State& state) { return state.Setting(kCertificatesSetting) == kBoundCertificates; };
    if (machine_->WaitUntil(Clock::System()->Now() + kUntilStop, binds)) rpc::PeerBindings::OfProcess().Bind();
  }

  void Assemble() {
    node_ =
        std::make_unique<Node>(Node::Options{.replica = options_.replica,
                                             .feature_level = options_.feature_level,
                                             .first_admin = options_.first_admin,
                                             .users_like_mongod = options_.users_like_mongod,
                                             .balances_new_cluster = options_.balances_new_cluster,
                                             .expects_shard = options_.expects_shard,
                                             .hybrid_clock = &hybrid_,
                                             .before_leading = [this] { clock_.AwaitFirstAnswer(); },
                                             .on_replaced = options_.on_replaced ? options_.on_replaced : EndReplaced,
                                             .is_for_rebuild = options_.rebuilt.has_value()},
                               machine_.get());
    shards_ = migration::MakeRpcShardGateway(
        &pool_, [this](const std::string& shard) { return node_->Endpoints(shard); },
        [this](const std::string& shard) {
          return node_->Read([&](const State& state) { return state.IsRemoved(shard); });
        });
    node_->SetShards(shards_.get());
    coordinator_ = std::make_unique<migration::Coordinator>(node_->clock(), node_.get(), shards_.get());
    backend_ = std::make_unique<CollectionBackend>(node_.get());
    old_disk_ = std::make_unique<OldDiskCheck>(
        node_.get(), &pool_, [](const absl::Status& why) { EndRefused("metadata", "this node must not serve", why); });
    metadata_service_ = std::make_unique<MetadataService>(node_.get(), [this](const std::string& shard) -> std::string {
      const std::string missing = options_.shares_disk ? old_disk_->Missing(shard) : "";
      if (missing.empty()) return "";
      return "this disk may be an old copy until the other shards have answered: " + missing;
    });
    cluster_service_ =
        std::make_unique<ClusterService>(node_.get(), coordinator_.get(), backend_.get(), old_disk_.get(), &pool_);
    epochs_ = std::make_unique<EpochWatch>(node_.get(), &pool_);
    copies_ = MakeCopyService(node_.get(), &pool_, &copy_workers_);
    tasks_ = std::make_unique<LeaderTasks>(node_.get(), coordinator_.get(), backend_.get(), metadata_service_.get(),
                                           options_.cluster, old_disk_.get(), epochs_.get());
    change_sources_ = MakeChangeSourceService(node_.get(), &change_workers_);
    machine_->SetListener(tasks_.get());
  }

  absl::Status OpenLog(const std::vector<replication::Member>& members) {
    replication::ReplicatedLog::Options log;
    log.directory = options_.directory;
    log.identity = {options_.cluster.empty() ? std::string(kUnnamedCluster) : options_.cluster, std::string(kGroup),
                    options_.replica};
    log.members = members;
    if (options_.listener != nullptr) log.address = options_.advertise;  // the settings of a node name only itself
    log.join = options_.join;
    log.feature_level = options_.feature_level;
    log.timeouts = options_.timeouts;
    log.why_set_aside = options_.damage;
    log.epoch = [this, founded = options_.rebuilt ? EpochOf(options_.rebuilt->revision()) : 0] {
      return std::max(founded, machine_->epoch());
    };
    replication::FitToDisk(&log);
    log.describe = [this](v1::ReplicaCondition* condition) { rpc::DescribeMachine(&hybrid_, condition); };
    transport_ = replication::MakeGrpcTransport({.identity = log.identity,
                                                 .members = members,
                                                 .tls = options_.tls,
                                                 .feature_level = options_.feature_level,
                                                 .peers = options_.peers,
                                                 .start_again = options_.start_alone});
    log.transport = transport_.get();
    if (options_.start_again) {
      log.on_rejoin = [this](const absl::Status& why) {
        if (absl::Status marked = replication::MarkUnusable(options_.directory); !marked.ok()) {
          LogError("metadata", "cannot start again from the peers", {{"status", marked}, {"why", why}});
        }
        options_.start_again();
      };
    }
    TERRANE_ASSIGN_OR_RETURN(log_, replication::ReplicatedLog::Open(std::move(log), machine_.get()));
    node_->SetLog(log_.get());
    // A cut writes the snapshot first.
    snapshot_check_ =
        CheckSnapshotInBackground(options_.directory / "state", [this] { log_->CutLog([](const absl::Status&) {}); });
    return absl::OkStatus();
  }

  absl::Status Listen() {
    std::vector<grpc::Service*> services = {metadata_service_->service(), change_sources_.get(), copies_.get()};
    for (grpc::Service* service : cluster_service_->inner_services()) services.push_back(service);
    for (grpc::Service* service : cluster_service_->services()) services.push_back(service);
    if (options_.listener == nullptr) {
      process_reports_ = health::MakeProcessReportService();
      services.push_back(process_reports_.get());
    }
    if (transport_->service() != nullptr) services.push_back(transport_->service());
    TERRANE_ASSIGN_OR_RETURN(server_, rpc::Server::Start({.address = options_.listen,
                                                          .tls = options_.tls,
                                                          .insecure = options_.insecure,
                                                          .introduction = "this is a metadata node; ask a proxy",
                                                          .hybrid_clock = &hybrid_,
                                                          .listener = options_.listener,
                                                          .cluster = [this] { return Cluster(); }},
                                                         services));
    node_->SetAddress(options_.advertise.empty() ? server_->address() : options_.advertise);
    return absl::OkStatus();
  }

  // The first leader names the cluster in the log.
  std::string_view Cluster() {
    if (cluster_.Get().empty()) cluster_.Learn(machine_->Read([](const State& state) { return state.cluster(); }));
    return cluster_.Get();
  }

  void LinkClock() {
    const auto members = [this] {
      std::vector<std::string> addresses;
      for (replication::MemberStatus& member : node_->Members()) addresses.push_back(std::move(member.address));
      return addresses;
    };
    const auto answer = [this](const v1::CompareClocksRequest& request, v1::CompareClocksResponse* response) {
      return node_->clock_judge().Answer(request, response).ok();
    };
    clock_link_.emplace(rpc::ClockLink::Options{.endpoint = server_->address(),
                                                .hybrid = &hybrid_,
                                                .pool = &pool_,
                                                .metadata = members,
                                                .answer_here = answer});
  }

  const MetadataServerOptions options_;
  bool stopped_ = false;
  ClusterClock& clock_ = ClusterClock::OfProcess();
  HybridClock own_hybrid_{Clock::System()};
  // The greatest time that any caller or shard has named.
  HybridClock& hybrid_ = options_.hybrid_clock != nullptr ? *options_.hybrid_clock : own_hybrid_;
  rpc::ChannelPool pool_;
  // In the order of construction. Each object uses some of those before it.
  std::unique_ptr<MetadataStateMachine> machine_;
  ClusterName cluster_;
  std::thread binder_;
  std::unique_ptr<Node> node_;
  std::unique_ptr<migration::ShardGateway> shards_;
  std::unique_ptr<migration::Coordinator> coordinator_;
  std::unique_ptr<CollectionBackend> backend_;
  std::unique_ptr<OldDiskCheck> old_disk_;
  std::unique_ptr<MetadataService> metadata_service_;
  std::unique_ptr<ClusterService> cluster_service_;
  Executor change_workers_{"changes", 2};
  std::unique_ptr<grpc::Service> change_sources_;
  std::unique_ptr<grpc::Service> process_reports_;
  Executor copy_workers_{"copies", 2};
  std::unique_ptr<grpc::Service> copies_;
  std::unique_ptr<EpochWatch> epochs_;
  std::unique_ptr<LeaderTasks> tasks_;
  std::unique_ptr<replication::GrpcTransport> transport_;
  std::unique_ptr<replication::ReplicatedLog> log_;
  std::jthread snapshot_check_;
  std::unique_ptr<rpc::Server> server_;
  std::optional<rpc::ClockLink> clock_link_;
  std::optional<metrics::Source> metrics_;
};

// Moves the data aside; only the latest is kept. Durable on return.
absl::Status SetAside(const std::filesystem::path& directory) {
  std::filesystem::path aside = directory;
  aside += ".damaged";
  std::error_code error;
  std::filesystem::remove_all(aside, error);
  if (!error) std::filesystem::rename(directory, aside, error);
  if (error) return Unavailable("cannot set ", directory.native(), " aside: ", error.message());
  return SyncDirectory(directory.parent_path());
}

}  // namespace

absl::StatusOr<std::unique_ptr<MetadataServer>> MetadataServer::Start(MetadataServerOptions options) {
  if (replication::IsMarkedUnusable(options.directory)) {
    TERRANE_RETURN_IF_ERROR(SetAside(options.directory));
    options.join = true;
  }
  std::unique_ptr<Server> server;
  const auto open = [&] {
    server.reset();
    server = std::make_unique<Server>(options);
    return server->Open();
  };
  absl::Status status = open();
  const bool has_peers =
      absl::IsDataLoss(status) && replication::HasOtherVoters(replication::FileSystem::System(), options.directory,
                                                              options.replica, options.members.size(), options.join);
  if (has_peers && replication::IsDamagedState(status)) {
    status = replication::StartWithoutState(options.directory, options.directory / "state",
                                            options.directory / "state.damaged", status, open);
  }
  if (has_peers && absl::IsDataLoss(status)) {
    LogWarn("metadata", "sets its data aside and starts again from its peers",
            {{"directory", options.directory.native()}, {"why", MessageOf(status)}});
    server.reset();
    TERRANE_RETURN_IF_ERROR(SetAside(options.directory));
    options.join = true;
    options.damage = MessageOf(status);
    status = open();
  }
  TERRANE_RETURN_IF_ERROR(status);
  return server;
}

}  // namespace terrane::metadata
