// Decides which replica leads each group. Pure.
#pragma once

#include "metadata/node_planner/planner.h"

namespace terrane::node_planner {

// For the groups that have no step in `plan` yet. Takes leaders from nodes that retire or are held, brings them into the
// preferred regions, and spreads them over the hosts there. In a paused plan, it only brings them into the regions.
void PlanLeaders(const Snapshot& snapshot, const Policy& policy, Plan* plan);

}  // namespace terrane::node_planner
