#include "common/base/status.h"
#include "systems.h"
#include "tcp_echo.h"

namespace terrane::bench {
namespace {

class EchoConnection : public Connection {
 public:
  explicit EchoConnection(std::unique_ptr<TcpEchoClient> client) : client_(std::move(client)) {}
  absl::Status Read(int64_t id) override { return client_->Call(static_cast<uint64_t>(id)); }
  absl::Status Write(int64_t) override { return absl::UnimplementedError("an echo stores nothing"); }

 private:
  const std::unique_ptr<TcpEchoClient> client_;
};

class Echo : public System {
 public:
  Echo(int hops, std::unique_ptr<TcpEcho> echo)
      : info_{SystemKind::kEcho, StrCat("TCP echo, ", hops, hops == 1 ? " hop" : " hops"),
              StrCat("frames of ", sizeof(EchoFrame), " bytes; one thread with an epoll loop in each process")},
        echo_(std::move(echo)) {}
  const SystemInfo& info() const override { return info_; }
  absl::StatusOr<std::unique_ptr<Connection>> Connect() override {
    TERRANE_ASSIGN_OR_RETURN(auto client, TcpEchoClient::Connect(echo_->port()));
    return std::make_unique<EchoConnection>(std::move(client));
  }
  double CpuSeconds() const override { return echo_->CpuSeconds(); }

 private:
  const SystemInfo info_;
  const std::unique_ptr<TcpEcho> echo_;
};

}  // namespace

absl::StatusOr<Systems> StartEchoes() {
  Systems systems;
  for (const int hops : {1, 2}) {
    TERRANE_ASSIGN_OR_RETURN(auto echo, TcpEcho::Start(hops));
    systems.push_back(std::make_unique<Echo>(hops, std::move(echo)));
  }
  return systems;
}

}  // namespace terrane::bench
