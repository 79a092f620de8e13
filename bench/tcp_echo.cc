#include "tcp_echo.h"

#include <unistd.h>

#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "child.h"
#include "common/base/status.h"
#include "loopback.h"
#include "process_usage.h"

namespace terrane::bench {
namespace {

class TcpEchoProcesses : public TcpEcho {
 public:
  // `processes`: the one that clients connect to is the last.
  TcpEchoProcesses(std::vector<std::unique_ptr<Child>> processes, uint16_t port)
      : processes_(std::move(processes)), port_(port) {}
  ~TcpEchoProcesses() override {
    while (!processes_.empty()) processes_.pop_back();
  }
  uint16_t port() const override { return port_; }
  double CpuSeconds() const override {
    double seconds = 0;
    for (const auto& process : processes_) seconds += UsageOf(process->pid()).cpu_seconds;
    return seconds;
  }

 private:
  std::vector<std::unique_ptr<Child>> processes_;
  const uint16_t port_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<TcpEcho>> TcpEcho::Start(int hops) {
  std::vector<std::unique_ptr<Child>> processes;
  int port = 0;
  for (int hop = 0; hop < hops; ++hop) {
    TERRANE_ASSIGN_OR_RETURN(auto process, Child::Start({"tcp-echo", StrCat(port)}));
    if (!absl::SimpleAtoi(process->line(), &port)) return Internal("an echo printed no port: ", process->line());
    processes.push_back(std::move(process));
  }
  return std::make_unique<TcpEchoProcesses>(std::move(processes), static_cast<uint16_t>(port));
}

absl::StatusOr<std::unique_ptr<TcpEchoClient>> TcpEchoClient::Connect(uint16_t port) {
  TERRANE_ASSIGN_OR_RETURN(const int socket, ConnectToLoopback(port));
  return std::make_unique<TcpEchoClient>(socket);
}

TcpEchoClient::~TcpEchoClient() {
  close(socket_);
}

absl::Status TcpEchoClient::Call(uint64_t payload) {
  const EchoFrame question = {++last_id_, {payload}};
  EchoFrame answer;
  if (!SendAll(socket_, &question, sizeof question) || !ReceiveAll(socket_, &answer, sizeof answer)) {
    return Unavailable("the echo has closed the connection");
  }
  if (answer.id != question.id || answer.payload[0] != payload) return Internal("the echo sent a wrong answer");
  return absl::OkStatus();
}

}  // namespace terrane::bench
