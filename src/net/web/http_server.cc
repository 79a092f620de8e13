#include "net/web/http_server.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <optional>
#include <utility>

#include "common/base/endpoint.h"
#include "common/base/status.h"
#include "net/web/request_reader.h"

namespace terrane::web {
namespace {

constexpr int kHttpWorkers = 8;
constexpr int kMostHttpConnections = 512;
constexpr std::chrono::seconds kTimeForRequest(10);
constexpr std::chrono::seconds kTimeForResponse(60);

}  // namespace

class HttpServer::Connection final : public frames::Loop::Watcher,
                                     public frames::Guest,
                                     public std::enable_shared_from_this<Connection> {
 public:
  Connection(HttpServer* server, frames::Loop* loop, frames::Stream stream)
      : server_(*server), loop_(*loop), stream_(std::move(stream)) {
    ++server_.connections_;
  }
  ~Connection() override { --server_.connections_; }

  void Begin() {
    loop_.Watch(stream_->fd(), EPOLLIN, shared_from_this());
    Limit(kTimeForRequest);
  }
  void OnReady(uint32_t) override {
    if (!output_.empty()) return Write();
    // While the handler runs, only the end of the connection is reported.
    reader_.complete() ? Leave() : Read();
  }
  void OnTime() override {
    if (Clock::System()->Now() >= ends_) Leave();
  }
  void CancelAll() override {}
  void Leave() override {
    if (!stream_) return;
    loop_.Forget(stream_->fd());
    stream_.reset();
  }

 private:
  void Limit(std::chrono::seconds time) {
    ends_ = Clock::System()->Now() + time;
    loop_.WakeAt(ends_, weak_from_this());
  }

  // TLS yields one whole record here and keeps nothing back, so the socket tells when there is more.
  void Read() {
    const int got = stream_->Read(loop_.scratch(), frames::Loop::kScratchBytes);
    if (got < 0) return Leave();
    loop_.Change(stream_->fd(), got == 0 && stream_->wants_write() ? EPOLLOUT : EPOLLIN);
    if (got == 0) return;
    if (const auto refusal = reader_.Take({loop_.scratch(), static_cast<size_t>(got)})) return Send(*refusal);
    if (!reader_.complete()) return;
    loop_.Change(stream_->fd(), 0);
    Limit(kTimeForResponse);
    reader_.request().origin = stream_->origin();
    const bool posted = server_.workers_.Post([self = shared_from_this()] {
      self->loop_.Post([self, response = self->server_.handler_(self->reader_.request())] { self->Send(response); });
    });
    if (!posted) Send({503, "this process is stopping\n"});
  }

  void Send(const HttpResponse& response) {
    if (!stream_) return;
    output_ = Encode(response, reader_.request().method != "HEAD");
    Write();
  }

  void Write() {
    int sent = 1;
    while (sent > 0 && sent_ < output_.size()) {
      sent = stream_->Write(std::string_view(output_).substr(sent_));
      sent_ += static_cast<size_t>(std::max(sent, 0));
    }
    sent == 0 ? loop_.Change(stream_->fd(), EPOLLOUT) : Leave();
  }

  HttpServer& server_;
  frames::Loop& loop_;
  std::optional<frames::Stream> stream_;  // nullopt: closed
  RequestReader reader_;
  std::string output_;
  size_t sent_ = 0;
  MonotonicTime ends_{0};
};

HttpServer::HttpServer(std::string address, std::shared_ptr<const frames::Tls> tls, bool also_unencrypted,
                       frames::OpenPort port)
    : address_(std::move(address)),
      tls_(std::move(tls)),
      also_unencrypted_(also_unencrypted),
      port_(std::move(port)),
      workers_("http", kHttpWorkers) {}

absl::StatusOr<std::unique_ptr<HttpServer>> HttpServer::Listen(const std::string& address, const rpc::TlsFiles& tls,
                                                               bool insecure) {
  if (!address.ends_with(":0")) TERRANE_RETURN_IF_ERROR(CheckEndpoint(address));
  if (address.starts_with("unix:")) return InvalidArgument("expected host:port, not a socket file");
  TERRANE_RETURN_IF_ERROR(rpc::CheckListenAddress(address, tls, insecure));
  TERRANE_ASSIGN_OR_RETURN(auto sessions, rpc::TlsOfServer(tls));
  TERRANE_ASSIGN_OR_RETURN(frames::OpenPort port, frames::Listen(address));
  std::string bound = StrCat(address.substr(0, address.rfind(':') + 1), port.port);
  return std::unique_ptr<HttpServer>(
      new HttpServer(std::move(bound), std::move(sessions), tls.accepts_both(), std::move(port)));
}

HttpServer::~HttpServer() {
  for (const int fd : port_.sockets) close(fd);
  workers_.Stop();
  if (server_ != nullptr) server_->Shutdown(Clock::System()->Now());
  loops_.Stop();
}

void HttpServer::Serve(Handler handler) {
  handler_ = std::move(handler);
  const auto serve = [this](frames::Server* server, frames::Loop* loop, frames::Stream stream) {
    if (connections_ >= kMostHttpConnections) return;
    const auto connection = std::make_shared<Connection>(this, loop, std::move(stream));
    if (server->Welcome(loop, connection)) connection->Begin();
  };
  server_ = std::make_unique<frames::Server>(
      frames::ServerOptions{.loops = &loops_, .tls = tls_, .also_unencrypted = also_unencrypted_, .serve = serve},
      std::exchange(port_.sockets, {}));
}

}  // namespace terrane::web
