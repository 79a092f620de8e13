// Connections from the loops of this process to servers of frames: one for each loop and server, made when it is first
// needed.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/hybrid_clock.h"
#include "common/runtime/executor.h"
#include "net/frames/host_addresses.h"
#include "net/frames/loop.h"
#include "net/frames/methods.h"
#include "net/frames/peer.h"
#include "net/frames/tls.h"

namespace terrane::frames {

// Names a running call, so that any thread can cancel it.
struct CallHandle {
  std::shared_ptr<Peer> peer;
  uint32_t call = 0;
  void Cancel() const;
};

// How calls to an endpoint travel.
struct Travel {
  enum class Way { kUnused, kNoConnection, kFrames, kWithinProcess };
  Way way = Way::kUnused;
  std::string why;  // there is no connection
  // The connections of all loops.
  int64_t busy = 0;
  int64_t idle = 0;
  int64_t connecting = 0;
  int64_t made = 0;
};

// Thread-safe.
class Clients final : public PeerFinder {
 public:
  struct Options {
    Loops* loops = nullptr;                                   // must outlive this object
    HybridClock* hybrid_clock = nullptr;                      // must too; null: frames carry no times
    std::shared_ptr<const Tls> tls;                           // null: unencrypted
    std::function<std::string(std::string_view)> address_of;  // where an endpoint is; null: at itself
    // The methods of this process if the endpoint is its own and it serves already; else null. Null: it has none.
    std::function<const Methods*(std::string_view)> inside;
    // Names the cluster for each new connection. Servers of another one refuse its calls. Null or empty: not known.
    std::function<std::string_view()> cluster;
  };
  explicit Clients(Options options);
  ~Clients() override { Stop(); }
  // Ends all calls with kUnavailable. Call it before the loops are stopped.
  void Stop();

  // Null: this thread is no loop, or there is no connection yet. One is then being made, unless the server does not know
  // frames. Use gRPC meanwhile.
  std::shared_ptr<Peer> Find(const std::string& endpoint) override;

  // Runs the task on a loop, where Find works.
  bool HasPeersHere() const override { return Loop::Current() != nullptr; }
  void Post(std::function<void()> task) override { options_.loops->Next().Post(std::move(task)); }

  // How calls to the endpoints that Find has been asked for travel now. If the loops differ, the best way counts. Blocks
  // until all loops have answered, or until `until`; so not for a loop.
  std::map<std::string, Travel> Travels(MonotonicTime until) const;

 private:
  struct Server {
    std::shared_ptr<Peer> peer;
    std::function<void()> leave;  // ends the peer's calls
    bool within_process = false;
    bool connecting = false;
    int64_t connections_made = 0;
    MonotonicTime try_again{0};
    absl::Status failure;                                  // of the last attempt to connect
    std::string host;                                      // empty: the connection was made without a name
    std::shared_ptr<const HostAddresses::List> addresses;  // of the host, when the connection was made
    MonotonicTime check_host{0};
  };
  // Used by one loop only.
  struct OfLoop {
    Loop* loop;
    absl::flat_hash_map<std::string, Server> servers;
    bool stopped = false;
  };
  void Connect(OfLoop* of, const std::string& endpoint);
  static bool HostHasMoved(Server* server);
  static Travel TravelTo(const Server& server);

  const Options options_;
  std::vector<std::unique_ptr<OfLoop>> loops_;
  Executor connecting_;
  bool stopped_ = false;
};

}  // namespace terrane::frames
