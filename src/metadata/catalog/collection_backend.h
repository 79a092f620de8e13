// Makes the shards follow the collections: creates the chunks of new collections and removes the copies of dropped
// ones, and then commits that this is done. Runs on the leader. Each step can be repeated, so a new leader starts from
// the beginning.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "metadata/catalog/global_index_loop.h"
#include "metadata/catalog/index_backend.h"
#include "metadata/reshard/resharder.h"

namespace terrane::metadata {

class Node;

// Thread-safe. Only Stop blocks. `node` must outlive this object.
class CollectionBackend {
 public:
  explicit CollectionBackend(Node* node);
  ~CollectionBackend();

  void StartLeading(Term term);
  void StopLeading();
  // Call it when collections have changed.
  void Changed(std::vector<uint32_t> collections);
  // The same for moves. These change often, so many calls share one.
  void MovesChanged();
  // Drops a collection that is still being created if a shard has not answered for some seconds. Calls `done` on any
  // thread with the name of that shard, or with "" if the collection stays. Never drops a collection that is ready.
  void GiveUp(CollectionId id, std::function<void(std::string shard)> done);
  // The part that builds indexes.
  const IndexBackend& indexes() const { return *indexes_; }
  const Resharder& resharder() const { return resharder_; }
  void Stop();

 private:
  class Loop;
  std::shared_ptr<Loop> loop_;
  std::unique_ptr<IndexBackend> indexes_;
  Resharder resharder_;
  GlobalIndexLoop global_indexes_;
};

}  // namespace terrane::metadata
