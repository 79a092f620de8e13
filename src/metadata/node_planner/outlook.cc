#include "metadata/node_planner/outlook.h"

#include <algorithm>

namespace terrane::node_planner {
namespace {

// By then, the steps of the moment have ended.
Plan PlanLater(Snapshot snapshot, const Policy& policy) {
  snapshot.settled = true;
  snapshot.since_pause = std::chrono::milliseconds::max();
  for (Group& group : snapshot.groups) group.busy = false;
  return MakePlan(snapshot, policy);
}

}  // namespace

Outlook Outlook::IfTheyStaySilent(const Snapshot& snapshot, const Policy& policy) {
  Snapshot later = snapshot;
  for (Node& node : later.nodes) {
    if (!node.answers) node.silent += policy.replace_after;
  }
  for (Group& group : later.groups) {
    for (Member& member : group.members) member.answers &= member.node == kNoNode || later.nodes[member.node].answers;
  }
  return {snapshot, PlanLater(std::move(later), policy)};
}

Outlook Outlook::IfTheyRetire(const Snapshot& snapshot, const Policy& policy) {
  Snapshot later = snapshot;
  for (Node& node : later.nodes) node.retiring = node.retiring || !node.answers;
  return {snapshot, PlanLater(std::move(later), policy)};
}

Outlook::Outlook(const Snapshot& snapshot, const Plan& plan) : snapshot_(snapshot), fates_(snapshot.groups.size()) {
  for (const Step& step : plan.steps) {
    if (!step.HasGroup() || step.kind == Step::Kind::kMoveLeader) continue;
    const bool drains = step.kind == Step::Kind::kDrain || step.kind == Step::Kind::kRemoveShard;
    fates_[step.group] = drains ? Fate::kDrains : Fate::kIsRepaired;
  }
}

std::vector<GroupIndex> Outlook::GroupsOf(const std::vector<NodeIndex>& nodes) const {
  std::vector<GroupIndex> groups;
  const auto is_theirs = [&nodes](const Member& member) { return std::ranges::contains(nodes, member.node); };
  for (GroupIndex index = 0; index < snapshot_.groups.size(); ++index) {
    if (std::ranges::any_of(snapshot_.groups[index].members, is_theirs)) groups.push_back(index);
  }
  return groups;
}

bool Outlook::Replaces(const std::vector<NodeIndex>& nodes) const {
  return std::ranges::all_of(GroupsOf(nodes), [this](GroupIndex index) {
    const auto is_learner = [this](const Member& one) {
      return !one.voter && !one.non_voter && one.node != kNoNode && snapshot_.nodes[one.node].answers;
    };
    return fates_[index] == Fate::kIsRepaired || std::ranges::any_of(snapshot_.groups[index].members, is_learner);
  });
}

std::string Outlook::DrainedShardOf(const std::vector<NodeIndex>& nodes) const {
  for (const GroupIndex index : GroupsOf(nodes)) {
    if (fates_[index] == Fate::kDrains) return snapshot_.groups[index].shard;
  }
  return "";
}

}  // namespace terrane::node_planner
