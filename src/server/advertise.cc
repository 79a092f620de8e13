#include "server/advertise.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>

#include "common/base/endpoint.h"
#include "common/base/status.h"
#include "net/rpc/address_map.h"

namespace terrane::server {
namespace {

// "10.0.0.5" or "fd00::5". Empty for other kinds of addresses and for those that are valid on one link only.
std::string TextOf(const sockaddr* address) {
  char text[INET6_ADDRSTRLEN] = "";
  if (address->sa_family == AF_INET) {
    inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(address)->sin_addr, text, sizeof text);
  } else if (address->sa_family == AF_INET6) {
    const in6_addr& six = reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
    if (!IN6_IS_ADDR_LINKLOCAL(&six)) inet_ntop(AF_INET6, &six, text, sizeof text);
  }
  return text;
}

// The address of this machine from which `peer` is reached. Sends nothing, because connecting a UDP socket only chooses
// a route.
std::string AddressTowards(const std::string& peer, int family) {
  const std::string endpoint = rpc::MappedAddress(peer);
  addrinfo hints = {};
  hints.ai_family = family;
  hints.ai_socktype = SOCK_DGRAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(HostOf(endpoint).c_str(), PortOf(endpoint).c_str(), &hints, &found) != 0) return "";
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> addresses(found, freeaddrinfo);
  std::string own;
  for (const addrinfo* one = found; one != nullptr && own.empty(); one = one->ai_next) {
    const int fd = socket(one->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) continue;
    sockaddr_storage address = {};
    socklen_t size = sizeof address;
    if (connect(fd, one->ai_addr, one->ai_addrlen) == 0 &&
        getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size) == 0) {
      own = TextOf(reinterpret_cast<sockaddr*>(&address));
    }
    close(fd);
  }
  return own;
}

std::string FirstAddress(int family) {
  ifaddrs* found = nullptr;
  if (getifaddrs(&found) != 0) return "";
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> interfaces(found, freeifaddrs);
  for (const ifaddrs* one = found; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || (one->ifa_flags & IFF_UP) == 0 || (one->ifa_flags & IFF_LOOPBACK) != 0) continue;
    if (family != AF_UNSPEC && one->ifa_addr->sa_family != family) continue;
    if (std::string text = TextOf(one->ifa_addr); !text.empty()) return text;
  }
  return "";
}

}  // namespace

std::string PortOf(std::string_view address) {
  return std::string(address.substr(address.rfind(':') + 1));
}

bool ListensEverywhere(std::string_view listen) {
  const std::string host = HostOf(listen);
  return host == "0.0.0.0" || host == "::" || host == "0:0:0:0:0:0:0:0";
}

absl::StatusOr<std::string> WithPort(const std::string& listen) {
  if (PortOf(listen) != "0") return listen;
  const int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in6 address = {};
  address.sin6_family = AF_INET6;
  socklen_t size = sizeof address;
  const bool bound = fd >= 0 && bind(fd, reinterpret_cast<sockaddr*>(&address), size) == 0 &&
                     getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size) == 0;
  if (fd >= 0) close(fd);
  if (!bound) return Unavailable("no port is free on ", listen);
  return StrCat(listen.substr(0, listen.rfind(':')), ":", ntohs(address.sin6_port));
}

std::string ReachableAddress(std::string_view listen, const std::vector<std::string>& peers, const rpc::TlsFiles& tls) {
  const int family = HostOf(listen) == "0.0.0.0" ? AF_INET : AF_UNSPEC;
  std::string host;
  for (const std::string& peer : peers) {
    // A list may contain the name of this machine, which often leads to a loopback address.
    if (std::string own = AddressTowards(peer, family); !own.empty()) host = std::move(own);
    if (!host.empty() && !host.starts_with("127.") && host != "::1") break;
  }
  if (host.empty()) host = FirstAddress(family);
  if (host.empty()) host = "127.0.0.1";
  if (!tls.certificate.empty() && !rpc::IsCertificateFor(tls.certificate, host)) {
    char name[256] = "";
    if (gethostname(name, sizeof name - 1) == 0 && rpc::IsCertificateFor(tls.certificate, name)) host = name;
  }
  return StrCat(host.find(':') == std::string::npos ? host : "[" + host + "]", ":", PortOf(listen));
}

}  // namespace terrane::server
