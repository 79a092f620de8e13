#include "proxy/server/open_doors.h"

#include "common/base/strings.h"

namespace terrane::proxy {

std::vector<std::string> OpenDoors(const Protection& protection) {
  const std::string_view programs =
      protection.beyond_loopback ? "every program that reaches the cluster" : "every program on this machine";
  std::vector<std::string> doors;
  if (!protection.users) {
    const bool optional = protection.logins_are_optional;
    doors.push_back(StrCat(optional ? "no access control: " : "no users: ",
                           protection.needs_certificate ? "every client with a certificate" : programs,
                           " may do everything (", optional ? "terrane-mongod --auth" : "terrane user create", ")"));
  }
  if (protection.also_unencrypted) {
    doors.push_back(StrCat("TLS is not required yet: ", programs, " can connect without it",
                           protection.users ? ", and pose as a process of the cluster" : "", " (tls-mode)"));
  }
  if (!protection.tls && protection.beyond_loopback)
    doors.emplace_back("no TLS: data crosses the network unencrypted (terrane certificates create)");
  if (protection.users && !protection.tls) {
    doors.push_back(
        StrCat("no certificates: ", programs,
               " can pose as a process of the cluster, which needs no login (terrane certificates create)"));
  } else if (protection.users && !protection.names_kind && !protection.lists_peers) {
    doors.emplace_back(
        "the certificates do not say what they are for: a client can pose as a process of the cluster, which needs no "
        "login (terrane certificates create, or name the processes in --tls-peers)");
  }
  if (protection.users && protection.foreign_authority && !protection.binds_certificates) {
    doors.push_back(
        StrCat("unbound certificates: each one that your authority has signed logs in as the user of its CN",
               protection.admits_any_peer ? ", and may join as a node" : "",
               " (finish any upgrade; name such users by their whole subject, and nodes without a kind in --tls-peers; "
               "then terrane settings set security.certificates bound)"));
  } else if (protection.users && protection.foreign_authority && protection.admits_any_peer) {
    doors.emplace_back(
        "tls-peers is any: each certificate that your authority has signed may join as a node (name the nodes in "
        "--tls-peers)");
  }
  return doors;
}

}  // namespace terrane::proxy
