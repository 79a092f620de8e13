// Says how many members of a group each region and failure domain should have. Pure.
//
// A group survives the loss of a region that has fewer than half of its voters. With three voting regions or more, that is
// each region's share. Regions count only when all nodes name theirs, so that nothing moves while an operator adds the
// names one by one. Until then all nodes are in one region.
#pragma once

#include <string>
#include <vector>

#include "metadata/node_planner/policy.h"
#include "metadata/node_planner/snapshot.h"

namespace terrane::node_planner {

using NodeList = std::vector<NodeIndex>;

// For one plan. The snapshot must outlive it.
class Regions {
 public:
  struct Region {
    std::string name;
    bool votes = true;
    int non_voters = 0;  // of each shard
    int domains = 0;     // this and the next: of the nodes that do not retire
    int answering = 0;
  };
  Regions(const Snapshot* snapshot, const Policy& policy);

  const std::vector<Region>& all() const { return regions_; }
  size_t IndexOf(NodeIndex node) const { return region_of_[node]; }
  const Region& Of(NodeIndex node) const { return regions_[IndexOf(node)]; }
  // Why the names have no effect, for people. Empty: they have, or there are none.
  const std::string& obstacle() const { return obstacle_; }
  // Whether no node of its region answers, while there are other regions.
  bool IsDark(NodeIndex node) const { return regions_.size() > 1 && Of(node).domains > 0 && Of(node).answering == 0; }

  // How many of `nodes` are in the region, or the failure domain, of this one.
  int InRegionOf(NodeIndex node, const NodeList& nodes) const;
  int InDomainOf(NodeIndex node, const NodeList& nodes) const;
  // How many more of `nodes` are there than a group with `size` voters needs to have. Negative: there is room.
  int RegionExcess(NodeIndex node, const NodeList& nodes, int size) const;
  int DomainExcess(NodeIndex node, const NodeList& nodes, int size) const;

  // One of `nodes` whose region has too many of them; kNoNode: there is none.
  NodeIndex InCrowdedRegion(const NodeList& nodes, int size) const;
  NodeIndex InCrowdedDomain(const NodeList& nodes, int size) const;
  // Whether the group is better spread if this node takes the place of one of `nodes`.
  bool Relieves(NodeIndex node, const NodeList& nodes, int size) const;

 private:
  int Share(NodeIndex node, int size) const;

  const Snapshot& snapshot_;
  std::vector<Region> regions_;
  std::vector<size_t> region_of_;  // by node
  int voting_ = 0;                 // regions
  std::string obstacle_;
};

}  // namespace terrane::node_planner
