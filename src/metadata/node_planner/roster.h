// What the members of one group amount to, for the planner.
#pragma once

#include <string>
#include <vector>

#include "metadata/node_planner/policy.h"
#include "metadata/node_planner/snapshot.h"

namespace terrane::node_planner {

struct Roster {
  Roster(const Snapshot& snapshot, const Policy& policy, const Group& group);

  bool HasMajority() const { return living_voters > voters / 2; }
  // How many members it lacks when the leaving ones have gone.
  int Lacks() const { return size - static_cast<int>(staying.size()); }

  bool of_nodes = true;  // false: a member has a process of its own, so operators change this group
  int size = 0;          // how many voters it should have
  int voters = 0;
  int living_voters = 0;
  int dependable_voters = 0;
  int staying_learners = 0;
  int lost = 0;                        // of the leaving ones: those that do not answer
  std::vector<const Member*> leaving;  // they retire, or have been silent for too long. The silent ones come first
  std::vector<const Member*> staying;
  std::vector<const Member*> non_voters;  // they are in none of the numbers and lists above
};

// Whether it retires, or has been silent for too long.
bool Leaves(const Snapshot& snapshot, const Policy& policy, const Group& group, const Member& member);
std::vector<NodeIndex> NodesOf(const std::vector<const Member*>& members);
// Whether its leader and the metadata service both hear from it.
bool IsLiving(const Snapshot& snapshot, const Member& member);
// For how long either has not, if its leader does not.
std::chrono::milliseconds SilenceOf(const Snapshot& snapshot, const Group& group, const Member& member);
// "node 2 retires", "node 2 has been silent for 300 s"
std::string WhyItLeaves(const Snapshot& snapshot, const Group& group, const Member& member);

}  // namespace terrane::node_planner
