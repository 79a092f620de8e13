#include "net/rpc/server.h"

#include <grpcpp/ext/proto_server_reflection_plugin.h>
#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/health_check_service_interface.h>

#include <mutex>
#include <thread>

#include "common/base/status.h"
#include "common/runtime/call_counter.h"
#include "net/frames/feed.h"
#include "net/frames/server.h"
#include "net/frames/sockets.h"
#include "net/rpc/admission.h"
#include "net/rpc/grpc_tls.h"
#include "net/rpc/hybrid_time.h"
#include "net/rpc/peer_gate.h"
#include "net/rpc/shared_listener.h"
#include "net/rpc/unary.h"

namespace terrane::rpc {
namespace {

// Reflection and the health service are enabled for the whole process, before it builds its first server.
void EnablePlugins() {
  static const bool once = [] {
    grpc::EnableDefaultHealthCheckService(true);
    grpc::reflection::InitProtoReflectionServerBuilderPlugin();
    return true;
  }();
  (void)once;
}

// Answers calls of methods that the server does not have, for instance because the client takes it for a proxy.
class UnknownMethods final : public grpc::CallbackGenericService {
 public:
  explicit UnknownMethods(const ServerOptions& options)
      : introduction_(options.introduction), starting_(options.starting) {}
  grpc::ServerGenericBidiReactor* CreateReactor(grpc::GenericCallbackServerContext* context) override {
    class Refusal final : public grpc::ServerGenericBidiReactor {
     public:
      explicit Refusal(const absl::Status& why) { Finish(ToGrpc(why)); }
      void OnDone() override { delete this; }
    };
    if (starting_) return new Refusal(NoConnection(introduction_));
    return new Refusal(absl::UnimplementedError(StrCat(introduction_, " (there is no ", context->method(), " here)")));
  }

 private:
  const std::string introduction_;
  const bool starting_;
};

class CountedCall final : public grpc::experimental::Interceptor {
 public:
  explicit CountedCall(CallCounter* counter) : counter_(counter) { counter_->Begin(); }
  ~CountedCall() override { counter_->End(); }
  void Intercept(grpc::experimental::InterceptorBatchMethods* methods) override { methods->Proceed(); }

 private:
  CallCounter* const counter_;
};

class Counting final : public grpc::experimental::ServerInterceptorFactoryInterface {
 public:
  explicit Counting(CallCounter* counter) : counter_(counter) {}
  grpc::experimental::Interceptor* CreateServerInterceptor(grpc::experimental::ServerRpcInfo* info) override {
    return counter_->Counts(info->method()) ? new CountedCall(counter_) : nullptr;
  }

 private:
  CallCounter* const counter_;
};

void SetArguments(grpc::ServerBuilder& builder) {
  builder.SetMaxReceiveMessageSize(kMaxMessageBytes);
  builder.SetMaxSendMessageSize(kMaxMessageBytes);
  builder.AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
  builder.AddChannelArgument(GRPC_ARG_MAX_METADATA_SIZE, 64 * 1024);
  // These limits are long. A vanished client costs this server only memory, because processes that need an answer send
  // pings themselves (channel.cc). And gRPC reads the connections of an idle client only every 5 s; such a client must
  // stay connected.
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, 120'000);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 20'000);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 500);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);
}

}  // namespace

using Acceptor = grpc::experimental::ExternalConnectionAcceptor;

// Opens the port itself, and gives gRPC the connections that do not begin with frames. `unencrypted` takes those without
// TLS if the server accepts both kinds, and is null otherwise.
absl::StatusOr<std::unique_ptr<frames::Server>> ServeFrames(const ServerOptions& options, frames::OpenPort port,
                                                            frames::Gate* gate, frames::Server* feeds, Acceptor* others,
                                                            Acceptor* unencrypted) {
  frames::ServerOptions server{
      .loops = options.loops,
      .methods = options.methods,
      .gate = gate,
      .hybrid_clock = options.hybrid_clock,
      .counter = options.counter,
      .tls = nullptr,
      .also_unencrypted = options.tls.accepts_both(),
      .pass_on =
          [=](int listener, int connection, bool begins_with_tls) {
            Acceptor::NewConnectionParameters parameters;
            parameters.listener_fd = listener;
            parameters.fd = connection;
            (begins_with_tls || unencrypted == nullptr ? others : unencrypted)->HandleNewConnection(&parameters);
          },
      .feeds = feeds};
  TERRANE_ASSIGN_OR_RETURN(server.tls, TlsOfServer(options.tls));
  return std::make_unique<frames::Server>(std::move(server), std::move(port.sockets));
}

frames::FeedReceiver* FeedReceiverAmong(const std::vector<grpc::Service*>& services) {
  for (grpc::Service* const service : services) {
    if (auto* const receiver = dynamic_cast<frames::FeedReceiver*>(service)) return receiver;
  }
  return nullptr;
}

struct Server::Impl {
  explicit Impl(const ServerOptions& options) : unknown_methods(options) {}
  UnknownMethods unknown_methods;
  std::unique_ptr<PeerGate> gate;  // null: only this process reaches the server
  std::shared_ptr<grpc::ServerCredentials> credentials;
  std::unique_ptr<Acceptor> acceptor;  // null: gRPC has the port
  std::unique_ptr<Acceptor> acceptor_without_tls;
  // Feeds have a loop to themselves, so that requests cannot delay a heartbeat.
  std::unique_ptr<frames::Loops> loop_of_feeds;
  std::unique_ptr<frames::Server> feeds;
  std::unique_ptr<frames::Server> frames;  // uses acceptor and feeds
  std::string address;
  int port = 0;
  std::unique_ptr<grpc::Server> server;  // null: this server is a part of a SharedListener
  SharedListener* listener = nullptr;
  std::shared_ptr<RoleCalls> role;  // set if this part can leave the listener
  std::mutex shutdown_mutex;
  bool shut_down = false;
};

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerOptions& options,
                                                      const std::vector<grpc::Service*>& services) {
  if (options.listener != nullptr) {
    auto part = std::make_unique<Impl>(options);
    part->listener = options.listener;
    if (options.serves_applications) {
      options.listener->Add(services, options.methods, options.gate);
    } else {
      TERRANE_ASSIGN_OR_RETURN(
          part->role, options.listener->AddRole(services, options.methods, options.shard ? options.shard() : ""));
    }
    part->address = options.listener->listens();
    return std::unique_ptr<Server>(new Server(std::move(part)));
  }
  const bool listens = !options.address.empty();
  if (listens) TERRANE_RETURN_IF_ERROR(CheckListenAddress(options.address, options.tls, options.insecure));
  TERRANE_ASSIGN_OR_RETURN(auto credentials, CredentialsOfServer(options.tls));
  EnablePlugins();
  grpc::ServerBuilder builder;
  SetArguments(builder);
  auto interceptors = TimesOfServer(options.hybrid_clock);
  if (options.counter != nullptr) interceptors.push_back(std::make_unique<Counting>(options.counter));
  auto impl = std::make_unique<Impl>(options);
  impl->credentials = credentials;
  if (listens) {
    impl->gate = std::make_unique<PeerGate>(HolderOf(options.tls), options.gate, options.serves_applications,
                                            options.cluster, options.shard);
    if (options.tls.accepts_both()) impl->gate->AdmitPeersWithoutCertificate();
  }
  interceptors.push_back(GuardCalls(impl->gate.get(), options.hybrid_clock, &builder));
  builder.experimental().SetInterceptorCreators(std::move(interceptors));
  frames::FeedReceiver* const receiver = FeedReceiverAmong(services);
  const bool shares = listens && (options.methods != nullptr || receiver != nullptr || options.tls.accepts_both()) &&
                      !options.address.starts_with("unix:");
  frames::OpenPort port;
  if (shares) {
    absl::StatusOr<frames::OpenPort> opened = frames::Listen(options.address);
    if (!opened.ok()) return Unavailable("cannot listen on ", options.address, "; is the port in use?");
    port = *std::move(opened);
    impl->port = port.port;
    using Kind = grpc::ServerBuilder::experimental_type::ExternalConnectionType;
    impl->acceptor = builder.experimental().AddExternalConnectionAcceptor(Kind::FROM_FD, credentials);
    if (options.tls.accepts_both()) {
      impl->acceptor_without_tls =
          builder.experimental().AddExternalConnectionAcceptor(Kind::FROM_FD, grpc::InsecureServerCredentials());
    }
  } else if (listens) {
    builder.AddListeningPort(options.address, credentials, &impl->port);
  }
  for (grpc::Service* service : services) builder.RegisterService(service);
  builder.RegisterCallbackGenericService(&impl->unknown_methods);
  impl->server = builder.BuildAndStart();
  if (impl->server == nullptr || (listens && impl->port == 0 && !options.address.starts_with("unix:"))) {
    return Unavailable("cannot listen on ", options.address, "; is the port in use?");
  }
  if (auto* const health = impl->server->GetHealthCheckService(); health != nullptr)
    health->SetServingStatus(options.serving && !options.starting);
  if (shares && (receiver != nullptr || options.methods == nullptr))
    impl->loop_of_feeds = std::make_unique<frames::Loops>("feeds", 1);
  if (shares && receiver != nullptr) {
    frames::ServerOptions feeds{.loops = impl->loop_of_feeds.get(),
                                .gate = impl->gate.get(),
                                .serve = std::bind_front(frames::ServeFeed, receiver)};
    TERRANE_ASSIGN_OR_RETURN(feeds.tls, TlsOfServer(options.tls));
    impl->feeds = std::make_unique<frames::Server>(std::move(feeds), std::vector<int>());
  }
  if (shares) {
    ServerOptions of_frames = options;
    if (options.methods == nullptr) of_frames.loops = impl->loop_of_feeds.get();
    TERRANE_ASSIGN_OR_RETURN(impl->frames, ServeFrames(of_frames, std::move(port), impl->gate.get(), impl->feeds.get(),
                                                       impl->acceptor.get(), impl->acceptor_without_tls.get()));
  }
  impl->address = impl->port == 0 ? options.address
                                  : StrCat(options.address.substr(0, options.address.rfind(':')), ":", impl->port);
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

Server::~Server() {
  Shutdown(std::chrono::seconds(1));
}

const std::string& Server::address() const {
  return impl_->address;
}
int Server::port() const {
  return impl_->port;
}

void Server::SetServing(bool serving) {
  if (impl_->server == nullptr) return;
  if (auto* health = impl_->server->GetHealthCheckService()) health->SetServingStatus(serving);
}

std::shared_ptr<grpc::Channel> Server::InProcessChannel(HybridClock* hybrid_clock) {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(kMaxMessageBytes);
  arguments.SetMaxSendMessageSize(kMaxMessageBytes);
  return impl_->server->experimental().InProcessChannelWithInterceptors(arguments, TimesOfClient(hybrid_clock));
}

void Server::Shutdown(std::chrono::milliseconds grace) {
  std::lock_guard lock(impl_->shutdown_mutex);
  if (impl_->shut_down) return;
  impl_->shut_down = true;
  if (impl_->role != nullptr) impl_->listener->RemoveRole(*impl_->role, grace);
  if (impl_->server == nullptr) return;
  SetServing(false);
  const MonotonicTime until = Clock::System()->Now() + grace;
  std::thread frames([this, until] {
    if (impl_->frames != nullptr) impl_->frames->Shutdown(until);
  });
  impl_->server->Shutdown(SystemDeadline(until));
  impl_->server->Wait();
  frames.join();
  // Last, because running writes need the answers of other replicas.
  if (impl_->feeds != nullptr) impl_->feeds->Shutdown(until);
}

}  // namespace terrane::rpc
