// Decides which non-voters each shard has. Pure.
#pragma once

#include <optional>

#include "metadata/node_planner/candidates.h"
#include "metadata/node_planner/planner.h"
#include "metadata/node_planner/roster.h"

namespace terrane::node_planner {

// For one plan. The arguments must outlive it.
class NonVoters {
 public:
  NonVoters(const Snapshot* snapshot, const Policy* policy, const Regions* regions, Candidates* candidates, Plan* plan)
      : snapshot_(*snapshot), policy_(*policy), regions_(*regions), candidates_(*candidates), plan_(*plan) {}

  // Takes the spares that the shard lacks. With `may_step`, also adds or removes one non-voter.
  void PlanShard(GroupIndex index, const Roster& roster, bool may_step);
  // Takes the spares that a new shard needs. Returns a region that has too few, or null.
  const Regions::Region* TakeForNewShard(NodeList* taken);

 private:
  std::optional<Step> PlanRegion(GroupIndex index, const Roster& roster, size_t region);
  NodeList TakeSpares(size_t region, NodeList beside, const Group* group, int count);

  const Snapshot& snapshot_;
  const Policy& policy_;
  const Regions& regions_;
  Candidates& candidates_;
  Plan& plan_;
};

}  // namespace terrane::node_planner
