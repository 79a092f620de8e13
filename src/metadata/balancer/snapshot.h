// A cluster as the planner sees it: plain data, with indexes instead of names.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/key_range.h"

namespace terrane::balancer {

using ShardIndex = uint32_t;
using ChunkIndex = uint32_t;
inline constexpr ShardIndex kNoShard = UINT32_MAX;

struct Shard {
  std::string name;
  std::vector<std::string> tags;
  bool answers = true;  // false: its figures are unknown, and nothing moves from or to it
  bool draining = false;
  bool incomplete = false;    // it has fewer voters than the cluster wants, so it gets no chunks
  int64_t disk_bytes = 0;     // 0: unknown, so there is room
  int64_t used_bytes = 0;     // of disk_bytes
  int64_t freeing_bytes = 0;  // of chunks that have just left, and may still be among used_bytes
  bool fold_failed = false;   // a short time ago
  int64_t cache_bytes = 0;    // of its leader; 0: unknown, so nothing fits
};

struct Zone {
  KeyRange range;
  std::string name;
};

struct Collection {
  std::string name;
  bool hashed = false;
  bool unsharded = false;
  std::vector<Zone> zones;  // in key order, disjoint
  std::string stays_whole;  // not empty: why this unsharded collection must not be spread, for people
  bool long_busy = false;   // it is unsharded, and has had Policy::least_load for the time of Policy::rest
  bool spread = false;
  bool ascending = false;  // it is spread, and its last chunk gets the new documents
  bool entries = false;    // of a global index
  bool waits = false;      // for its global indexes; until then it has no steps
  bool off = false;        // it has steps only for a drain
  bool never_merge = false;
  int64_t chunk_bytes = 0;  // 0: as in the policy
  // By what factor the best key for a spread relieves the busiest shard of the recent requests. 0: there are too few to tell.
  double relief = 0;
  std::string best_field;      // that key is the hash of this field; empty: ranges of `_id`
  std::string field;           // the same for its present key, if it is spread
  double present_relief = 0;   // of that key
  bool long_outdone = false;   // the balancer has spread it, and another key has been far better for long
  bool long_unpaying = false;  // the balancer has spread it, and that has not paid for long
  bool held = false;           // the balancer has lately spread it or taken that back, so now it does only what it must
};

// Where in a chunk its requests go.
enum class Shape : uint8_t { kUnknown, kSpread, kOneKey, kWandering };

struct Chunk {
  std::string min;  // it ends where the next chunk of its collection begins
  uint32_t collection = 0;
  uint32_t copy = 0;
  ShardIndex shard = 0;
  ShardIndex moving_to = kNoShard;  // the planner counts it there
  int64_t bytes = 0;
  float load = 0;  // requests per second
  Shape shape = Shape::kUnknown;
  bool busy = false;  // in a move, a reversible window or a split
  bool pinned = false;
  bool resting = false;      // it has moved a short time ago
  bool young = false;        // it was created or split a short time ago, so it is not merged
  bool indivisible = false;  // a split has found only one shard key
  bool folding = false;      // in a fold, which does not make it busy: the fold yields to a step
  float still_seconds = 0;   // since it was created, split or moved to its shard
};

struct Snapshot {
  std::vector<Shard> shards;
  std::vector<Collection> collections;
  std::vector<Chunk> chunks;  // by collection, then in key order; those of a collection fill its key space
  // Not empty: why sizes and loads are not compared yet, for people.
  std::string unsettled;
  bool reshards = false;  // some collection

  const Collection& CollectionOf(ChunkIndex chunk) const { return collections[chunks[chunk].collection]; }
  bool HasNext(ChunkIndex chunk) const {
    return chunk + 1 < chunks.size() && chunks[chunk + 1].collection == chunks[chunk].collection;
  }
  // The shard of the unsharded collections in the database of this one. kNoShard: there are none.
  ShardIndex HomeOfDatabase(std::string_view collection) const {
    const std::string_view prefix = collection.substr(0, collection.find('.') + 1);
    for (const Chunk& chunk : chunks) {
      const Collection& other = collections[chunk.collection];
      if (other.unsharded && other.name.starts_with(prefix)) return chunk.shard;
    }
    return kNoShard;
  }
  KeyRange RangeOf(ChunkIndex chunk) const {
    return {chunks[chunk].min, HasNext(chunk) ? std::optional(chunks[chunk + 1].min) : std::nullopt};
  }
};

}  // namespace terrane::balancer
