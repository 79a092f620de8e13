// Asks the shards for their epochs: each one once, and on the leader again while it is silent. So a service that has been
// replaced finds that out, although no process calls it. A rebuilt service also tells silent shards and nodes where it is.
#pragma once

#include <atomic>
#include <set>
#include <string>

#include "common/runtime/loop_thread.h"
#include "net/rpc/channel.h"

namespace terrane::metadata {

class Node;

// Thread-safe. The arguments must outlive this object.
class EpochWatch {
 public:
  EpochWatch(Node* node, rpc::ChannelPool* pool);

  // Call it when the node has its log.
  void Start();
  void Poke() { loop_.Poke(); }
  // This process has heard of the epoch in another way.
  void Note(uint32_t epoch) {
    noted_ = epoch;
    Poke();
  }
  void Stop();

 private:
  void Round();
  void CallSilentNodes();

  Node& node_;
  rpc::ChannelPool* const pool_;
  std::atomic<uint32_t> noted_ = 0;
  // Only the thread uses these two.
  std::set<std::string> asked_;  // names of shards
  uint32_t in_snapshot_ = 0;
  LoopThread loop_;
};

}  // namespace terrane::metadata
