#include "net/rpc/channel.h"

#include <dlfcn.h>
#include <grpc/grpc.h>
#include <grpcpp/grpcpp.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <cerrno>

#include "absl/strings/str_replace.h"
#include "common/base/status.h"
#include "net/rpc/address_map.h"
#include "net/rpc/grpc_tls.h"
#include "net/rpc/hybrid_time.h"
#include "net/rpc/peer_channel.h"
#include "net/rpc/server.h"
#include "net/rpc/shared_listener.h"
#include "net/rpc/unary.h"

struct grpc_fd;

// gRPC 1.51 calls this function of its own between connect() and its look at errno (grpc/grpc#35064). Locks and allocations
// on that way can change errno, and gRPC then drops a good connection. The dynamic linker prefers this definition, which
// gives errno the true state of the socket.
// NOLINTNEXTLINE(readability-identifier-naming,misc-use-internal-linkage): the name is gRPC's
[[gnu::weak, gnu::visibility("default")]] grpc_fd* grpc_fd_create(int fd, const char* name, bool track_errors) {
  const int before = errno;
  static const auto kOwn = reinterpret_cast<decltype(&grpc_fd_create)>(dlsym(RTLD_NEXT, "_Z14grpc_fd_createiPKcb"));
  grpc_fd* const created = kOwn(fd, name, track_errors);
  tcp_info info{};
  socklen_t size = sizeof(info);
  const bool connects = getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
                        (info.tcpi_state == TCP_SYN_SENT || info.tcpi_state == TCP_ESTABLISHED);
  errno = connects ? EINPROGRESS : before;
  return created;
}

namespace terrane::rpc {
namespace {

grpc::ChannelArguments Arguments(const ChannelOptions& options) {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(kMaxMessageBytes);
  arguments.SetMaxSendMessageSize(kMaxMessageBytes);
  arguments.SetInt(GRPC_ARG_MAX_METADATA_SIZE, 64 * 1024);
  // Pauses between attempts to connect. With these a process that is back is found after 0.02 to 0.29 s, with gRPC's
  // defaults after 0.75 to 2.3 s.
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 50);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 300);
  // Despite its name, the time limit of one attempt. TCP, TLS and the first settings need four round trips, and a lost
  // packet costs a second.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 5000);
  // The name of a node may lead to a new address after its restart. gRPC would look it up again only after 30 s.
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 1000);
  // Pings notice a vanished peer after at most 8 s.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, options.reads_always ? 5000 : 2000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, options.reads_always ? 3000 : 6000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // Callers retry on their own, because gRPC knows nothing of routes and retry records.
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  if (options.own_connection) arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  return arguments;
}

class HeadersOfCall final : public grpc::experimental::Interceptor {
 public:
  explicit HeadersOfCall(const ChannelOptions::AddHeaders* add) : add_(*add) {}
  void Intercept(grpc::experimental::InterceptorBatchMethods* methods) override {
    if (methods->QueryInterceptionHookPoint(grpc::experimental::InterceptionHookPoints::PRE_SEND_INITIAL_METADATA))
      add_(methods->GetSendInitialMetadata());
    methods->Proceed();
  }

 private:
  const ChannelOptions::AddHeaders& add_;
};

class HeadersOfChannel final : public grpc::experimental::ClientInterceptorFactoryInterface {
 public:
  explicit HeadersOfChannel(ChannelOptions::AddHeaders add) : add_(std::move(add)) {}
  grpc::experimental::Interceptor* CreateClientInterceptor(grpc::experimental::ClientRpcInfo*) override {
    return new HeadersOfCall(&add_);
  }

 private:
  const ChannelOptions::AddHeaders add_;
};

// A channel on which every call fails.
std::shared_ptr<grpc::Channel> Broken(const std::string& endpoint, const std::string& why) {
  grpc_init();  // gRPC may not be initialized yet; the channel then keeps it so
  auto channel = grpc::CreateChannelInternal(
      "", grpc_lame_client_channel_create(endpoint.c_str(), GRPC_STATUS_UNAVAILABLE, why.c_str()), {});
  grpc_shutdown();
  return channel;
}

// "ipv4:10.0.0.1:7420,10.0.0.2:7420". A list has one family, so a mixed one has IPv4 addresses in the form of IPv6.
std::string TargetOf(const std::vector<std::string>& ip_addresses, std::string_view port) {
  const auto is_v6 = [](const std::string& ip) { return ip.find(':') != std::string::npos; };
  const bool v6 = std::ranges::any_of(ip_addresses, is_v6);
  std::string target;
  for (const std::string& ip : ip_addresses) {
    const std::string host =
        !v6 ? ip : StrCat(is_v6(ip) ? "[" : "[::ffff:", absl::StrReplaceAll(ip, {{"%", "%25"}}), "]");
    StrAppend(&target, target.empty() ? "" : ",", host, ":", port);
  }
  return StrCat(v6 ? "ipv6:" : "ipv4:", target);
}

}  // namespace

std::shared_ptr<grpc::Channel> MakeChannel(const std::string& endpoint, const ChannelOptions& options,
                                           const std::vector<std::string>& ip_addresses) {
  if (options.listener != nullptr && endpoint == options.listener->address()) {
    if (options.listener->Serves(options.shard)) return options.listener->Channel(options.hybrid_clock);
    return Broken(endpoint,
                  options.listener->Serves("") ? std::string(MessageOf(RoleIsAbsent())) : "this process is starting");
  }
  auto credentials = CredentialsOfChannel(options.tls);
  if (!credentials.ok()) return Broken(endpoint, std::string(MessageOf(credentials.status())));
  grpc::ChannelArguments arguments = Arguments(options);
  std::string address = MappedAddress(endpoint);
  if (!ip_addresses.empty()) {
    address = TargetOf(ip_addresses, address.substr(address.rfind(':') + 1));
    arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, endpoint);
  }
  if (address != endpoint && options.tls.encrypts_calls()) {
    arguments.SetSslTargetNameOverride(endpoint.substr(0, endpoint.rfind(':')));
  }
  auto interceptors = TimesOfClient(options.hybrid_clock);
  if (options.add_headers) interceptors.push_back(std::make_unique<HeadersOfChannel>(options.add_headers));
  if (options.listener != nullptr) {
    interceptors.push_back(std::make_unique<HeadersOfChannel>([cluster = options.listener->cluster()](auto* headers) {
      if (!headers->contains(kClusterKey)) headers->emplace(kClusterKey, cluster);
    }));
  }
  if (!options.shard.empty()) {
    interceptors.push_back(std::make_unique<HeadersOfChannel>(
        [shard = options.shard](auto* headers) { headers->emplace(kShardKey, shard); }));
  }
  return grpc::experimental::CreateCustomChannelWithInterceptors(address, *credentials, arguments,
                                                                 std::move(interceptors));
}

bool AwaitConnection(grpc::Channel* channel, MonotonicTime until) {
  while (true) {
    const grpc_connectivity_state state = channel->GetState(/*try_to_connect=*/true);
    if (state != GRPC_CHANNEL_IDLE && state != GRPC_CHANNEL_CONNECTING) return true;
    if (!channel->WaitForStateChange(state, SystemDeadline(until))) return false;
  }
}

std::shared_ptr<grpc::Channel> ChannelPool::Get(std::string_view endpoint, std::string_view shard) {
  std::lock_guard lock(mutex_);
  auto of_shard = entries_.find(shard);
  if (of_shard == entries_.end()) of_shard = entries_.try_emplace(std::string(shard)).first;
  auto it = of_shard->second.find(endpoint);
  if (it == of_shard->second.end()) {
    ChannelOptions one = options_;
    if (!shard.empty()) one.shard = shard;
    it = of_shard->second.emplace(std::string(endpoint), Entry()).first;
    one.own_connection |= options_.connections > 1;
    for (int i = 0; i < std::max(1, options_.connections); ++i) {
      it->second.channels.push_back(std::make_shared<PeerChannel>(it->first, one));
    }
  }
  Entry& entry = it->second;
  return entry.channels[entry.next++ % entry.channels.size()]->Get();
}

}  // namespace terrane::rpc
