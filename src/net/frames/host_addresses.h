// Keeps the last good addresses of host names, so that connections do not depend on a name server. Frames and gRPC's
// channels between servers (net/rpc/peer_channel.h) both take their addresses from here.
//
// Each use of a name starts a new look-up in the background if the last one is old. A look-up that fails changes nothing.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"

namespace terrane::frames {

// Whether the endpoint has a name that needs a look-up, and no IP address or path.
bool HasHostName(std::string_view endpoint);

// Thread-safe.
class HostAddresses {
 public:
  // IP addresses as text, the preferred one first.
  using List = std::vector<std::string>;
  // May block for long. kNotFound: the name server knows no address.
  using LookUp = std::function<absl::StatusOr<List>(const std::string& host)>;

  // How old a look-up may be: for a host with a working connection, and for one without.
  static constexpr std::chrono::seconds kWhileConnected{5};
  static constexpr std::chrono::seconds kWhileUnconnected{1};

  explicit HostAddresses(LookUp look_up, const Clock* clock = Clock::System());
  // Uses the system's resolver.
  static HostAddresses& OfProcess();

  // Never blocks. Null: no look-up has succeeded yet. The result is the same object until the addresses change.
  std::shared_ptr<const List> Known(const std::string& host, std::chrono::seconds max_age);
  // For a new connection. Blocks only if no address is known. kUnavailable: there is none by `until`.
  absl::StatusOr<std::shared_ptr<const List>> Await(const std::string& host, MonotonicTime until);
  // Looks up the names of endpoints that may be needed later, when the name server may be silent.
  void Prepare(const std::vector<std::string>& endpoints);
  // Why the name server has not answered lately for a name that it once knew, for people. Empty: no such trouble.
  std::string Trouble() const;

 private:
  class State;
  const std::shared_ptr<State> state_;  // shared with the threads, because a look-up cannot be interrupted
};

// Whether a host has left all its former addresses. Another process may answer there.
bool HasMoved(const HostAddresses::List& former, const HostAddresses::List& present);

}  // namespace terrane::frames
