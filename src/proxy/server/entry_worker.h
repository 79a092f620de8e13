// Asks the metadata service for work on global indexes, and does it.
#pragma once

#include "common/runtime/loop_thread.h"
#include "net/rpc/leader_client.h"
#include "proxy/statement.h"

namespace terrane::proxy {

// Thread-safe.
class EntryWorker {
 public:
  // Starts a thread, and listens to the routes. Both must outlive this object.
  EntryWorker(rpc::LeaderClient* metadata, const StatementEnvironment* environment);
  ~EntryWorker() { Stop(); }

  // Waits for the running step. May be called twice.
  void Stop();

 private:
  void NoteRoutes(const std::shared_ptr<const routing::ChunkMap>& map);
  void Run();

  rpc::LeaderClient& metadata_;
  const StatementEnvironment& environment_;
  std::shared_ptr<const routing::ChunkMap> last_;  // only the listener uses it
  LoopThread loop_;
};

}  // namespace terrane::proxy
