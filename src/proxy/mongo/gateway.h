// Lets MongoDB's drivers use a proxy. The gateway poses as the router of a sharded cluster (mongos), and turns commands
// into the statements of the gRPC API. It has no query engine and no retries of its own. docs/guide/mongodb.md is its manual.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "net/frames/sockets.h"
#include "net/rpc/credentials.h"
#include "proxy/mongo/task.h"
#include "proxy/server/server.h"

namespace terrane::mongo {

class Command;
class Host;
struct Shared;

struct GatewayOptions {
  std::string listen;  // host:port; port 0: any free port
  rpc::TlsFiles tls;
  bool insecure = false;  // allows listening on other than loopback addresses without TLS
  std::string version;    // this one and the next: of Terrane
  std::string commit;
  int64_t max_connections = 20'000;
  std::string replica_set;  // as whose member the proxy poses; empty: as a mongos
  std::string advertise;    // its address in that set; empty: where it listens
  // Runs each command in the place of Dispatch (dispatch.h). For tests that let commands fail.
  std::function<Task(Command&)> run;
  Host* host = nullptr;  // set: without a replica set, it poses as a single mongod. Must outlive the gateway
};

class Gateway {
 public:
  // Takes the port; clients wait until Serve. kInvalidArgument: an option is wrong. kUnavailable: the address is in use.
  static absl::StatusOr<std::unique_ptr<Gateway>> Listen(GatewayOptions options);
  // The same for sockets that listen already. `options.listen` only names them.
  static absl::StatusOr<std::unique_ptr<Gateway>> OnPort(GatewayOptions options, frames::OpenPort port);
  virtual ~Gateway() = default;  // calls Stop()

  virtual std::string address() const = 0;
  virtual Shared& shared() = 0;
  // Call it once. The proxy must run until Stop has returned.
  virtual void Serve(proxy::ProxyServer* proxy) = 0;
  // Before a planned stop. Sends drivers to other proxies, and serves what they still send. Blocks until they have gone, at
  // most until `until`.
  virtual void SendDriversAway(MonotonicTime until) = 0;
  // Refuses new commands and gives running ones a second to end; then it interrupts the proxy. Blocks. May be called twice.
  virtual void Stop() = 0;
};

}  // namespace terrane::mongo
