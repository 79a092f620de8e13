#include "server/http_port.h"

#include <sys/utsname.h>

#include <algorithm>
#include <utility>

#include "common/runtime/logging.h"
#include "common/runtime/metrics.h"
#include "net/web/host_names.h"

namespace terrane::server {
namespace {

web::HttpResponse RefusalOfHost() {
  return {421, "this port does not answer to this host name; use its address, or add the name to --http-names\n"};
}

}  // namespace

absl::Status HttpPort::Listen(const CommonSettings& common) {
  endpoint_file_ = std::filesystem::path(common.directory) / "http-endpoint";
  std::error_code ignored;
  std::filesystem::remove(endpoint_file_, ignored);
  const bool given = !common.http_listen.empty();
  const std::string address = given ? common.http_listen : common.http_usual;
  if (address == "off") return absl::OkStatus();
  for (const std::string& name : common.http_names)
    TERRANE_RETURN_IF_ERROR(Annotate(web::CheckHostPattern(name), "--http-names"));
  names_ = common.http_names;
  own_names_ = {"localhost", address, common.listen};
  if (utsname machine = {}; uname(&machine) == 0) own_names_.emplace_back(machine.nodename);
  on_loopback_ = rpc::IsLoopback(address);
  encrypted_ = common.tls.is_required();
  metrics_need_certificate_ = common.needs_certificate_or_login;
  absl::StatusOr<std::unique_ptr<web::HttpServer>> server = Unavailable("--listen has this port");
  const std::string port = address.substr(address.rfind(':') + 1);
  if (port == "0" || !common.listen.ends_with(":" + port))
    server = web::HttpServer::Listen(address, common.tls, common.insecure);
  if (server.ok()) {
    server_ = *std::move(server);
    server_->Serve([this](web::HttpRequest& request) { return Respond(request); });
    return WriteFileAtomically(endpoint_file_, server_->address() + "\n");
  }
  if (given) return Annotate(server.status(), "--http-listen");
  if (!absl::IsUnavailable(server.status())) return server.status();
  taken_ = address;
  LogWarn("http", "serves no console and no metrics; --http-listen names another address",
          {{"status", server.status()}});
  return absl::OkStatus();
}

bool HttpPort::ConsoleAnswersTo(const std::string& host, const RunningServer& server) const {
  // A foreign page has neither a fitting certificate nor a login. Only programs other than browsers name no host.
  if (encrypted_ || server.has_users() || host.empty() || web::IsIpAddress(host)) return true;
  return web::MatchesHost(names_, host) || host == web::PlainHost(server.advertised) ||
         std::ranges::count(own_names_, host, web::PlainHost) > 0;
}

web::HttpResponse HttpPort::Respond(web::HttpRequest& request) {
  constexpr std::chrono::seconds kPatienceWithStart(2);
  const std::string host = web::PlainHost(request.Header("host"));
  // Beyond loopback, probes and scrapes come with names that this process cannot know. They show no documents.
  if (on_loopback_ && !encrypted_ && !web::IsLoopbackHost(host) && !web::MatchesHost(names_, host))
    return RefusalOfHost();
  if (request.path == "/healthz") return {200, "ok\n"};
  MutexLock lock(mutex_);
  if (request.path != "/ready")
    started_.wait_for(lock, kPatienceWithStart,
                      [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stage_ != Stage::kStarting; });
  const RunningServer* const running = running_;
  const Stage stage = stage_;
  lock.unlock();
  if (running == nullptr) return {503, "this process is starting, or waits for its cluster\n"};
  if (request.path == "/ready") {
    if (stage == Stage::kStopping) return {503, "this process is stopping\n"};
    for (const auto& check : running->readiness) {
      if (const absl::Status status = check(); !status.ok()) return {503, StrCat(MessageOf(status), "\n")};
    }
    return {200, "ready\n"};
  }
  if (request.path != "/metrics") {
    if (running->console) return ConsoleAnswersTo(host, *running) ? running->console(request) : RefusalOfHost();
    return {404, "this process has only /metrics, /healthz and /ready; a proxy has the console\n"};
  }
  if (metrics_need_certificate_ && !request.origin.certificate)
    return {403, "/metrics needs a client certificate, unless tls-auth-clients is optional\n"};
  return {200, metrics::Scrape(), "text/plain; version=0.0.4; charset=utf-8"};
}

void HttpPort::BeginStop() {
  MutexLock lock(mutex_);
  stage_ = Stage::kStopping;
  started_.notify_all();
}

std::string HttpPort::Serve(const RunningServer& server) {
  {
    MutexLock lock(mutex_);
    running_ = &server;
    stage_ = Stage::kServing;
    started_.notify_all();
  }
  if (!taken_.empty())
    return StrCat("  console none, because ", taken_, " is in use; --http-listen HOST:PORT takes another address\n");
  if (server_ == nullptr) return "";
  LogInfo("http", "serving HTTP", {{"endpoint", server_->address()}});
  return StrCat("  console ", encrypted_ ? "https://" : "http://", server_->address(), "/\n");
}

void HttpPort::Stop() {
  BeginStop();
  std::error_code ignored;
  if (std::exchange(server_, nullptr) != nullptr) std::filesystem::remove(endpoint_file_, ignored);
}

}  // namespace terrane::server
