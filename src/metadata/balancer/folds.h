// Chooses which copies a shard folds into one. Pure.
//
// Each move or batch makes a copy with indexes of its own, and a lookup without the shard key searches them all. So a shard
// with a thousand moved chunks would be a thousand times slower than one that was loaded directly.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "metadata/balancer/planner.h"
#include "metadata/balancer/policy.h"
#include "metadata/balancer/snapshot.h"

namespace terrane::balancer {

// A new hashed collection has four on each shard. The next two batches should not make the shard rewrite them all.
inline constexpr int kLeastCopiesOfAFold = 7;

struct Fold {
  ShardIndex shard = 0;
  std::vector<ChunkIndex> chunks;  // of one collection, in key order
  int copies = 0;
  int64_t bytes = 0;
};

// At most one for each shard, and none on a shard that has a move, a fold, or one of `steps`.
std::vector<Fold> ChooseFolds(const Snapshot& snapshot, const Policy& policy, const std::vector<Step>& steps);

// "folds 40 copies with 38 GB into one on s2"
std::string Describe(const Snapshot& snapshot, const Fold& fold);

}  // namespace terrane::balancer
