#include "server/service_manager.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <string_view>

#include "common/runtime/logging.h"

namespace terrane::server {

// The protocol is one datagram, which is not worth a dependency on libsystemd.
void NotifyReady() {
  constexpr std::string_view kReady = "READY=1";
  const char* const variable = std::getenv("NOTIFY_SOCKET");
  const std::string_view path = variable == nullptr ? "" : variable;
  sockaddr_un address{.sun_family = AF_UNIX};
  if (path.empty() || path.size() >= sizeof address.sun_path) return;
  path.copy(address.sun_path, path.size());
  if (path.front() == '@') address.sun_path[0] = '\0';
  const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  if (fd < 0 || sendto(fd, kReady.data(), kReady.size(), MSG_DONTWAIT, reinterpret_cast<sockaddr*>(&address), size) < 0)
    LogWarn("server", "cannot tell systemd that this process is ready", {{"socket", path}});
  if (fd >= 0) close(fd);
}

}  // namespace terrane::server
