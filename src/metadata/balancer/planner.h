// Decides which chunks move, split and merge, and which collections are spread or come back to one shard. Pure: it keeps no state and never blocks.
//
// A plan is complete: its moves lead to a balanced cluster, unless it also has splits or spreads. The host begins as many
// steps as the limits allow, and asks again. A plan names each chunk at most once.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "metadata/balancer/policy.h"
#include "metadata/balancer/snapshot.h"

namespace terrane::balancer {

// In the order of their importance.
enum class Goal : uint8_t {
  kDatabase,  // the unsharded collections of a database lie on one shard
  kZone,
  kDrain,
  kDisk,
  kShares,  // each shard has an equal part of a large spread collection, or of the entries of a global index
  kLoad,
  kBytes,
  kSize,  // chunks are neither too large nor needlessly small
};

struct Step {
  // A merge takes the chunk and the next one. kRespread gives a spread collection its best key.
  enum class Kind : uint8_t { kMove, kSplit, kMerge, kSpread, kUnspread, kRespread };
  // Why a collection is spread. The last two leave no choice.
  enum class Need : uint8_t { kPays, kCache, kDisk };
  Kind kind = Kind::kMove;
  Goal goal = Goal::kBytes;
  ChunkIndex chunk = 0;
  ShardIndex target = kNoShard;  // of a move, a merge or kUnspread
  bool follows = false;          // a collection of the same database as in the step before; they begin together
  // For the reason: bytes, requests or percent of the disk, before this step.
  double of_source = 0;
  double of_target = 0;
  double mean = 0;
  Need need = Need::kPays;  // only a spread that pays gets the best key; the others get ranges, which copies nothing

  bool concerns_collection() const { return kind == Kind::kUnspread || kind == Kind::kRespread; }
};

// A chunk that should leave its shard, and cannot.
struct Obstacle {
  enum class Kind : uint8_t { kPinned, kNoShard, kNoRoom };
  Kind kind = Kind::kPinned;
  Goal goal = Goal::kDrain;
  ChunkIndex chunk = 0;
};

struct ShardSums {
  int64_t chunks = 0;
  int64_t bytes = 0;
  double load = 0;
};

// The values that need no move.
struct Band {
  double mean = 0;
  double width = 0;
  double low() const { return mean - width; }
  double high() const { return mean + width; }
};

// How a collection with the goal kShares lies on the shards.
struct Shares {
  std::vector<int64_t> bytes;  // by shard, after the running moves and the steps
  Band band;
  double mean_load = 0;
};

struct Plan {
  std::vector<Step> steps;  // the most urgent first
  std::vector<Obstacle> obstacles;
  std::vector<ShardSums> now;    // by shard
  std::vector<ShardSums> after;  // the running moves and the steps
  Band bytes;                    // of all shards that answer and do not drain
  Band load;
  std::map<uint32_t, Shares> shares;  // by collection
};

enum class Scope { kDrains, kEverything };

Plan MakePlan(const Snapshot& snapshot, const Policy& policy, Scope scope = Scope::kEverything);

// A larger chunk is split.
inline int64_t LargestChunk(const Collection& collection, const Policy& policy) {
  return collection.chunk_bytes > 0 ? collection.chunk_bytes : policy.chunk_bytes;
}

// Neither a batch nor a fold makes a larger one.
inline int64_t LargestCopy(const Shard& shard, const Policy& policy) {
  constexpr int64_t kCopiesOfAFullDisk = 32;
  return policy.fold_bytes > 0 ? policy.fold_bytes : shard.disk_bytes / kCopiesOfAFullDisk;
}

// The zone that holds the chunk's first key; null: none.
const Zone* ZoneOf(const Snapshot& snapshot, ChunkIndex chunk);
// The first border of a zone inside the chunk; empty: there is none.
std::string ZoneBorderIn(const Snapshot& snapshot, ChunkIndex chunk);

}  // namespace terrane::balancer
