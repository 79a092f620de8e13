#include "metadata/node_planner/candidates.h"

#include <algorithm>
#include <tuple>

#include "metadata/node_planner/stops.h"

namespace terrane::node_planner {
namespace {

bool HasNumberOf(const Group* group, const Node& node) {
  return group != nullptr && std::ranges::count(group->members, node.number, &Member::replica) > 0;
}

// Keeps the node with the least rank.
template <typename Rank>
struct BestNode {
  void Consider(NodeIndex other, const Rank& its) {
    if (node != kNoNode && its >= rank) return;
    node = other;
    rank = its;
  }
  NodeIndex node = kNoNode;
  Rank rank;
};

}  // namespace

Candidates::Candidates(const Snapshot* snapshot, const Policy* policy, const Regions* regions)
    : snapshot_(*snapshot),
      policy_(*policy),
      regions_(*regions),
      spares_of_regions_(regions->all().size()),
      shard_of_(snapshot->nodes.size()) {
  for (const Group& group : snapshot_.groups) {
    for (const Member& member : group.members) {
      if (member.node != kNoNode && !group.shard.empty()) shard_of_[member.node] = &group;
    }
  }
  for (NodeIndex index = 0; index < snapshot_.nodes.size(); ++index) {
    const Node& node = snapshot_.nodes[index];
    if (!node.retiring && node.Stays() && shard_of_[index] == nullptr && !node.runs_shard && node.begins_shard.empty())
      GiveBack(index);
  }
}

void Candidates::Count(NodeIndex spare, int change) {
  voting_spares_ += regions_.Of(spare).votes ? change : 0;
  spares_of_regions_[regions_.IndexOf(spare)] += change;
  spares_of_domains_[snapshot_.nodes[spare].domain] += change;
}

void Candidates::Take(NodeIndex spare) {
  std::erase(spares_, spare);
  Count(spare, -1);
}

void Candidates::GiveBack(NodeIndex spare) {
  spares_.push_back(spare);
  Count(spare, 1);
}

int Candidates::OnHostOf(NodeIndex node, const NodeList& nodes) const {
  const auto host = [this](NodeIndex one) { return snapshot_.nodes[one].host; };
  return static_cast<int>(std::ranges::count(nodes, host(node), host));
}

bool Candidates::Fits(NodeIndex spare, const NodeList& beside, int size, Fit fit) const {
  if (!regions_.Of(spare).votes) return false;
  const bool is_steady = !snapshot_.nodes[spare].unsteady;
  switch (fit) {
    case Fit::kAny:
      return true;
    case Fit::kRegion:
      return regions_.RegionExcess(spare, beside, size) < 0;
    case Fit::kNewShard:
      return is_steady && regions_.RegionExcess(spare, beside, size) < 0 &&
             regions_.DomainExcess(spare, beside, size) < 0;
    case Fit::kRelief:
      return is_steady && regions_.Relieves(spare, beside, size);
  }
  return false;
}

NodeIndex Candidates::BestSpare(const NodeList& beside, const Group* group, int size, Fit fit) const {
  BestNode<std::tuple<bool, bool, int, int, int, bool, int, int, uint64_t>> best;
  for (const NodeIndex spare : spares_) {
    const Node& node = snapshot_.nodes[spare];
    if (!Fits(spare, beside, size, fit) || HasNumberOf(group, node)) continue;
    const bool is_preferred = !policy_.preferred_regions.empty() && node.region == policy_.preferred_regions.front();
    // The places with the most spares give first, so that the rest can still make shards.
    best.Consider(spare,
                  {regions_.RegionExcess(spare, beside, size) >= 0, node.unsteady, regions_.InRegionOf(spare, beside),
                   regions_.InDomainOf(spare, beside), OnHostOf(spare, beside), !is_preferred,
                   -spares_of_regions_[regions_.IndexOf(spare)], -spares_of_domains_.at(node.domain), node.number});
  }
  return best.node;
}

NodeIndex Candidates::BestSpareIn(size_t region, const NodeList& beside, const Group* group) const {
  BestNode<std::tuple<bool, int, int, uint64_t>> best;
  if (spares_of_regions_[region] == 0) return kNoNode;
  for (const NodeIndex spare : spares_) {
    const Node& node = snapshot_.nodes[spare];
    if (regions_.IndexOf(spare) != region || HasNumberOf(group, node)) continue;
    best.Consider(spare, {node.unsteady, regions_.InDomainOf(spare, beside), OnHostOf(spare, beside), node.number});
  }
  return best.node;
}

NodeIndex Candidates::BestForMetadata(const NodeList& beside, int size, const std::set<NodeIndex>& chosen) const {
  BestNode<std::tuple<bool, bool, bool, int, int, int, bool, bool, uint64_t>> best;
  for (NodeIndex index = 0; index < snapshot_.nodes.size(); ++index) {
    const Node& node = snapshot_.nodes[index];
    if (!node.Stays() || node.retiring || node.runs_metadata || !regions_.Of(index).votes ||
        HasNumberOf(&snapshot_.groups[kMetadata], node))
      continue;
    // A node starts again for a new role. An idle spare comes last, because it would have to start again for a shard.
    const Group* const shard = shard_of_[index];
    best.Consider(index, {regions_.RegionExcess(index, beside, size) >= 0,
                          shard != nullptr && !CanSpare(snapshot_, *shard, index), node.unsteady,
                          regions_.InRegionOf(index, beside), regions_.InDomainOf(index, beside),
                          OnHostOf(index, beside), !chosen.contains(index), shard == nullptr, node.number});
  }
  return best.node;
}

}  // namespace terrane::node_planner
