// Decides which nodes hold the replicas of which group. Pure. A plan has at most one step for each group. Its host carries the
// steps out and plans again, so nothing is remembered between plans. docs/operations/nodes.md has the rules.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "metadata/node_planner/policy.h"
#include "metadata/node_planner/snapshot.h"

namespace terrane::node_planner {

struct Step {
  enum class Kind : uint8_t {
    kAdd,        // `node` becomes a learner, and a voter when it has caught up
    kAddPaired,  // the same, but it votes only together with another learner
    kAddNonVoter,
    kPromote,  // this kind and the next two are about `replica`
    kRemove,
    kMoveLeader,
    kDrain,
    kCancelDrain,
    kRemoveShard,  // it has no chunks. Its nodes become spares
    kBeginShard,   // this kind and the next two are about `node`, and have no group
    kCancelShard,
    kEndRetirement,
  };
  Kind kind = Kind::kAdd;
  GroupIndex group = kMetadata;
  NodeIndex node = kNoNode;
  uint64_t replica = 0;
  std::string shard;  // the name for kBeginShard
  std::string text;   // the step and its reason, for people

  bool HasGroup() const { return kind < Kind::kBeginShard; }
};

struct Plan {
  std::vector<Step> steps;
  std::vector<std::string> waits;       // what needs a step and has none, for people
  std::vector<std::string> countdowns;  // what gets a step only after some time, for people
  std::set<NodeIndex> chosen;           // the nodes that get a role now, or in one of the next plans
  bool paused = false;                  // too many nodes are silent
};

// Of the drains of a plan, its host checks first whether each chunk has a place. If not, it sets Group::drain_obstacle and
// plans again.
Plan MakePlan(const Snapshot& snapshot, const Policy& policy);

}  // namespace terrane::node_planner
