// Says what is not protected in a cluster, for `terrane status`. Pure.
#pragma once

#include <string>
#include <vector>

namespace terrane::proxy {

struct Protection {
  bool beyond_loopback = false;  // a process of the cluster has another address than a loopback one
  bool tls = false;
  bool needs_certificate = false;  // of every client of this proxy
  bool names_kind = false;         // the certificate of this proxy says what kind of process it is for
  bool users = false;
};

// One sentence for each gap.
std::vector<std::string> OpenDoors(const Protection& protection);

}  // namespace terrane::proxy
