// Says what is not protected in a cluster, for `terrane status`. Pure.
#pragma once

#include <string>
#include <vector>

namespace terrane::proxy {

struct Protection {
  bool beyond_loopback = false;  // a process of the cluster has another address than a loopback one
  bool tls = false;
  bool also_unencrypted = false;
  bool needs_certificate = false;  // of every client of this proxy
  bool names_kind = false;         // the certificate of this proxy says what kind of process it is for
  bool users = false;
  bool logins_are_optional = false;
  bool foreign_authority = false;   // this proxy trusts one that may sign certificates without a kind
  bool binds_certificates = false;  // the cluster's setting
  bool admits_any_peer = false;     // like the next one, see rpc::PeerBindings
  bool lists_peers = false;
};

// One sentence for each gap.
std::vector<std::string> OpenDoors(const Protection& protection);

}  // namespace terrane::proxy
