#include "metadata/balancer/ring.h"

#include <algorithm>

#include "common/base/random.h"

namespace terrane::balancer {
namespace {

// FNV-1a. It must give the same result in all versions, so that all leaders see the same ring.
uint64_t SeedOf(std::string_view text) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return hash;
}

}  // namespace

Ring::Ring(const Snapshot& snapshot, std::span<const ShardIndex> members) {
  nodes_.reserve(members.size() * kNodesOfAShard);
  for (const ShardIndex shard : members) {
    Random random(SeedOf(snapshot.shards[shard].name));
    for (int i = 0; i < kNodesOfAShard; ++i) nodes_.push_back({random.Next(), shard});
  }
  std::ranges::sort(nodes_, {}, &Node::position);
}

uint64_t Ring::PositionOf(const Snapshot& snapshot, ChunkIndex index) {
  const Chunk& chunk = snapshot.chunks[index];
  const Collection& collection = snapshot.collections[chunk.collection];
  if (!collection.hashed) return Random(SeedOf(chunk.min) ^ SeedOf(collection.name)).Next();
  uint64_t hash = 0;
  for (size_t i = 0; i < sizeof hash; ++i)
    hash = hash << 8 | (i < chunk.min.size() ? static_cast<unsigned char>(chunk.min[i]) : 0);
  return hash;
}

size_t Ring::Next(uint64_t position) const {
  const auto next = std::ranges::lower_bound(nodes_, position, {}, &Node::position);
  return next == nodes_.end() ? 0 : static_cast<size_t>(next - nodes_.begin());
}

}  // namespace terrane::balancer
