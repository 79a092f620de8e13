#include "metadata/node_planner/regions.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/base/strings.h"

namespace terrane::node_planner {
namespace {

constexpr int kRegionsToSurviveOne = 3;

int DividedUp(int count, int parts) {
  return (count + parts - 1) / std::max(parts, 1);
}

}  // namespace

Regions::Regions(const Snapshot* snapshot, const Policy& policy) : snapshot_(*snapshot) {
  const auto is_unnamed = [](const Node& node) { return node.region.empty() && !node.retiring; };
  const auto unnamed = std::ranges::find_if(snapshot_.nodes, is_unnamed);
  const bool count = unnamed == snapshot_.nodes.end();
  const bool are_wanted = !policy.voting_regions.empty() || !policy.non_voters.empty() ||
                          std::ranges::any_of(snapshot_.nodes, [](const Node& node) { return !node.region.empty(); });
  if (!count && are_wanted)
    obstacle_ = StrCat("replicas are not placed by regions, because node ", unnamed->number, " names none (--region)");

  std::map<std::string, size_t, std::less<>> indexes;
  const auto index_of = [&](const std::string& name) {
    const auto [entry, is_new] = indexes.try_emplace(count ? name : "", regions_.size());
    if (is_new) regions_.push_back({.name = entry->first});
    return entry->second;
  };
  std::set<std::pair<size_t, Place>> domains;
  for (const Node& node : snapshot_.nodes) {
    const size_t index = region_of_.emplace_back(index_of(node.region));
    if (node.retiring) continue;
    regions_[index].domains += domains.emplace(index, node.domain).second ? 1 : 0;
    regions_[index].answering += node.answers ? 1 : 0;
  }
  if (count) {
    for (const std::string& name : policy.voting_regions) index_of(name);
    for (const auto& [name, non_voters] : policy.non_voters) regions_[index_of(name)].non_voters = non_voters;
  }
  const auto others =
      std::ranges::count_if(regions_, [](const Region& one) { return one.domains > 0 && one.non_voters == 0; });
  for (Region& region : regions_) {
    region.votes = count && !policy.voting_regions.empty()
                       ? std::ranges::count(policy.voting_regions, region.name) > 0
                       : region.domains > 0 && (region.non_voters == 0 || others < kRegionsToSurviveOne);
    voting_ += region.votes ? 1 : 0;
  }
}

int Regions::InRegionOf(NodeIndex node, const NodeList& nodes) const {
  return static_cast<int>(std::ranges::count(nodes, IndexOf(node), [this](NodeIndex one) { return IndexOf(one); }));
}

int Regions::InDomainOf(NodeIndex node, const NodeList& nodes) const {
  const auto domain = [this](NodeIndex one) { return std::pair(IndexOf(one), snapshot_.nodes[one].domain); };
  return static_cast<int>(std::ranges::count(nodes, domain(node), domain));
}

int Regions::Share(NodeIndex node, int size) const {
  if (!Of(node).votes) return 0;
  return voting_ >= kRegionsToSurviveOne ? std::max((size - 1) / 2, 1) : DividedUp(size, voting_);
}

int Regions::RegionExcess(NodeIndex node, const NodeList& nodes, int size) const {
  return InRegionOf(node, nodes) - Share(node, size);
}

int Regions::DomainExcess(NodeIndex node, const NodeList& nodes, int size) const {
  return InDomainOf(node, nodes) - std::max(1, DividedUp(Share(node, size), Of(node).domains));
}

NodeIndex Regions::InCrowdedRegion(const NodeList& nodes, int size) const {
  const auto found = std::ranges::find_if(nodes, [&](NodeIndex one) { return RegionExcess(one, nodes, size) > 0; });
  return found == nodes.end() ? kNoNode : *found;
}

NodeIndex Regions::InCrowdedDomain(const NodeList& nodes, int size) const {
  const auto found = std::ranges::find_if(nodes, [&](NodeIndex one) { return DomainExcess(one, nodes, size) > 0; });
  return found == nodes.end() ? kNoNode : *found;
}

bool Regions::Relieves(NodeIndex node, const NodeList& nodes, int size) const {
  const bool has_room = RegionExcess(node, nodes, size) < 0;
  if (has_room && InCrowdedRegion(nodes, size) != kNoNode) return true;
  return Of(node).votes && DomainExcess(node, nodes, size) < 0 && std::ranges::any_of(nodes, [&](NodeIndex one) {
           return (has_room || IndexOf(one) == IndexOf(node)) && DomainExcess(one, nodes, size) > 0;
         });
}

}  // namespace terrane::node_planner
