#include "proxy/server/open_doors.h"

#include "common/strings.h"

namespace terrane::proxy {

std::vector<std::string> OpenDoors(const Protection& protection) {
  const std::string_view programs =
      protection.beyond_loopback ? "every program that reaches the cluster" : "every program on this machine";
  std::vector<std::string> doors;
  if (!protection.users) {
    doors.push_back(StrCat("no users: ", protection.needs_certificate ? "every client with a certificate" : programs,
                           " may do everything (terrane user create)"));
  }
  if (!protection.tls && protection.beyond_loopback)
    doors.emplace_back("no TLS: data crosses the network unencrypted (terrane certificates create)");
  if (protection.users && !protection.tls) {
    doors.push_back(
        StrCat("no certificates: ", programs,
               " can pose as a process of the cluster, which needs no login (terrane certificates create)"));
  } else if (protection.users && !protection.names_kind) {
    doors.emplace_back(
        "the certificates do not say what they are for: a client can pose as a process of the cluster, which needs no "
        "login (terrane certificates create)");
  }
  return doors;
}

}  // namespace terrane::proxy
