// The HTTP port of a process, for its metrics and the console. Each connection carries one request.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "common/runtime/executor.h"
#include "net/frames/server.h"
#include "net/frames/sockets.h"
#include "net/rpc/credentials.h"
#include "net/web/http.h"

namespace terrane::web {

class HttpServer {
 public:
  // Takes the port; clients wait until Serve. kInvalidArgument: the address or the files are wrong. kUnavailable: the
  // address is in use.
  static absl::StatusOr<std::unique_ptr<HttpServer>> Listen(const std::string& address, const rpc::TlsFiles& tls,
                                                            bool insecure);
  // Waits for the running handlers.
  ~HttpServer();

  const std::string& address() const { return address_; }
  // Call it once.
  void Serve(Handler handler);

 private:
  class Connection;
  HttpServer(std::string address, std::shared_ptr<const frames::Tls> tls, bool also_unencrypted, frames::OpenPort port);

  const std::string address_;
  const std::shared_ptr<const frames::Tls> tls_;
  const bool also_unencrypted_;
  frames::OpenPort port_;  // the server takes its sockets
  Handler handler_;
  std::atomic<int> connections_{0};
  frames::Loops loops_{"http", 1};
  Executor workers_;
  std::unique_ptr<frames::Server> server_;
};

}  // namespace terrane::web
