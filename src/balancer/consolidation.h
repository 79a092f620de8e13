// Chooses the shards that a cluster can do without. Pure.
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "balancer/planner.h"

namespace terrane::balancer {

struct ConsolidationWish {
  int64_t keep = 0;         // number of shards; 0: as few as hold the data below the warning of their disks
  double most_load = 1000;  // for each shard that stays
};

// The shards to drain; the emptiest go first, because that moves the fewest bytes. Shards with pinned chunks stay, and so
// does the last shard of a zone. kFailedPrecondition says why no shard can go, or not as many as `keep` asks for.
absl::StatusOr<std::vector<ShardIndex>> ChooseShardsToDrain(const Snapshot& snapshot, const Policy& policy,
                                                            const ConsolidationWish& wish);

}  // namespace terrane::balancer
