// Chooses the moves of a plan that fill one new copy on their target. Pure.
//
// A copy for each chunk would have indexes of its own, and a fold would have to write all data a second time.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "metadata/balancer/planner.h"
#include "metadata/balancer/turns.h"

namespace terrane::balancer {

struct Batch {
  std::vector<Step> steps;  // in the order of their chunks
  int64_t turns = 1;        // so many work at the same time
  int64_t bytes = 0;
};

// The first of `steps`, which `turns` allows, and the later moves of its collection that have the same target and goal. The
// batch may have only that step.
Batch ChooseBatch(const Snapshot& snapshot, const Policy& policy, const Turns& turns, std::span<const Step> steps,
                  const std::set<ChunkIndex>& left_out);

// "It fills one copy with 7 more chunks, 5.0 GB in all"
std::string Describe(const Batch& batch);

}  // namespace terrane::balancer
