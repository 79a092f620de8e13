// Stands between a proxy and a shard, and ends each connection on which a certain text comes: a request that kills
// connections.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <list>
#include <string>
#include <string_view>
#include <thread>

#include "common/base/strings.h"
#include "net/frames/sockets.h"

namespace terrane::proxy::testing {

class FatalRelay {
 public:
  // `target`: host:port on this machine.
  FatalRelay(const std::string& target, std::string fatal_text)
      : target_port_(static_cast<uint16_t>(std::stoi(target.substr(target.rfind(':') + 1)))),
        fatal_text_(std::move(fatal_text)) {
    auto open = frames::Listen("127.0.0.1:0");
    listener_ = open->sockets.front();
    address_ = StrCat("127.0.0.1:", open->port);
    (void)!pipe(stop_);
    accepting_ = std::thread([this] { Accept(); });
  }
  ~FatalRelay() {
    close(stop_[1]);  // every thread sees the end of the pipe
    accepting_.join();
    for (std::thread& connection : connections_) connection.join();
    close(stop_[0]);
    close(listener_);
  }
  FatalRelay(const FatalRelay&) = delete;
  FatalRelay& operator=(const FatalRelay&) = delete;

  const std::string& address() const { return address_; }
  int killed() const { return killed_; }

 private:
  void Accept() {
    while (true) {
      pollfd ready[] = {{listener_, POLLIN, 0}, {stop_[0], POLLIN, 0}};
      poll(ready, 2, -1);
      if (ready[1].revents != 0) return;
      const int client = accept(listener_, nullptr, nullptr);
      if (client >= 0) connections_.emplace_back([this, client] { Pass(client); });
    }
  }
  void Pass(int client) {
    const int server = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(target_port_);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    bool open = connect(server, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0;
    while (open) {
      pollfd ready[] = {{client, POLLIN, 0}, {server, POLLIN, 0}, {stop_[0], POLLIN, 0}};
      poll(ready, 3, -1);
      open = ready[2].revents == 0 && (ready[0].revents == 0 || Move(client, server, true)) &&
             (ready[1].revents == 0 || Move(server, client, false));
    }
    close(client);
    close(server);
  }
  // False: the connection is over.
  bool Move(int from, int to, bool watched) {
    char bytes[1 << 16];
    const ssize_t got = recv(from, bytes, sizeof bytes, 0);
    if (got <= 0) return false;
    std::string_view left(bytes, static_cast<size_t>(got));
    if (watched && left.find(fatal_text_) != std::string_view::npos) {
      ++killed_;
      return false;
    }
    while (!left.empty()) {
      const ssize_t sent = send(to, left.data(), left.size(), MSG_NOSIGNAL);
      if (sent <= 0) return false;
      left.remove_prefix(static_cast<size_t>(sent));
    }
    return true;
  }

  const uint16_t target_port_;
  const std::string fatal_text_;
  std::string address_;
  int listener_ = -1;
  int stop_[2] = {-1, -1};
  std::atomic<int> killed_{0};
  std::thread accepting_;
  std::list<std::thread> connections_;  // used by accepting_ until it ends
};

}  // namespace terrane::proxy::testing
