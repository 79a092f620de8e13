// The stateless proxy as a server: what terrane-proxy runs.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/access/audit_choice.h"
#include "cluster/access/login_mode.h"
#include "cluster/access/request_limits.h"
#include "common/base/hybrid_clock.h"
#include "common/limits/feature_level.h"
#include "net/rpc/credentials.h"
#include "proxy/server/rebuild_hook.h"

namespace terrane::rpc {
class SharedListener;
}

namespace terrane::proxy {

struct Entrance;

struct ProxyServerOptions {
  std::string listen = "127.0.0.1:0";      // port 0: any free port
  std::vector<std::string> metadata;       // endpoints of terrane-meta; at least one. The proxy learns of others
  std::filesystem::path directory;         // where it remembers those, and its cluster; empty: nowhere
  std::string cluster;                     // it uses no other one; empty: the first one that it meets
  uint32_t feature_level = kFeatureLevel;  // of this program; other values are for tests
  std::string region;                      // empty: unknown
  rpc::TlsFiles tls;
  bool insecure = false;  // allows listening on other than loopback addresses without TLS
  // For requests without a deadline.
  std::chrono::milliseconds default_deadline{10'000};
  // Limits for requests that wait for the end of a switch. Beyond them, requests are answered with UNAVAILABLE.
  std::chrono::milliseconds max_hold{5'000};
  int64_t max_held_requests = 10'000;
  int64_t max_held_bytes = 64 << 20;
  // Memory for all running pipelines and sorts together.
  int64_t max_pipeline_bytes = 1 << 30;
  int64_t max_spill_bytes = int64_t{10} << 30;  // of their temporary files, which lie in `directory`
  int64_t max_transaction_bytes = 1 << 30;
  access::RequestLimits limits;
  std::filesystem::path audit_log;  // empty: none
  access::AuditChoice audited;
  access::LoginMode login_mode = access::LoginMode::kFromFirstUser;
  // The handshake of TLS lets clients without a certificate in, but only so that they can log in with a password.
  bool needs_certificate_or_login = false;
  // In a process with several roles: its common server. Null: this proxy has its own address.
  rpc::SharedListener* listener = nullptr;
  HybridClock* hybrid_clock = nullptr;  // of the process, whose shard gets calls without frames; null: its own
  RebuildHook rebuild_metadata;         // null: the process cannot run a metadata node
};

// Thread-safe.
class ProxyServer {
 public:
  // When it returns, the server listens and serves. It fetches the routes in the background; requests wait for them.
  // kInvalidArgument: an option is wrong. kUnavailable: the address is in use.
  static absl::StatusOr<std::unique_ptr<ProxyServer>> Start(ProxyServerOptions options);
  virtual ~ProxyServer() = default;  // calls Stop()

  // The host:port on which it listens.
  virtual std::string address() const = 0;
  // For front ends of other protocols (entrance.h). Stop them before this server.
  virtual Entrance entrance() = 0;
  // kUnavailable: it has no routes yet.
  virtual absl::Status Ready() = 0;
  // The metadata service has these addresses now.
  virtual void SetMetadata(std::vector<std::string> endpoints) = 0;
  // Before a planned stop. Returns when the requests for documents that run now have ended, or at `until`.
  virtual void AwaitRequests(MonotonicTime until) = 0;
  // Answers running requests with UNAVAILABLE, soon. With a common server, call it before the server is shut down, and
  // Stop afterwards.
  virtual void Interrupt() = 0;
  // Refuses new requests and gives running ones up to a second to end. Blocks. May be called twice.
  virtual void Stop() = 0;
};

}  // namespace terrane::proxy
