// Asks the metadata service for work on global indexes, and does it.
#pragma once

#include <memory>
#include <vector>

#include "common/runtime/loop_thread.h"
#include "net/rpc/leader_client.h"
#include "proxy/statement.h"

namespace terrane::proxy {

// Thread-safe.
class EntryWorker {
 public:
  // Starts its threads, and listens to the routes. Both must outlive this object.
  EntryWorker(rpc::LeaderClient* metadata, const StatementEnvironment* environment);
  ~EntryWorker() { Stop(); }

  // Waits for the running step. May be called twice.
  void Stop();

 private:
  void NoteRoutes(const std::shared_ptr<const routing::ChunkMap>& map);
  void Run(size_t number);

  rpc::LeaderClient& metadata_;
  const StatementEnvironment& environment_;
  std::shared_ptr<const routing::ChunkMap> last_;  // only the listener uses it
  std::vector<LoopThread> loops_;  // the first one looks for work. Each one that gets a step of a fill wakes the next
};

}  // namespace terrane::proxy
