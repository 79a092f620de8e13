#include "node_planner/leaders.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

#include "common/strings.h"
#include "node_planner/stops.h"

namespace terrane::node_planner {
namespace {

using LeadersOfHosts = std::unordered_map<Place, int>;

// The voter on the host with the fewest leaders; one with a slow disk only if there is no other. Null: none can lead.
const Member* BestSuccessor(const Snapshot& snapshot, const Group& group, LeadersOfHosts& leaders) {
  const auto rank = [&](const Member& member) { return std::pair(member.slow_disk, leaders[member.host]); };
  const Member* best = nullptr;
  for (const Member& member : group.members) {
    if (member.leads || !member.voter || !IsDependable(snapshot, member)) continue;
    if (member.node != kNoNode && snapshot.nodes[member.node].retiring) continue;
    if (best == nullptr || rank(member) < rank(*best)) best = &member;
  }
  return best;
}

// Empty: the leader stays.
std::string ReasonToMove(const Snapshot& snapshot, const Policy& policy, const Group& group, const Member& leader,
                         const Member& next, int on_its_host, int on_other_host) {
  if (next.slow_disk && !leader.slow_disk) return "";
  if (leader.node != kNoNode) {
    const Node& node = snapshot.nodes[leader.node];
    if (node.retiring || node.held)
      return StrCat("node ", node.number, node.retiring ? " retires" : " is under maintenance");
  }
  if (next.slow_disk) return "";  // the election would stop the group for several syncs
  // A new leader of the metadata service would have to listen to all nodes and shards again.
  if (!policy.automatic || group.shard.empty() || group.leader_rests || on_its_host < on_other_host + 2) return "";
  return StrCat("the host of its leader leads ", on_its_host, " groups, and that one ", on_other_host);
}

}  // namespace

void PlanLeaders(const Snapshot& snapshot, const Policy& policy, Plan* plan) {
  std::vector<bool> has_step(snapshot.groups.size());
  for (const Step& step : plan->steps) {
    if (step.HasGroup()) has_step[step.group] = true;
  }
  LeadersOfHosts leaders;
  for (const Group& group : snapshot.groups) {
    for (const Member& member : group.members) leaders[member.host] += group.has_leader && member.leads ? 1 : 0;
  }
  for (GroupIndex index = 0; index < snapshot.groups.size(); ++index) {
    const Group& group = snapshot.groups[index];
    const auto leader = std::ranges::find(group.members, true, &Member::leads);
    if (has_step[index] || !group.has_leader || group.busy || leader == group.members.end()) continue;
    const Member* const next = BestSuccessor(snapshot, group, leaders);
    if (next == nullptr) continue;
    const std::string why =
        ReasonToMove(snapshot, policy, group, *leader, *next, leaders[leader->host], leaders[next->host]);
    if (why.empty()) continue;
    --leaders[leader->host];
    ++leaders[next->host];
    plan->steps.push_back({.kind = Step::Kind::kMoveLeader,
                           .group = index,
                           .replica = next->replica,
                           .text = StrCat(next->node == kNoNode ? "replica " : "node ", next->replica,
                                          " takes the lead of ", NameOf(group), ", because ", why)});
  }
}

}  // namespace terrane::node_planner
