#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstring>
#include <map>
#include <vector>

#include "common/base/status.h"
#include "loopback.h"
#include "tcp_echo.h"

namespace terrane::bench {
namespace {

class EchoServer {
 public:
  // `next`: socket of the next echo, or -1.
  EchoServer(int listener, int next) : epoll_(epoll_create1(EPOLL_CLOEXEC)), listener_(listener), next_(next) {
    Watch(STDIN_FILENO);
    Watch(listener_);
    if (next_ >= 0) AddPeer(next_);
  }

  // Returns true when standard input has ended, and false after an error.
  bool Run() {
    std::array<epoll_event, 64> events{};
    while (true) {
      const int n = epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), -1);
      for (int i = 0; i < n; ++i) {
        const int ready = events.at(static_cast<size_t>(i)).data.fd;
        if (ready == STDIN_FILENO) return true;
        if (ready == listener_) {
          const auto client = AcceptOnLoopback(listener_);
          if (!client.ok()) return false;
          AddPeer(*client);
        } else if (!Receive(ready)) {
          if (ready == next_) return false;
          peers_.erase(ready);
          close(ready);
        }
      }
      SendAnswers();
    }
  }

 private:
  struct Peer {
    std::vector<char> received;  // at most the begin of one frame, between two calls of Receive
    std::vector<EchoFrame> to_send;
  };
  struct Question {
    int client = -1;
    uint64_t id = 0;
  };

  void Watch(int file) const {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.fd = file;
    epoll_ctl(epoll_, EPOLL_CTL_ADD, file, &event);
  }
  void AddPeer(int socket) {
    peers_[socket];
    Watch(socket);
  }

  // Reads what there is and handles all whole frames. False: the connection has ended.
  bool Receive(int socket) {
    std::array<char, 64 << 10> buffer;
    const ssize_t n = recv(socket, buffer.data(), buffer.size(), 0);
    if (n <= 0) return false;
    std::vector<char>& received = peers_[socket].received;
    received.insert(received.end(), buffer.begin(), buffer.begin() + n);
    size_t handled = 0;
    for (; received.size() - handled >= sizeof(EchoFrame); handled += sizeof(EchoFrame)) {
      EchoFrame frame;
      std::memcpy(&frame, received.data() + handled, sizeof frame);
      Handle(socket, frame);
    }
    received.erase(received.begin(), received.begin() + static_cast<ptrdiff_t>(handled));
    return true;
  }

  void Handle(int socket, EchoFrame frame) {
    if (next_ < 0) {
      peers_[socket].to_send.push_back(frame);
    } else if (socket != next_) {
      questions_[++last_id_] = {socket, frame.id};
      frame.id = last_id_;
      peers_[next_].to_send.push_back(frame);
    } else if (const auto question = questions_.extract(frame.id)) {
      frame.id = question.mapped().id;
      if (const auto client = peers_.find(question.mapped().client); client != peers_.end()) {
        client->second.to_send.push_back(frame);
      }
    }
  }

  // All answers to a connection leave in one call. It never blocks for long: each client waits for its answer before it
  // sends more, so the buffers of the sockets have room.
  void SendAnswers() {
    for (auto& [socket, peer] : peers_) {
      if (peer.to_send.empty()) continue;
      SendAll(socket, peer.to_send.data(), peer.to_send.size() * sizeof(EchoFrame));
      peer.to_send.clear();
    }
  }

  const int epoll_;
  const int listener_;
  const int next_;
  std::map<int, Peer> peers_;  // by socket
  std::map<uint64_t, Question> questions_;
  uint64_t last_id_ = 0;
};

}  // namespace

int RunTcpEcho(uint16_t next_port) {
  const auto listener = ListenOnLoopback();
  if (!listener.ok()) return 1;
  absl::StatusOr<int> next = -1;
  if (next_port != 0) next = ConnectToLoopback(next_port);
  if (!next.ok()) return 1;
  std::printf("%d\n", listener->port);
  std::fflush(stdout);
  return EchoServer(listener->socket, *next).Run() ? 0 : 1;
}

}  // namespace terrane::bench
