// The host of shard_move_steps.h. While this node leads, it proposes the next steps of each job.
#pragma once

#include "common/runtime/loop_thread.h"

namespace terrane::metadata {

class ChunkFrontend;
class Node;

// Thread-safe.
class JobLoop {
 public:
  // Both must outlive this object.
  JobLoop(Node* node, ChunkFrontend* chunks) : node_(*node), chunks_(*chunks) {}

  // Call it once, when the node has its log.
  void Start();
  // Does not block.
  void BeginStop() { loop_.BeginStop(); }
  // May be called twice.
  void Stop() { loop_.Stop(); }
  // Begins the next round at once.
  void Poke() { loop_.Poke(); }

 private:
  // Returns whether a job is moving chunks.
  bool Round();

  Node& node_;
  ChunkFrontend& chunks_;
  LoopThread loop_;
};

}  // namespace terrane::metadata
