// Chooses the nodes that get a role, so that a group is spread over regions, failure domains and hosts.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "metadata/node_planner/regions.h"
#include "metadata/node_planner/snapshot.h"

namespace terrane::node_planner {

// What a spare must offer to become a voter.
enum class Fit : uint8_t {
  kAny,       // a copy is missing, and any is better than none
  kRegion,    // its region has room in the group
  kNewShard,  // it is steady, and its region and its failure domain have room
  kRelief,    // it is steady, and lets the group leave a crowded region or failure domain
};

// For one plan. The arguments must outlive it.
class Candidates {
 public:
  Candidates(const Snapshot* snapshot, const Policy* policy, const Regions* regions);

  // The spare that fits best as a voter beside these nodes, and has no number of a member of `group`, which may be null.
  // kNoNode: there is none.
  NodeIndex BestSpare(const NodeList& beside, const Group* group, int size, Fit fit) const;
  // The same for a non-voter in this region.
  NodeIndex BestSpareIn(size_t region, const NodeList& beside, const Group* group) const;
  void Take(NodeIndex spare);
  void GiveBack(NodeIndex spare);
  // Those that may become voters.
  int spares() const { return voting_spares_; }

  // The same for the metadata service, which any node can join. `chosen` have to start again anyway.
  NodeIndex BestForMetadata(const NodeList& beside, int size, const std::set<NodeIndex>& chosen) const;

 private:
  int OnHostOf(NodeIndex node, const NodeList& nodes) const;
  bool Fits(NodeIndex spare, const NodeList& beside, int size, Fit fit) const;
  void Count(NodeIndex spare, int change);

  const Snapshot& snapshot_;
  const Policy& policy_;
  const Regions& regions_;
  NodeList spares_;
  int voting_spares_ = 0;
  std::vector<int> spares_of_regions_;
  std::map<Place, int> spares_of_domains_;
  std::vector<const Group*> shard_of_;  // by node; null: none
};

}  // namespace terrane::node_planner
