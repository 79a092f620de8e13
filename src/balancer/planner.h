// Decides which chunks move, split and merge. Pure: it reads the snapshot, keeps no state and never blocks.
//
// A plan is complete: its moves lead to a balanced cluster, unless it also has splits. The host begins as many steps as the
// limits allow, and asks again. A plan names each chunk at most once.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "balancer/policy.h"
#include "balancer/snapshot.h"

namespace terrane::balancer {

// In the order of their importance.
enum class Goal : uint8_t {
  kDatabase,  // the unsharded collections of a database lie on one shard
  kZone,
  kDrain,
  kDisk,
  kLoad,
  kBytes,
  kSize,  // chunks are neither too large nor needlessly small
};

struct Step {
  enum class Kind : uint8_t { kMove, kSplit, kMerge };  // a merge takes the chunk and the next one
  Kind kind = Kind::kMove;
  Goal goal = Goal::kBytes;
  ChunkIndex chunk = 0;
  ShardIndex target = kNoShard;  // of a move or merge
  bool follows = false;          // a collection of the same database as in the step before; they begin together
  // For the reason: bytes, requests or percent of the disk, before this step.
  double of_source = 0;
  double of_target = 0;
  double mean = 0;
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

struct Plan {
  std::vector<Step> steps;  // the most urgent first
  std::vector<Obstacle> obstacles;
  std::vector<ShardSums> now;    // by shard
  std::vector<ShardSums> after;  // the running moves and the steps
  Band bytes;                    // of all shards that answer and do not drain
  Band load;
};

enum class Scope { kDrains, kEverything };

Plan MakePlan(const Snapshot& snapshot, const Policy& policy, Scope scope = Scope::kEverything);

// The zone that holds the chunk's first key; null: none.
const Zone* ZoneOf(const Snapshot& snapshot, ChunkIndex chunk);
// The first border of a zone inside the chunk; empty: there is none.
std::string ZoneBorderIn(const Snapshot& snapshot, ChunkIndex chunk);

}  // namespace terrane::balancer
