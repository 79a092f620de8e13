#include "server/mongod/neighbours.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"

namespace terrane::server::mongod {
namespace {

constexpr char kAgreed[] = "ok";

sockaddr_un NeighbourAddress(const std::string& port) {
  sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  StrCat("terrane-mongod-", geteuid(), "-", port).copy(address.sun_path + 1, sizeof address.sun_path - 1);
  return address;
}

int PacketSocket() {
  return socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

bool IsOfThisUser(int fd) {
  ucred peer = {};
  socklen_t size = sizeof peer;
  return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.uid == geteuid();
}

bool AwaitInput(int fd, std::chrono::milliseconds limit) {
  pollfd watched{fd, POLLIN, 0};
  return poll(&watched, 1, static_cast<int>(limit.count())) > 0;
}

void SendPacket(int fd, std::string_view text) {
  send(fd, text.data(), text.size(), MSG_NOSIGNAL);  // after a failure, the asker gets no answer
}

// Empty: none has come.
std::string ReceivePacket(int fd) {
  std::string text(4096, '\0');
  const ssize_t size = AwaitInput(fd, std::chrono::seconds(30)) ? recv(fd, text.data(), text.size(), 0) : 0;
  text.resize(static_cast<size_t>(std::max<ssize_t>(size, 0)));
  return text;
}

}  // namespace

absl::Status TellNeighbour(const std::string& port, const std::string& text) {
  const int fd = PacketSocket();
  const sockaddr_un address = NeighbourAddress(port);
  std::string answer;
  if (connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 && IsOfThisUser(fd)) {
    SendPacket(fd, text);
    answer = ReceivePacket(fd);
  }
  close(fd);
  if (answer.empty()) return Unavailable("no terrane-mongod of this user runs there with --replSet");
  return answer == kAgreed ? absl::OkStatus() : FailedPrecondition(answer);
}

NeighbourSocket::NeighbourSocket(const std::string& port) : fd_(PacketSocket()) {
  const sockaddr_un address = NeighbourAddress(port);
  if (bind(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 && listen(fd_, SOMAXCONN) == 0)
    return;
  LogWarn("repl", "other members cannot invite this one, because another process has the same port number");
  close(std::exchange(fd_, -1));
}

NeighbourSocket::~NeighbourSocket() {
  if (fd_ >= 0) close(fd_);
}

void NeighbourSocket::Serve(std::chrono::milliseconds limit,
                            const std::function<absl::Status(const std::string&)>& answer) const {
  const int asker = AwaitInput(fd_, limit) ? accept4(fd_, nullptr, nullptr, SOCK_CLOEXEC) : -1;
  if (asker < 0) return;
  if (IsOfThisUser(asker)) {
    const absl::Status status = answer(ReceivePacket(asker));
    SendPacket(asker, status.ok() ? kAgreed : MessageOf(status));
  }
  close(asker);
}

}  // namespace terrane::server::mongod
