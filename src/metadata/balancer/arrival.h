// Decides where collections lie that a cutover or a restore is going to fill. They begin where the balancer would bring
// them, so no disk runs full during the copy, and nothing is copied twice. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "metadata/balancer/planner.h"

namespace terrane::balancer {

struct Arriving {
  std::string name;
  int64_t bytes = 0;
  bool sharded = false;  // it takes room on all shards, and gets no place
  bool stays_whole = false;
};

struct ArrivalPlan {
  struct Place {
    std::vector<ShardIndex> shards;  // several: it is spread over them
    Step::Need need = Step::Need::kDisk;
  };
  std::vector<Place> places;        // in the order of the collections. All are empty if no shard takes chunks
  std::vector<int64_t> used_bytes;  // by shard, afterwards
};

ArrivalPlan PlanArrival(Snapshot snapshot, const Policy& policy, std::span<const Arriving> arriving);

}  // namespace terrane::balancer
