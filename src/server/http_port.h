// The setting http-listen: the port for /healthz, /ready, /metrics and, in a process with a proxy, for the console.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "net/web/http_server.h"
#include "server/server_main.h"

namespace terrane::server {

class HttpPort {
 public:
  ~HttpPort() { Stop(); }

  // Takes the port before the server starts, so that a wrong setting leaves no traces. If the usual address is in use, the
  // server starts without the port. The probes are answered from now on, because a start can take long.
  absl::Status Listen(const CommonSettings& common);
  // Returns the line for the server's greeting. Call Stop before `server` stops.
  std::string Serve(const RunningServer& server);
  // /ready fails from now on.
  void BeginStop();
  // Waits for the running requests. May be called twice.
  void Stop();

 private:
  enum class Stage { kStarting, kServing, kStopping };
  web::HttpResponse Respond(web::HttpRequest& request);
  bool ConsoleAnswersTo(const std::string& host, const RunningServer& server) const;

  Mutex mutex_;
  ConditionVariable started_;
  Stage stage_ ABSL_GUARDED_BY(mutex_) = Stage::kStarting;
  const RunningServer* running_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::unique_ptr<web::HttpServer> server_;
  std::filesystem::path endpoint_file_;
  std::string taken_;                   // the usual address, if it is in use
  std::vector<std::string> names_;      // the setting http-names
  std::vector<std::string> own_names_;  // of the machine, and in the addresses of this process
  bool on_loopback_ = false;
  bool encrypted_ = false;
  bool metrics_need_certificate_ = false;
};

}  // namespace terrane::server
