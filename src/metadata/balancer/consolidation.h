// Chooses the shards that a cluster can do without. Pure.
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "metadata/balancer/planner.h"

namespace terrane::balancer {

// Shards of less worth drain first. The first field counts most.
struct ShardWorth {
  int replicas = 1;
  bool runs_metadata = false;  // so its drain frees no machine
};

struct ConsolidationWish {
  int64_t keep = 0;               // number of shards; 0: as few as hold the data below the warning of their disks
  double most_load = 1000;        // for each shard that stays
  std::vector<ShardWorth> worth;  // by shard; those after its end have the default
};

// The shards to drain. Of equal worth, the emptiest go first, because that moves the fewest bytes. Shards with pinned
// chunks stay, and so does the last shard of a zone. No shard drains while one with fewer replicas stays.
// kFailedPrecondition says why no shard can go, or not as many as `keep` asks for.
absl::StatusOr<std::vector<ShardIndex>> ChooseShardsToDrain(const Snapshot& snapshot, const Policy& policy,
                                                            const ConsolidationWish& wish);

}  // namespace terrane::balancer
