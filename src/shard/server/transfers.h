// What a replica needs to take in chunks: the files of segments, the imports of moves, and the pacer that slows them down.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "migration/transfer/import_manager.h"
#include "migration/transfer/pacer.h"
#include "migration/transfer/segment_files.h"
#include "net/rpc/channel.h"
#include "shard/server/local_replica.h"

namespace terrane::shard {

// The parts are thread-safe. Each is null until it is made.
class Transfers {
 public:
  // Call them in this order, after the replica's host is open and before its log is. Stop both parts before the replica.
  // `endpoint` returns the address at which the peers reach this replica.
  void MakeFiles(const LocalReplica* replica, std::function<std::string()> endpoint);
  // `pool` has the channels to the sources of moves.
  void MakeImports(const LocalReplica* replica, rpc::ChannelPool* pool);
  void StopImports();

  SegmentFiles* files() const { return files_.get(); }
  Pacer* pacer() const { return pacer_.get(); }
  ImportManager* imports() const { return imports_.get(); }

 private:
  std::unique_ptr<SegmentFiles> files_;
  std::unique_ptr<Pacer> pacer_;
  storage::Store* store_ = nullptr;  // whose removals it paces
  std::unique_ptr<ImportManager> imports_;
};

}  // namespace terrane::shard
