// A consistent-hash ring with virtual nodes. It says which shard a chunk of a hashed collection should go to. The nodes of
// a shard depend only on its name, so a new shard takes arcs from all others, and no other arc changes hands. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "metadata/balancer/snapshot.h"

namespace terrane::balancer {

class Ring {
 public:
  static constexpr int kNodesOfAShard = 64;

  Ring(const Snapshot& snapshot, std::span<const ShardIndex> members);

  // A chunk of a hashed collection lies at the hash with which it begins. Other chunks are scattered.
  static uint64_t PositionOf(const Snapshot& snapshot, ChunkIndex chunk);

  // How far the next node is. The ring must have members.
  uint64_t DistanceFrom(uint64_t position) const { return nodes_[Next(position)].position - position; }
  // The first shard after the position that `takes` accepts. Tries only the nearest nodes.
  template <typename Takes>
  std::optional<ShardIndex> Owner(uint64_t position, Takes takes) const {
    constexpr size_t kNodesToTry = 16;
    const size_t first = Next(position);
    for (size_t i = 0; i < kNodesToTry && !nodes_.empty(); ++i) {
      const ShardIndex shard = nodes_[(first + i) % nodes_.size()].shard;
      if (takes(shard)) return shard;
    }
    return std::nullopt;
  }

 private:
  struct Node {
    uint64_t position;
    ShardIndex shard;
  };
  size_t Next(uint64_t position) const;

  std::vector<Node> nodes_;  // sorted
};

}  // namespace terrane::balancer
