// The setting http-listen: the port for /metrics and, in a process with a proxy, for the console.
#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "server/server_main.h"
#include "web/http_server.h"

namespace terrane::server {

class HttpPort {
 public:
  ~HttpPort() { Stop(); }

  // Takes the port before the server starts, so that a wrong setting leaves no traces. If the usual address is in use, the
  // server starts without the port.
  absl::Status Listen(const CommonSettings& common);
  // Returns the line for the server's greeting. `console` may be null.
  std::string Serve(web::Handler console);
  // Waits for the running requests. May be called twice.
  void Stop();

 private:
  std::unique_ptr<web::HttpServer> server_;
  std::filesystem::path endpoint_file_;
  std::string taken_;  // the usual address, if it is in use
  bool encrypted_ = false;
  bool metrics_need_certificate_ = false;
};

}  // namespace terrane::server
