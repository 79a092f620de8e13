#include "node_planner/candidates.h"

#include <algorithm>
#include <tuple>

#include "node_planner/stops.h"

namespace terrane::node_planner {
namespace {

bool HasNumberOf(const Group& group, const Node& node) {
  return std::ranges::count(group.members, node.number, &Member::replica) > 0;
}

}  // namespace

Candidates::Candidates(const Snapshot* snapshot) : snapshot_(*snapshot), shard_of_(snapshot->nodes.size()) {
  for (const Group& group : snapshot_.groups) {
    for (const Member& member : group.members) {
      if (member.node != kNoNode && !group.shard.empty()) shard_of_[member.node] = &group;
    }
  }
  for (NodeIndex index = 0; index < snapshot_.nodes.size(); ++index) {
    const Node& node = snapshot_.nodes[index];
    if (node.retiring) continue;
    spares_of_domains_.try_emplace(node.domain);
    if (node.Stays() && shard_of_[index] == nullptr && !node.runs_shard && node.begins_shard.empty()) GiveBack(index);
  }
  domains_ = static_cast<int>(spares_of_domains_.size());
}

void Candidates::Take(NodeIndex spare) {
  std::erase(spares_, spare);
  --spares_of_domains_[snapshot_.nodes[spare].domain];
}

void Candidates::GiveBack(NodeIndex spare) {
  spares_.push_back(spare);
  ++spares_of_domains_[snapshot_.nodes[spare].domain];
}

int Candidates::InDomainOf(NodeIndex node, const std::vector<NodeIndex>& nodes) const {
  const auto domain = [this](NodeIndex one) { return snapshot_.nodes[one].domain; };
  return static_cast<int>(std::ranges::count(nodes, domain(node), domain));
}

int Candidates::OnHostOf(NodeIndex node, const std::vector<NodeIndex>& nodes) const {
  const auto host = [this](NodeIndex one) { return snapshot_.nodes[one].host; };
  return static_cast<int>(std::ranges::count(nodes, host(node), host));
}

int Candidates::ShareOfADomain(int size) const {
  return (size + domains_ - 1) / std::max(domains_, 1);
}

NodeIndex Candidates::BestSpare(const std::vector<NodeIndex>& beside, const Group* group, int size,
                                bool for_new_shard) const {
  NodeIndex best = kNoNode;
  std::tuple<bool, int, int, int, uint64_t> best_rank;
  const int share = ShareOfADomain(size);
  for (const NodeIndex spare : spares_) {
    const Node& node = snapshot_.nodes[spare];
    const int in_domain = InDomainOf(spare, beside);
    if (for_new_shard && (node.unsteady || in_domain >= share)) continue;
    if (group != nullptr && HasNumberOf(*group, node)) continue;
    // The domains with the most spares give first, so that the rest can still make shards.
    const std::tuple rank(node.unsteady, in_domain, OnHostOf(spare, beside), -spares_of_domains_.at(node.domain),
                          node.number);
    if (best != kNoNode && rank >= best_rank) continue;
    best = spare;
    best_rank = rank;
  }
  return best;
}

NodeIndex Candidates::BestForMetadata(const std::vector<NodeIndex>& beside, const std::set<NodeIndex>& chosen) const {
  NodeIndex best = kNoNode;
  std::tuple<bool, bool, int, int, bool, bool, uint64_t> best_rank;
  for (NodeIndex index = 0; index < snapshot_.nodes.size(); ++index) {
    const Node& node = snapshot_.nodes[index];
    if (!node.Stays() || node.retiring || node.runs_metadata || HasNumberOf(snapshot_.groups[kMetadata], node))
      continue;
    // A node starts again for a new role. An idle spare comes last, because it would have to start again for a shard.
    const Group* const shard = shard_of_[index];
    const std::tuple rank(shard != nullptr && !CanSpare(snapshot_, *shard, index), node.unsteady,
                          InDomainOf(index, beside), OnHostOf(index, beside), !chosen.contains(index), shard == nullptr,
                          node.number);
    if (best != kNoNode && rank >= best_rank) continue;
    best = index;
    best_rank = rank;
  }
  return best;
}

}  // namespace terrane::node_planner
