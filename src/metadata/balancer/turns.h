// Says when the moves and merges of a plan may begin under the limits of the policy. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "metadata/balancer/planner.h"

namespace terrane::balancer {

// The move of a tiny chunk mostly waits for syncs, which moves can share. So several of them count as one.
inline constexpr int64_t kTinyChunkBytes = 64'000;
inline constexpr int64_t kTinyMovesForOne = 4;
inline bool IsTiny(const Chunk& chunk) {
  return chunk.bytes <= kTinyChunkBytes && chunk.load < 1;
}

class Turns {
 public:
  // Both must outlive this object. No move is counted yet.
  Turns(const Snapshot& snapshot, const Policy& policy)
      : snapshot_(snapshot), policy_(policy), of_shard_(snapshot.shards.size()) {}

  void Begin(ChunkIndex chunk, ShardIndex target) { Count(chunk, target, 1); }
  void End(ChunkIndex chunk, ShardIndex target) { Count(chunk, target, -1); }
  // A batch holds its turns on the target until its last move has switched. It holds as many on each source, or one for each
  // chunk if that is less.
  void BeginBatch(std::span<const ChunkIndex> chunks, ShardIndex target, int64_t turns) {
    std::map<ShardIndex, int64_t> moves_from;
    for (const ChunkIndex chunk : chunks) ++moves_from[snapshot_.chunks[chunk].shard];
    for (const auto& [source, moves] : moves_from) of_shard_[source] += kTinyMovesForOne * std::min(moves, turns);
    of_shard_[target] += kTinyMovesForOne * turns;
    total_ += kTinyMovesForOne * turns;
  }

  // How many moves may still begin, of chunks that are not tiny.
  int64_t FreeOn(ShardIndex shard) const { return policy_.moves_per_shard - of_shard_[shard] / kTinyMovesForOne; }
  int64_t FreeInCluster() const { return policy_.moves_in_cluster - total_ / kTinyMovesForOne; }

  bool Allow(const Step& step) const {
    return FreeInCluster() > 0 && FreeOn(step.target) > 0 && FreeOn(snapshot_.chunks[step.chunk].shard) > 0 &&
           (step.kind != Step::Kind::kMerge || FreeOn(snapshot_.chunks[step.chunk + 1].shard) > 0);
  }

 private:
  void Count(ChunkIndex index, ShardIndex target, int64_t sign) {
    const Chunk& chunk = snapshot_.chunks[index];
    // The size of a chunk on a silent shard is unknown.
    const int64_t weight = IsTiny(chunk) && snapshot_.shards[chunk.shard].answers ? sign : sign * kTinyMovesForOne;
    of_shard_[chunk.shard] += weight;
    if (target != chunk.shard) of_shard_[target] += weight;
    total_ += weight;
  }

  const Snapshot& snapshot_;
  const Policy& policy_;
  std::vector<int64_t> of_shard_;  // in moves of tiny chunks, like the next one
  int64_t total_ = 0;
};

}  // namespace terrane::balancer
