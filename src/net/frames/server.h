// Answers requests in frames. Shares its port with gRPC: a connection that does not begin with the preamble of frames is
// passed on.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"
#include "common/runtime/call_counter.h"
#include "net/frames/gate.h"
#include "net/frames/loop.h"
#include "net/frames/methods.h"
#include "net/frames/stream.h"
#include "net/frames/tls.h"

namespace terrane::frames {

// A connection of a server. Lives on a loop; its functions are for that thread.
class Guest {
 public:
  virtual ~Guest() = default;
  // Cancels its running requests.
  virtual void CancelAll() = 0;
  // Closes the connection.
  virtual void Leave() = 0;
};

class Server;

struct ServerOptions {
  // All of these must outlive the server.
  Loops* loops = nullptr;
  const Methods* methods = nullptr;
  Gate* gate = nullptr;                 // null: all requests run
  HybridClock* hybrid_clock = nullptr;  // null: frames carry no times
  CallCounter* counter = nullptr;       // counts the running requests of applications; null: none are counted
  std::shared_ptr<const Tls> tls;       // null: unencrypted connections only
  bool also_unencrypted = false;        // with `tls`
  // Takes a connection of another protocol: the listening socket and the connected one, from which nothing was read. Runs
  // on a loop, so it must not block.
  std::function<void(int listener, int connection, bool begins_with_tls)> pass_on;
  // Takes the connections of feeds, with Serve. Must outlive this server. Null: they are passed on, as are calls without `methods`.
  Server* feeds = nullptr;
  // Set: the port belongs to another protocol alone. Gets each connection on its loop, and must call Welcome for it.
  std::function<void(Server*, Loop*, Stream)> serve;
};

// Thread-safe.
class Server {
 public:
  // Accepts connections on these sockets.
  Server(ServerOptions options, std::vector<int> sockets);
  // Shuts down without grace.
  ~Server();

  // Refuses new connections and requests, lets the running ones end, and cancels them at `until`. Returns when all
  // handlers have ended, so they must react to cancellation. May be called twice.
  void Shutdown(MonotonicTime until);

  // --- For its connections ---
  const ServerOptions& options() const { return options_; }
  // False: the server is shutting down.
  bool BeginRequest();
  void EndRequest();
  // Gives a connection that begins with a preamble of frames to a loop.
  void Serve(int fd, bool encrypted);
  // False: the server has stopped.
  bool Welcome(Loop* loop, const std::shared_ptr<Guest>& guest);

 private:
  class Listener;
  // Calls the function for each connection, on its loop. Returns when all have returned.
  void ForEach(void (Guest::*function)());

  const ServerOptions options_;
  std::vector<std::shared_ptr<Listener>> listeners_;
  Mutex mutex_;
  ConditionVariable ended_;
  int running_ ABSL_GUARDED_BY(mutex_) = 0;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::pair<Loop*, std::weak_ptr<Guest>>> guests_ ABSL_GUARDED_BY(mutex_);  // also some that have left
  size_t present_ ABSL_GUARDED_BY(mutex_) = 16;  // of them, when the list was last cleared
};

}  // namespace terrane::frames
