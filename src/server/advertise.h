// Finds the address that other processes should use for a server that listens on all interfaces.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "net/rpc/credentials.h"

namespace terrane::server {

// "7000" for "db1:7000"
std::string PortOf(std::string_view address);

// True for "0.0.0.0:7000" and "[::]:7000". Other machines cannot connect to such an address.
bool ListensEverywhere(std::string_view listen);

// Replaces port 0 by a free port. kUnavailable: there is none.
absl::StatusOr<std::string> WithPort(const std::string& listen);

// Returns host and port at which others reach a server that listens on all interfaces. The host is the address from
// which this machine reaches the first of `peers` that resolves. Without peers it is the machine's first address that
// is not loopback, if there is one. If the certificate is valid for the machine's name but not for that address, it is
// the name.
std::string ReachableAddress(std::string_view listen, const std::vector<std::string>& peers, const rpc::TlsFiles& tls);

}  // namespace terrane::server
