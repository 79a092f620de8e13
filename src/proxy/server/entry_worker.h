// Asks the metadata service for work on global indexes, and does it.
#pragma once

#include <condition_variable>
#include <mutex>
#include <thread>

#include "proxy/statement.h"
#include "rpc/leader_client.h"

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
  std::mutex mutex_;
  std::condition_variable wake_;
  bool has_met_any_ = false;  // global index
  bool expects_work_ = false;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace terrane::proxy
