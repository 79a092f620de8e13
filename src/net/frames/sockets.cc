#include "net/frames/sockets.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <string_view>

#include "common/base/endpoint.h"
#include "common/base/status.h"
#include "net/frames/frame.h"
#include "net/frames/host_addresses.h"

namespace terrane::frames {
namespace {

constexpr int kWaitingConnections = 4096;

using Addresses = std::unique_ptr<addrinfo, decltype(&freeaddrinfo)>;

absl::StatusOr<Addresses> Resolve(const std::string& address, int flags) {
  addrinfo wanted{};
  wanted.ai_family = AF_UNSPEC;
  wanted.ai_socktype = SOCK_STREAM;
  wanted.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const std::string port = address.substr(address.rfind(':') + 1);
  if (const int error = getaddrinfo(HostOf(address).c_str(), port.c_str(), &wanted, &found); error != 0) {
    return Unavailable("cannot find ", address, ": ", gai_strerror(error));
  }
  return Addresses(found, freeaddrinfo);
}

// False: it is too late.
bool Await(int fd, short events, Patience patience) {
  while (true) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(patience.until - Clock::System()->Now());
    if (left.count() <= 0 || (patience.stop != nullptr && *patience.stop)) return false;
    pollfd socket{fd, events, 0};
    const int ready = poll(&socket, 1, static_cast<int>(std::min<int64_t>(left.count(), 50)));
    if (ready > 0) return true;
    if (ready < 0 && errno != EINTR) return false;
  }
}

bool Send(Stream* stream, std::string_view bytes, Patience patience) {
  while (!bytes.empty()) {
    const int sent = stream->Write(bytes);
    if (sent < 0) return false;
    bytes.remove_prefix(static_cast<size_t>(sent));
    if (sent == 0 && !Await(stream->fd(), stream->wants_write() ? POLLOUT : POLLIN, patience)) return false;
  }
  return true;
}

// Reads as many bytes as `expected` has, and compares them.
bool Receive(Stream* stream, std::string_view expected, Patience patience) {
  char bytes[16];
  size_t got = 0;
  while (got < expected.size()) {
    const int read = stream->Read(bytes + got, expected.size() - got);
    if (read < 0) return false;
    got += static_cast<size_t>(read);
    if (std::memcmp(bytes, expected.data(), got) != 0) return false;
    if (read == 0 && !Await(stream->fd(), stream->wants_write() ? POLLOUT : POLLIN, patience)) return false;
  }
  return true;
}

absl::StatusOr<int> ConnectSocket(const addrinfo& to, Patience patience) {
  const int fd = socket(to.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return Unavailable("no socket: ", strerror(errno));
  if (connect(fd, to.ai_addr, to.ai_addrlen) == 0) return fd;
  int error = errno;
  if (error == EINPROGRESS) {
    error = ETIMEDOUT;
    if (Await(fd, POLLOUT, patience)) {
      socklen_t size = sizeof error;
      getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
      if (error == 0) return fd;
    }
  }
  close(fd);
  return Unavailable(strerror(error));
}

absl::StatusOr<int> ConnectToAny(const std::string& address, Patience patience) {
  std::vector<std::string> choices = {address};
  if (HasHostName(address)) {
    TERRANE_ASSIGN_OR_RETURN(const auto known, HostAddresses::OfProcess().Await(HostOf(address), patience.until));
    choices.clear();
    for (const std::string& ip : *known) choices.push_back(StrCat("[", ip, "]", address.substr(address.rfind(':'))));
  }
  absl::StatusOr<int> fd = Unavailable("no address");
  for (const std::string& choice : choices) {
    TERRANE_ASSIGN_OR_RETURN(const Addresses to, Resolve(choice, AI_NUMERICHOST));
    fd = ConnectSocket(*to, patience);
    if (fd.ok()) return fd;
  }
  return Annotate(fd.status(), address);
}

// 0.0.0.0 stands for IPv6 too, as in gRPC.
bool IsWildcard(const std::string& address) {
  const std::string host = HostOf(address);
  return host == "0.0.0.0" || host == "::";
}

absl::StatusOr<int> ListenOn(const sockaddr* address, socklen_t size) {
  const int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return Unavailable(strerror(errno));
  int on = 1;
  int off = 0;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (address->sa_family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  if (bind(fd, address, size) == 0 && listen(fd, kWaitingConnections) == 0) return fd;
  const int error = errno;
  close(fd);
  return MakeStatus(error == EADDRINUSE ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition,
                    strerror(error));
}

int PortOfSocket(int fd) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size);
  return ntohs(address.ss_family == AF_INET6 ? reinterpret_cast<sockaddr_in6*>(&address)->sin6_port
                                             : reinterpret_cast<sockaddr_in*>(&address)->sin_port);
}

void SetPort(sockaddr* address, int port) {
  if (address->sa_family == AF_INET6) {
    reinterpret_cast<sockaddr_in6*>(address)->sin6_port = htons(static_cast<uint16_t>(port));
  } else {
    reinterpret_cast<sockaddr_in*>(address)->sin_port = htons(static_cast<uint16_t>(port));
  }
}

absl::StatusOr<OpenPort> ListenOnAll(const std::string& address) {
  TERRANE_ASSIGN_OR_RETURN(const Addresses addresses, Resolve(address, AI_PASSIVE));
  OpenPort open;
  absl::Status why;
  for (const addrinfo* to = addresses.get(); to != nullptr && !absl::IsUnavailable(why); to = to->ai_next) {
    if (open.port != 0) SetPort(to->ai_addr, open.port);
    const auto fd = ListenOn(to->ai_addr, to->ai_addrlen);
    why = fd.status();
    if (!fd.ok()) continue;
    open.sockets.push_back(*fd);
    open.port = PortOfSocket(*fd);
  }
  // A machine may lack IPv6. But a port that another process has on one address is not ours.
  if (!open.sockets.empty() && !absl::IsUnavailable(why)) return open;
  for (const int fd : open.sockets) close(fd);
  return why;
}

}  // namespace

absl::StatusOr<Stream> OpenStream(const std::string& address, const Tls* tls, const std::string& host,
                                  Patience patience, Use use) {
  if (address.starts_with("unix:")) return absl::UnimplementedError("frames need TCP");
  TERRANE_ASSIGN_OR_RETURN(const int fd, ConnectToAny(address, patience));
  Stream plain(fd);
  const std::string_view preamble = tls == nullptr ? (use == Use::kFeed ? kFeedPreamble : kPreamble)
                                                   : (use == Use::kFeed ? kTlsFeedPreamble : kTlsPreamble);
  if (!Send(&plain, preamble, patience)) return absl::UnimplementedError(address);
  if (tls == nullptr) {
    if (!Receive(&plain, kGreeting, patience)) return absl::UnimplementedError(address + " does not know frames");
    return plain;
  }
  Stream encrypted(dup(plain.fd()), tls->Connect(host));
  if (!Receive(&encrypted, kGreeting, patience)) return absl::UnimplementedError(address + " does not know frames");
  return encrypted;
}

absl::StatusOr<std::chrono::microseconds> MeasureRoundTrip(const std::string& address, Patience patience) {
  if (address.starts_with("unix:")) return std::chrono::microseconds(0);
  TERRANE_ASSIGN_OR_RETURN(const int fd, ConnectToAny(address, patience));
  const Stream closes(fd);
  tcp_info info{};
  socklen_t size = sizeof info;
  if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return Unavailable(strerror(errno));
  return std::chrono::microseconds(info.tcpi_rtt);
}

absl::StatusOr<OpenPort> Listen(const std::string& address) {
  if (IsWildcard(address)) {
    if (auto both = ListenOnAll("[::]" + address.substr(address.rfind(':'))); both.ok()) return both;
  }
  return ListenOnAll(address);
}

}  // namespace terrane::frames
