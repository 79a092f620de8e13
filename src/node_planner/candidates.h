// Chooses the nodes that get a role, so that a group is spread over failure domains and hosts.
#pragma once

#include <set>
#include <unordered_map>
#include <vector>

#include "node_planner/snapshot.h"

namespace terrane::node_planner {

// For one plan. The snapshot must outlive it.
class Candidates {
 public:
  explicit Candidates(const Snapshot* snapshot);

  // The spare that fits best beside these nodes, and has no number of a member of `group`, which may be null. `for_new_shard`:
  // only a steady one, and none that gives a domain more than its share of `size`. kNoNode: there is none.
  NodeIndex BestSpare(const std::vector<NodeIndex>& beside, const Group* group, int size, bool for_new_shard) const;
  void Take(NodeIndex spare);
  void GiveBack(NodeIndex spare);
  int spares() const { return static_cast<int>(spares_.size()); }

  // The same for the metadata service, which any node can join. `chosen` have to start again anyway.
  NodeIndex BestForMetadata(const std::vector<NodeIndex>& beside, const std::set<NodeIndex>& chosen) const;

  // How many of `nodes` are in the failure domain of this one.
  int InDomainOf(NodeIndex node, const std::vector<NodeIndex>& nodes) const;
  // The most members that a group of this size needs to have in one domain.
  int ShareOfADomain(int size) const;

 private:
  int OnHostOf(NodeIndex node, const std::vector<NodeIndex>& nodes) const;

  const Snapshot& snapshot_;
  std::vector<NodeIndex> spares_;
  std::unordered_map<Place, int> spares_of_domains_;
  std::vector<const Group*> shard_of_;  // by node; null: none
  int domains_ = 0;
};

}  // namespace terrane::node_planner
