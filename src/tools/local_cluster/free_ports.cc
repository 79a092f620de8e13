#include "tools/local_cluster/free_ports.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <fstream>
#include <mutex>

#include "common/base/status.h"

namespace terrane::local_cluster {
namespace {

constexpr int kLowest = 10'000;

// The first port of the range that the kernel uses for outgoing connections.
int EphemeralLow() {
  std::ifstream in("/proc/sys/net/ipv4/ip_local_port_range");
  int low = 32'768;
  in >> low;
  return low;
}

bool IsFree(uint16_t port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  const int on = 1;  // as servers do: remains of an ended connection do not matter
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool free = bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 && listen(fd, 1) == 0;
  close(fd);
  return free;
}

// Clusters that start at the same time could choose the same port before either listens. So this process holds a name for
// each of its latest choices.
bool Claim(uint16_t port) {
  constexpr size_t kMostClaims = 128;
  static std::mutex mutex;
  static auto& claims = *new std::deque<int>();
  sockaddr_un address{.sun_family = AF_UNIX};
  StrCat("terrane-port-", port).copy(address.sun_path + 1, sizeof address.sun_path - 1);  // in the abstract namespace
  const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return true;
  if (bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
    const bool taken = errno == EADDRINUSE;
    close(fd);
    return !taken;
  }
  std::lock_guard lock(mutex);
  claims.push_back(fd);
  if (claims.size() > kMostClaims) {
    close(claims.front());
    claims.pop_front();
  }
  return true;
}

}  // namespace

absl::StatusOr<std::vector<uint16_t>> ChooseFreePorts(size_t n, Random& random) {
  int low = kLowest, high = EphemeralLow() - 1;
  if (high - low < 1000) {  // the kernel's range covers almost everything, so use ports from it
    low = kLowest;
    high = 65'000;
  }
  std::vector<uint16_t> ports;
  for (int tries = 0; tries < 10'000 && ports.size() < n; ++tries) {
    const auto port = static_cast<uint16_t>(random.Between(low, high));
    if (std::find(ports.begin(), ports.end(), port) == ports.end() && Claim(port) && IsFree(port))
      ports.push_back(port);
  }
  if (ports.size() < n) return Unavailable("no ", n, " free ports between ", low, " and ", high, " on 127.0.0.1");
  return ports;
}

}  // namespace terrane::local_cluster
