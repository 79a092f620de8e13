#include "proxy/server/server.h"

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <functional>
#include <thread>
#include <utility>

#include "cluster/access/authority.h"
#include "cluster/health/process_reports.h"
#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/runtime/executor.h"
#include "common/runtime/known_endpoints.h"
#include "common/runtime/logging.h"
#include "common/runtime/machine_cores.h"
#include "common/runtime/process.h"
#include "common/runtime/scheduler.h"
#include "common/runtime/timer.h"
#include "net/rpc/address_map.h"
#include "net/rpc/clock_link.h"
#include "net/rpc/distances.h"
#include "net/rpc/headers.h"
#include "net/rpc/peer_bindings.h"
#include "net/rpc/server.h"
#include "net/rpc/shared_listener.h"
#include "proxy/changes/change_streams.h"
#include "proxy/pipeline/temporary_files.h"
#include "proxy/server/backup_jobs_service.h"
#include "proxy/server/backup_service.h"
#include "proxy/server/cluster_forwarder.h"
#include "proxy/server/diagnostics_service.h"
#include "proxy/server/document_service.h"
#include "proxy/server/entrance.h"
#include "proxy/server/entry_worker.h"
#include "proxy/server/isolation_watch.h"
#include "proxy/server/metadata_watcher.h"
#include "proxy/server/open_doors.h"
#include "proxy/server/own_cluster.h"
#include "proxy/server/proxy_host.h"
#include "proxy/server/questions.h"
#include "proxy/server/recovery_service.h"
#include "proxy/server/transport_report.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {
namespace {

constexpr int kConnectionsPerShard = 2;  // one HTTP/2 connection is served by one thread at a time
constexpr std::chrono::milliseconds kGrace{1000};
// After this time of the grace, calls that still wait are answered with UNAVAILABLE. At its end gRPC would cancel them,
// and clients would take that for the end of their request.
constexpr std::chrono::milliseconds kLastAnswers{800};
constexpr std::chrono::milliseconds kBetweenLooksAtRequests{100};

absl::Status Check(const ProxyServerOptions& options) {
  if (options.metadata.empty())
    return InvalidArgument("no endpoint of the metadata service is given (--metadata host:port,...)");
  for (const std::string& endpoint : options.metadata) {
    if (endpoint.find(':') == std::string::npos)
      return InvalidArgument("metadata endpoint '", endpoint, "' has no port");
  }
  if (options.default_deadline.count() <= 0) return InvalidArgument("the default deadline must be positive");
  return absl::OkStatus();
}

// When to stop waiting, so that the reason still reaches the caller before its deadline.
MonotonicTime InTimeFor(MonotonicTime deadline) {
  return deadline -
         std::min<std::chrono::nanoseconds>((deadline - Clock::System()->Now()) / 2, std::chrono::seconds(1));
}

class ProxyServerImpl final : public ProxyServer {
 public:
  explicit ProxyServerImpl(ProxyServerOptions options)
      : options_(std::move(options)),
        workers_("proxy"),
        admin_("admin", ThreadsForBackground(), 1024),
        slow_("admin-slow", ThreadsForBackground(), 1024),
        metadata_endpoints_(options_.metadata,
                            options_.directory.empty() ? options_.directory : options_.directory / "metadata-nodes"),
        metadata_pool_(Channels()),
        metadata_(&metadata_pool_, metadata_endpoints_.All()),
        temporary_files_(options_.directory, options_.max_spill_bytes),
        host_({.holds = {.time = options_.max_hold,
                         .requests = options_.max_held_requests,
                         .bytes = options_.max_held_bytes},
               .default_deadline = options_.default_deadline,
               .max_pipeline_bytes = options_.max_pipeline_bytes,
               .max_transaction_bytes = options_.max_transaction_bytes,
               .channels = Channels(),
               .connections = kConnectionsPerShard,
               .hybrid = &hybrid_,
               .executor = &workers_,
               .timer = &timer_,
               .spill = options_.directory.empty() || options_.max_spill_bytes == 0 ? nullptr : &temporary_files_,
               .administer = std::bind_front(&ProxyServerImpl::Administer, this),
               .on_silence = [this] { isolation_.NoteSilence(); },
               .region = options_.region,
               .distance_of = rpc::KnownDistance}),
        guard_({.limits = options_.limits,
                .audit_log = options_.audit_log,
                .audited = options_.audited,
                .reads_of_view = [this](const std::string& name) { return ReadsOfView(name); },
                .login_mode = options_.login_mode,
                .needs_certificate = options_.needs_certificate_or_login,
                .shares_address = options_.listener != nullptr,
                .writes_are_locked = [this] { return !host_.table()->Get()->request_settings().write_locks().empty(); },
                .refresh =
                    [this](const frames::Call& call, frames::Done done) {
                      watcher_->Refresh(InTimeFor(call.DeadlineOr(options_.default_deadline)), std::move(done));
                    }}) {}
  ~ProxyServerImpl() override { Stop(); }

  absl::Status Start() {
    TERRANE_RETURN_IF_ERROR(guard_.audit().Check());
    TERRANE_RETURN_IF_ERROR(options_.audited.Check());
    if (options_.audit_log.empty() && (options_.audited.logins || guard_.audits_access()))
      return InvalidArgument("audit-logins and audit-access need an audit-log, but that is off");
    watcher_ = std::make_unique<MetadataWatcher>(
        &metadata_, &cluster_, host_.table(), &guard_.users(), &guard_.blocks(), &timer_, &hybrid_,
        [this](std::vector<std::string> nodes) { SetMetadata(std::move(nodes)); });
    if (options_.listener == nullptr) own_loops_ = std::make_unique<frames::Loops>("proxy-loop", rpc::LoopsOfServer());
    frames::Loops* const loops = own_loops_ ? own_loops_.get() : options_.listener->loops();
    TERRANE_ASSIGN_OR_RETURN(auto tls, rpc::TlsOfClient(options_.tls));
    frames::Clients::Options clients{
        .loops = loops, .hybrid_clock = &hybrid_, .tls = std::move(tls), .address_of = rpc::MappedAddress};
    clients.cluster = [this] { return cluster_.Get(); };
    if (options_.listener != nullptr) {
      clients.inside = [listener = options_.listener](std::string_view endpoint) {
        return listener->MethodsAt(endpoint);
      };
    }
    frames_ = std::make_unique<frames::Clients>(std::move(clients));
    host_.Start(watcher_.get(), frames_.get());
    PrepareAddresses();
    host_.documents()->AddTo(&methods_);
    services_.push_back(MakeDocumentService(host_.documents()));
    host_.transaction_handlers()->AddTo(&methods_);
    services_.push_back(host_.transaction_handlers()->MakeService());
    services_.push_back(changes_.MakeService());
    entry_worker_ = std::make_unique<EntryWorker>(&metadata_, host_.statements());
    MakeAdminServices();
    std::vector<grpc::Service*> services;
    for (const auto& service : services_) services.push_back(service.get());
    TERRANE_ASSIGN_OR_RETURN(
        server_, rpc::Server::Start({.address = options_.listen,
                                     .tls = options_.tls,
                                     .insecure = options_.insecure,
                                     .introduction = "this proxy may be of an older version than its client",
                                     .hybrid_clock = &hybrid_,
                                     .methods = &methods_,
                                     .loops = loops,
                                     .listener = options_.listener,
                                     .gate = &guard_,
                                     .serves_applications = true},
                                    services));
    if (options_.limits.max_request_time.count() > 0) CancelOverdueRequests();
    clock_link_.emplace(rpc::ClockLink::Options{
        .endpoint = server_->address(), .hybrid = &hybrid_, .pool = &metadata_pool_, .metadata = [this] {
          return metadata_endpoints_.All();
        }});
    watcher_->Start(server_->address(), options_.feature_level, &questions_, &host_.transactions()->gate(),
                    [this] { isolation_.NoteSilence(); });
    return absl::OkStatus();
  }

  std::string address() const override { return server_->address(); }

  Entrance entrance() override {
    return {.loops = own_loops_ ? own_loops_.get() : options_.listener->loops(),
            .documents = host_.documents(),
            .transactions = host_.transactions(),
            .changes = &changes_,
            .hybrid_clock = &hybrid_,
            .catalog = host_.catalog(),
            .routes = host_.table(),
            .refresher = watcher_.get(),
            .admin = admin_calls_.get(),
            .guard = &guard_,
            .isolation = &isolation_,
            .questions = &questions_,
            .shard_connections = frames_.get(),
            .is_in_node = options_.listener != nullptr,
            .region = options_.region,
            .default_deadline = options_.default_deadline,
            .interrupt = [this] { Interrupt(); }};
  }

  absl::Status Ready() override {
    if (host_.table()->Get()->revision() > Revision(0)) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(cluster_.LastRefusal());
    return Unavailable("the proxy has no routes from the metadata service yet");
  }

  void SetMetadata(std::vector<std::string> endpoints) override {
    if (!metadata_endpoints_.Learn(std::move(endpoints))) return;
    rpc::PrepareAddresses(metadata_endpoints_.All());
    metadata_.tracker().SetEndpoints(metadata_endpoints_.All());
  }

  void AwaitRequests(MonotonicTime until) override {
    constexpr std::chrono::milliseconds kBetweenLooksAtStop(5);
    const MonotonicTime began = Clock::System()->Now();
    while (guard_.operations().AnyRunsSince(began) && Clock::System()->Now() < until)
      std::this_thread::sleep_for(kBetweenLooksAtStop);
  }

  void Interrupt() override {
    changes_.Interrupt();
    metadata_.Cancel();
    host_.Interrupt();
  }

  void Stop() override {
    std::lock_guard lock(stop_mutex_);
    if (stopped_) return;
    stopped_ = true;
    isolation_.Stop();
    host_.holds()->Stop();
    changes_.Interrupt();
    timer_.After(kLastAnswers, [this] { Interrupt(); });
    if (server_ != nullptr) server_->Shutdown(kGrace);
    if (entry_worker_ != nullptr) entry_worker_->Stop();
    host_.Drain();
    if (frames_ != nullptr) frames_->Stop();
    if (watcher_ != nullptr) watcher_->Stop();
    questions_.Stop();
    if (workload_ != nullptr) workload_->Stop();
    clock_link_.reset();
    timer_.Stop();
    changes_.Stop();
    workers_.Stop();
    admin_.Stop();
    leases_.Stop();
    slow_.Stop();
    backup_jobs_.Stop();
  }

 private:
  std::vector<std::string> ReadsOfView(const std::string& name) {
    const auto map = host_.table()->Get();
    const routing::CollectionRoutes* const routes = map->FindCollection(name);
    if (routes == nullptr || routes->options == nullptr) return {};
    return {routes->options->reads().begin(), routes->options->reads().end()};
  }

  // A replica may become the leader while the name server is silent.
  void PrepareAddresses() {
    rpc::PrepareAddresses(metadata_endpoints_.All());
    host_.table()->AddListener(
        [last = host_.table()->Get()](const std::shared_ptr<const routing::ChunkMap>& map) mutable {
          if (&std::exchange(last, map)->shards() == &map->shards()) return;
          for (const auto& [name, shard] : map->shards()) rpc::PrepareAddresses(shard.replicas);
        });
  }

  void MakeAdminServices() {
    workload_ = std::make_unique<WorkloadLink>(&metadata_, &guard_, host_.table());
    admin_calls_ = std::make_unique<AdminCalls>(
        &metadata_, &guard_, watcher_.get(), workload_.get(), &diagnostics_,
        [this](v1::StatusResponse* status) {
          AddTransports(*frames_, status);
          for (std::string& door : OpenDoors(ProtectionOf(*status))) status->add_open(std::move(door));
        },
        &questions_);
    const Forwarding forwarding{admin_calls_.get(), &metadata_, &admin_, &slow_,
                                options_.listener == nullptr ? nullptr : &options_.listener->roles()};
    for (auto& service : MakeClusterForwarders(forwarding)) services_.push_back(std::move(service));
    services_.push_back(MakeBackupService(forwarding, host_.table()));
    services_.push_back(MakeBackupJobsService(forwarding, host_.table(), &backup_jobs_));
    services_.push_back(
        MakeRecoveryService(host_.table(), &metadata_endpoints_, &metadata_pool_, &admin_, options_.rebuild_metadata));
    services_.push_back(MakeDiagnosticsService(forwarding));
    if (options_.listener != nullptr) services_.push_back(health::MakeProcessReportService());
  }

  // The call has its own time limit, so that a pipeline can clean up after its client has gone.
  void Administer(const google::protobuf::Message& request, google::protobuf::Message* response, frames::Done done) {
    const auto run = [this, &request, response, done] {
      done(admin_calls_->Run(frames::Call(std::nullopt), "", request, response));
    };
    Executor& workers = dynamic_cast<const v1::RenewStepRequest*>(&request) != nullptr ? leases_ : admin_;
    if (!workers.Post(run)) done(Unavailable("too many requests are waiting here; try again"));
  }

  Protection ProtectionOf(const v1::StatusResponse& status) {
    const auto is_remote = [](const auto& process) { return !rpc::IsLoopback(process.endpoint()); };
    const auto has_remote = [&](const v1::Shard& shard) { return std::ranges::any_of(shard.replicas(), is_remote); };
    const bool required = options_.tls.is_required() && !options_.tls.ca.empty() &&
                          options_.tls.clients == rpc::ClientCertificates::kRequired;
    return {.beyond_loopback = !rpc::IsLoopback(options_.listen) || std::ranges::any_of(status.metadata(), is_remote) ||
                               std::ranges::any_of(status.shards(), has_remote),
            .tls = !options_.tls.empty(),
            .also_unencrypted = options_.tls.accepts_both(),
            .needs_certificate = required || options_.needs_certificate_or_login,
            .names_kind = rpc::HolderOf(options_.tls) != frames::Holder::kUnnamed,
            .users = guard_.users().IsClosed(),
            .logins_are_optional = options_.login_mode == access::LoginMode::kOptional,
            .foreign_authority = !options_.tls.ca.empty() &&
                                 options_.tls.clients != rpc::ClientCertificates::kIgnored &&
                                 access::HasForeignAuthority(ReadWholeFile(options_.tls.ca).value_or("")),
            .binds_certificates = guard_.users().binds_certificates(),
            .admits_any_peer = rpc::PeerBindings::OfProcess().admits_any(),
            .lists_peers = rpc::PeerBindings::OfProcess().has_list()};
  }

  // Drivers repeat a request after this error, and choose their proxy anew.
  void SendRequestsAway() {
    guard_.operations().CancelRepeatable(
        absl::CancelledError("this proxy cannot reach the cluster; send the request to another one"));
    host_.in_flight()->CancelRunning();
  }

  void CancelOverdueRequests() {
    if (stopped_) return;  // a stopped timer runs its functions at once
    guard_.operations().CancelOverdue();
    timer_.After(kBetweenLooksAtRequests, [this] { CancelOverdueRequests(); });
  }

  rpc::ChannelOptions Channels() {
    rpc::ChannelOptions channels{.tls = options_.tls, .hybrid_clock = &hybrid_, .listener = options_.listener};
    if (options_.listener != nullptr) return channels;  // the listener names the cluster
    channels.add_headers = [this](std::multimap<std::string, std::string>* headers) {
      if (!cluster_.Get().empty()) headers->emplace(rpc::kClusterKey, cluster_.Get());
    };
    return channels;
  }

  const ProxyServerOptions options_;
  // A node keeps its cluster in its own file.
  OwnCluster cluster_{options_.listener == nullptr ? options_.cluster : options_.listener->cluster(),
                      options_.listener == nullptr ? options_.directory : std::filesystem::path()};
  HybridClock own_hybrid_{Clock::System()};
  // The greatest time that a client or shard has named.
  HybridClock& hybrid_ = options_.hybrid_clock != nullptr ? *options_.hybrid_clock : own_hybrid_;
  Timer timer_;
  Scheduler workers_;
  Executor admin_;
  Executor leases_{"leases", 1};  // apart, so that slow calls end no step of this proxy
  Executor slow_;                 // for calls that read whole chunks
  Executor backup_jobs_{"backup-jobs", kMostBackupJobs};
  KnownEndpoints metadata_endpoints_;
  rpc::ChannelPool metadata_pool_;
  rpc::LeaderClient metadata_;
  TemporaryFiles temporary_files_;
  ProxyHost host_;
  access::Guard guard_;
  ChangeStreams changes_{{.metadata = &metadata_,
                          .links = host_.links(),
                          .routes = host_.table(),
                          .documents = host_.documents(),
                          .users = &guard_.users(),
                          .hybrid = &hybrid_,
                          .timer = &timer_,
                          .default_deadline = options_.default_deadline}};
  Diagnostics diagnostics_{host_.table(), &metadata_endpoints_, &metadata_pool_};
  IsolationWatch isolation_{&metadata_endpoints_, host_.table(), &metadata_pool_, [this] { SendRequestsAway(); }};
  Questions questions_{&metadata_, &guard_.operations(), [this] { workload_->Report(); }};
  std::unique_ptr<MetadataWatcher> watcher_;
  std::unique_ptr<WorkloadLink> workload_;
  std::unique_ptr<EntryWorker> entry_worker_;
  std::unique_ptr<AdminCalls> admin_calls_;
  frames::Methods methods_;
  std::unique_ptr<frames::Loops> own_loops_;  // null: those of the common server
  std::unique_ptr<frames::Clients> frames_;
  std::vector<std::unique_ptr<grpc::Service>> services_;
  std::unique_ptr<rpc::Server> server_;
  std::optional<rpc::ClockLink> clock_link_;
  std::mutex stop_mutex_;
  std::atomic<bool> stopped_{false};
};

}  // namespace

absl::StatusOr<std::unique_ptr<ProxyServer>> ProxyServer::Start(ProxyServerOptions options) {
  TERRANE_RETURN_IF_ERROR(Check(options));
  auto server = std::make_unique<ProxyServerImpl>(std::move(options));
  TERRANE_RETURN_IF_ERROR(server->Start());
  return server;
}

}  // namespace terrane::proxy
