// Makes the shards build the indexes of collections, and commits when an index is ready or has failed. Runs on the leader.
// The same step gives them the write gate. Each step can be repeated, so a new leader starts from the beginning.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/ids.h"

namespace terrane::metadata {

class Node;

// How far the shards are with the indexes of a collection, as last heard.
struct IndexProgress {
  int64_t documents = 0;
  int64_t added = 0;    // by the slowest index of each shard
  int64_t left_ms = 0;  // 0: unknown
  std::string waiting;  // why a shard takes longer; empty: none does
};

// Thread-safe. Only AwaitShards and Stop block. `node` must outlive this object.
class IndexBackend {
 public:
  explicit IndexBackend(Node* node);
  ~IndexBackend();

  void StartLeading(Term term);
  void StopLeading();
  // Call it when the records of these collections have changed, or any chunks.
  void Changed(std::vector<uint32_t> collections);
  // For a shard that may have lost the end of its log, and with it indexes, options or a write gate.
  void TellAgain(std::string shard) const;
  std::optional<IndexProgress> Progress(CollectionId collection) const;
  // Returns true when all copies know indexes and write gate of this revision, or the collection is gone. Returns false at
  // the deadline.
  bool AwaitShards(CollectionId collection, uint64_t schema_revision, MonotonicTime deadline) const;
  void Stop();

 private:
  class Loop;
  std::shared_ptr<Loop> loop_;
};

}  // namespace terrane::metadata
