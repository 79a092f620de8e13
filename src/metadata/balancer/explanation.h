// Says in sentences why the planner does what it does. Pure.
#pragma once

#include <string>
#include <vector>

#include "metadata/balancer/planner.h"

namespace terrane::balancer {

// Without the chunk's name: "moves from s1 to s3, because s1 has 900 MB, ...".
std::string Describe(const Snapshot& snapshot, const Policy& policy, const Step& step);
// "cannot leave s1, which drains: it is pinned (terrane chunk unpin)"
std::string Describe(const Snapshot& snapshot, const Policy& policy, const Obstacle& obstacle);

// Whether the chunk makes its shard hot, and no split helps.
bool HasHotKey(const Snapshot& snapshot, const Policy& policy, ChunkIndex chunk);

// What the chunk is, and why it moves or stays. `plan` was made from the snapshot.
std::vector<std::string> Explain(const Snapshot& snapshot, const Policy& policy, const Plan& plan, ChunkIndex chunk);

}  // namespace terrane::balancer
