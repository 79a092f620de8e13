// Connects to servers of frames, and opens the port of a server.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "net/frames/stream.h"
#include "net/frames/tls.h"

namespace terrane::frames {

// How long to wait.
struct Patience {
  MonotonicTime until;
  const std::atomic<bool>* stop = nullptr;  // ends the wait earlier
};
enum class Use : uint8_t { kCalls, kFeed };

// Connects to host:port and exchanges preamble and greeting. Blocks. `tls`: null for a server without TLS; `host` is then
// not used. kUnavailable: no answer. kUnimplemented: the server does not know frames, or not for this use.
absl::StatusOr<Stream> OpenStream(const std::string& address, const Tls* tls, const std::string& host,
                                  Patience patience, Use use = Use::kCalls);

// The round trip to host:port, as the kernel measures it while it connects. Blocks. kUnavailable: no answer.
absl::StatusOr<std::chrono::microseconds> MeasureRoundTrip(const std::string& address, Patience patience);

// How long to use gRPC after this error of OpenStream. A server of an older version is restarted with a newer one some
// day.
inline std::chrono::milliseconds PauseAfter(const absl::Status& error) {
  return std::chrono::milliseconds(absl::IsUnimplemented(error) ? 10'000 : 500);
}

struct OpenPort {
  std::vector<int> sockets;  // they listen, and do not block
  int port = 0;
};
// Listens on all addresses of host:port; port 0 takes a free one. kUnavailable: it is in use.
absl::StatusOr<OpenPort> Listen(const std::string& address);

}  // namespace terrane::frames
