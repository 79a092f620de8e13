// A network for one local cluster. Each process has its own network namespace. All namespaces and the caller are
// connected to one switch:
//
//   caller's namespace                terrane-3f9a1c-switch                terrane-3f9a1c-s1-a, ...-m1, ...-p1
//     tn3f9a1c 198.18.7.1  --------  caller    bridge    s1-a  --------  eth0 198.18.7.2
//                                                        m1    --------  eth0 198.18.7.3
//
// The bridge has its own namespace too. So the machine's firewall rules do not affect traffic between the processes
// (Docker drops bridged traffic), and the caller's namespace gets only one new interface. The network has no route to
// others. `ip` (iproute2) does the work; errors contain its message.
//
// The network does not survive a reboot. Until Remove, names in /var/run/netns keep it.
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/random.h"

namespace terrane::local_cluster {

// Chooses a subnet, such as "198.18.7.0/24", that no route covers. `routes` is the output of `ip -4 route show table
// all`. Routes shorter than /8 do not count, because they cover almost everything. The subnet comes from the range for
// network tests (RFC 2544), which is not reached over default routes, or else from 10.0.0.0/8. kResourceExhausted: no
// subnet is free.
absl::StatusOr<std::string> ChooseSubnet(std::string_view routes, Random& random);
// The first line of `routes` that overlaps with the subnet. Empty: there is none.
std::string OverlappingRoute(std::string_view routes, std::string_view subnet);
// An address in a /24 subnet that none of `endpoints` (host:port) uses. The first one, .1, is the caller's.
// kResourceExhausted: no address is free.
absl::StatusOr<std::string> FreeAddress(std::string_view subnet, const std::vector<std::string>& endpoints);

class NetworkNamespaces {
 public:
  // Checks that this process may create such networks, by creating one and removing it. kFailedPrecondition says what
  // is missing. Blocks for about 50 ms.
  static absl::Status Permitted();
  // Returns a /24 subnet that no current route covers.
  static absl::StatusOr<std::string> ChooseFreeSubnet();

  // `name` distinguishes the networks of different clusters. It has at most 6 letters or digits, names of processes at
  // most 15.
  NetworkNamespaces(std::string name, std::string subnet) : name_(std::move(name)), subnet_(std::move(subnet)) {}

  // Creates what is missing of the network and of the processes' namespaces (name -> address). Existing parts do not
  // change, and pulled cables stay pulled. kFailedPrecondition says what is missing, or which route now uses the
  // subnet. The network may then be incomplete; the next Make completes it, and Remove removes it.
  absl::Status Make(const std::map<std::string, std::string>& processes) const;
  // Removes everything with this name. Does nothing if there is nothing. Processes that still use the network lose
  // their connections.
  absl::Status Remove() const;
  // The same for one process.
  absl::Status RemoveProcess(const std::string& process) const;
  // Pulls the cable of a process, or plugs it in again. While it is pulled, no data passes, and no side is notified.
  absl::Status SetCable(const std::string& process, bool plugged) const;

  // "terrane-3f9a1c-s1-a", as in `ip netns exec`. `process` may be empty.
  std::string NamespaceOf(std::string_view process) const;
  // The file to open for setns().
  std::filesystem::path PathOf(std::string_view process) const;
  // The caller's interface: "tn3f9a1c".
  std::string CallersLink() const;

 private:
  absl::Status MakeSwitch() const;
  absl::Status MakeProcess(const std::string& process, const std::string& address) const;

  const std::string name_;
  const std::string subnet_;
};

}  // namespace terrane::local_cluster
