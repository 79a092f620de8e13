#include "proxy/server.h"

#include <grpcpp/grpcpp.h>

#include <utility>

#include "common/executor.h"
#include "common/hybrid_clock.h"
#include "common/known_endpoints.h"
#include "common/logging.h"
#include "common/status.h"
#include "common/timer.h"
#include "proxy/cluster_forwarder.h"
#include "proxy/document_service.h"
#include "proxy/entrance.h"
#include "proxy/metadata_watcher.h"
#include "proxy/proxy_host.h"
#include "proxy/transport_report.h"
#include "rpc/address_map.h"
#include "rpc/server.h"
#include "rpc/shared_listener.h"

namespace terrane::proxy {
namespace {

constexpr int kAdminWorkers = 8;
constexpr int kSlowWorkers = 8;          // for calls that read whole chunks
constexpr int kWorkers = 2;              // resume held requests
constexpr int kConnectionsPerShard = 2;  // one HTTP/2 connection is served by one thread at a time
constexpr std::chrono::milliseconds kGrace{1000};
// After this time of the grace, calls that still wait are answered with UNAVAILABLE. At its end gRPC would cancel them,
// and clients would take that for the end of their request.
constexpr std::chrono::milliseconds kLastAnswers{800};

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

class ProxyServerImpl final : public ProxyServer {
 public:
  explicit ProxyServerImpl(ProxyServerOptions options)
      : options_(std::move(options)),
        workers_("proxy", kWorkers),
        admin_("admin", kAdminWorkers, 1024),
        slow_("admin-slow", kSlowWorkers, 1024),
        metadata_endpoints_(options_.metadata,
                            options_.directory.empty() ? options_.directory : options_.directory / "metadata-nodes"),
        metadata_pool_(Channels()),
        metadata_(&metadata_pool_, metadata_endpoints_.All()),
        host_({.holds = {.time = options_.max_hold,
                         .requests = options_.max_held_requests,
                         .bytes = options_.max_held_bytes},
               .default_deadline = options_.default_deadline,
               .max_pipeline_bytes = options_.max_pipeline_bytes,
               .max_transaction_bytes = options_.max_transaction_bytes,
               .channels = Channels(),
               .connections = kConnectionsPerShard,
               .executor = &workers_,
               .timer = &timer_}) {}
  ~ProxyServerImpl() override { Stop(); }

  absl::Status Start() {
    watcher_ =
        std::make_unique<MetadataWatcher>(&metadata_, host_.table(), &timer_, [this](std::vector<std::string> nodes) {
          if (metadata_endpoints_.Learn(std::move(nodes))) metadata_.tracker().SetEndpoints(metadata_endpoints_.All());
        });
    if (options_.listener == nullptr) own_loops_ = std::make_unique<frames::Loops>("proxy-loop", rpc::LoopsOfServer());
    frames::Loops* const loops = own_loops_ ? own_loops_.get() : options_.listener->loops();
    TERRANE_ASSIGN_OR_RETURN(auto tls, rpc::TlsOfClient(options_.tls));
    frames::Clients::Options clients{
        .loops = loops, .hybrid_clock = &hybrid_, .tls = std::move(tls), .address_of = rpc::MappedAddress};
    if (options_.listener != nullptr) {
      clients.inside = [listener = options_.listener](std::string_view endpoint) {
        return listener->MethodsAt(endpoint);
      };
    }
    frames_ = std::make_unique<frames::Clients>(std::move(clients));
    host_.Start(watcher_.get(), frames_.get());
    host_.documents()->AddTo(&methods_);
    services_.push_back(MakeDocumentService(host_.documents()));
    host_.transaction_handlers()->AddTo(&methods_);
    services_.push_back(host_.transaction_handlers()->MakeService());
    const auto complete_status = [this](v1::StatusResponse* status) { AddTransports(*frames_, status); };
    for (auto& service : MakeClusterForwarders(&metadata_, &admin_, &slow_, options_.local_admin, complete_status))
      services_.push_back(std::move(service));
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
                                     .listener = options_.listener},
                                    services));
    watcher_->Start(server_->address(), options_.feature_level);
    return absl::OkStatus();
  }

  std::string address() const override { return server_->address(); }

  Entrance entrance() override {
    return {.loops = own_loops_ ? own_loops_.get() : options_.listener->loops(),
            .documents = host_.documents(),
            .transactions = host_.transactions(),
            .hybrid_clock = &hybrid_,
            .catalog = host_.catalog(),
            .routes = host_.table(),
            .refresher = watcher_.get(),
            .metadata = &metadata_,
            .default_deadline = options_.default_deadline,
            .interrupt = [this] { Interrupt(); }};
  }

  void Interrupt() override {
    metadata_.Cancel();
    host_.Interrupt();
  }

  void Stop() override {
    std::lock_guard lock(stop_mutex_);
    if (stopped_) return;
    stopped_ = true;
    host_.holds()->Stop();
    timer_.After(kLastAnswers, [this] { Interrupt(); });
    if (server_ != nullptr) server_->Shutdown(kGrace);
    if (frames_ != nullptr) frames_->Stop();
    if (watcher_ != nullptr) watcher_->Stop();
    timer_.Stop();
    workers_.Stop();
    admin_.Stop();
    slow_.Stop();
  }

 private:
  rpc::ChannelOptions Channels() {
    return {.tls = options_.tls, .hybrid_clock = &hybrid_, .listener = options_.listener};
  }

  const ProxyServerOptions options_;
  HybridClock own_hybrid_{Clock::System()};
  // The greatest time that a client or shard has named.
  HybridClock& hybrid_ = options_.hybrid_clock != nullptr ? *options_.hybrid_clock : own_hybrid_;
  Timer timer_;
  Executor workers_;
  Executor admin_;
  Executor slow_;
  KnownEndpoints metadata_endpoints_;
  rpc::ChannelPool metadata_pool_;
  rpc::LeaderClient metadata_;
  ProxyHost host_;
  std::unique_ptr<MetadataWatcher> watcher_;
  frames::Methods methods_;
  std::unique_ptr<frames::Loops> own_loops_;  // null: those of the common server
  std::unique_ptr<frames::Clients> frames_;
  std::vector<std::unique_ptr<grpc::Service>> services_;
  std::unique_ptr<rpc::Server> server_;
  std::mutex stop_mutex_;
  bool stopped_ = false;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ProxyServer>> ProxyServer::Start(ProxyServerOptions options) {
  TERRANE_RETURN_IF_ERROR(Check(options));
  auto server = std::make_unique<ProxyServerImpl>(std::move(options));
  TERRANE_RETURN_IF_ERROR(server->Start());
  return server;
}

}  // namespace terrane::proxy
