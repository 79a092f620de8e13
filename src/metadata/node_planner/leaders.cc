#include "metadata/node_planner/leaders.h"

#include <algorithm>
#include <tuple>
#include <unordered_map>

#include "common/base/strings.h"
#include "metadata/node_planner/stops.h"

namespace terrane::node_planner {
namespace {

class LeaderPlanner {
 public:
  LeaderPlanner(const Snapshot* snapshot, const Policy* policy, Plan* plan)
      : snapshot_(*snapshot), policy_(*policy), plan_(*plan) {
    for (const Group& group : snapshot_.groups) {
      for (const Member& member : group.members) leaders_[member.host] += group.has_leader && member.leads ? 1 : 0;
    }
  }

  // Returns whether the group gets a leader in a better region.
  bool PlanGroup(GroupIndex index) {
    const Group& group = snapshot_.groups[index];
    const auto leader = std::ranges::find(group.members, true, &Member::leads);
    if (!group.has_leader || group.busy || leader == group.members.end()) return false;
    const Member* const next = BestSuccessor(group);
    if (next == nullptr) return false;
    const std::string why = ReasonToMove(group, *leader, *next);
    if (why.empty()) return false;
    --leaders_[leader->host];
    ++leaders_[next->host];
    plan_.steps.push_back({.kind = Step::Kind::kMoveLeader,
                           .group = index,
                           .replica = next->replica,
                           .text = StrCat(next->node == kNoNode ? "replica " : "node ", next->replica,
                                          " takes the lead of ", NameOf(group), ", because ", why)});
    return Preference(*next) < Preference(*leader);
  }

 private:
  // The smaller, the better.
  ptrdiff_t Preference(const Member& member) const {
    return std::ranges::find(policy_.preferred_regions, member.region) - policy_.preferred_regions.begin();
  }

  // One with a slow disk only if there is no other. Null: none can lead.
  const Member* BestSuccessor(const Group& group) {
    const auto rank = [&](const Member& one) { return std::tuple(one.slow_disk, Preference(one), leaders_[one.host]); };
    const Member* best = nullptr;
    for (const Member& member : group.members) {
      if (member.leads || !member.voter || !IsDependable(snapshot_, member)) continue;
      if (member.node != kNoNode && snapshot_.nodes[member.node].retiring) continue;
      if (best == nullptr || rank(member) < rank(*best)) best = &member;
    }
    return best;
  }

  // Empty: the leader stays.
  std::string ReasonToMove(const Group& group, const Member& leader, const Member& next) {
    if (next.slow_disk && !leader.slow_disk) return "";
    if (leader.node != kNoNode && !plan_.paused) {
      const Node& node = snapshot_.nodes[leader.node];
      if (node.retiring || node.held)
        return StrCat("node ", node.number, node.retiring ? " retires" : " is under maintenance");
    }
    if (next.slow_disk) return "";  // the election would stop the group for several syncs
    if (Preference(next) < Preference(leader))
      return group.leader_bounces ? "" : StrCat("the region ", next.region, " is preferred");
    // A new leader of the metadata service would have to listen to all nodes and shards again.
    if (plan_.paused || !policy_.automatic || group.shard.empty() || group.leader_rests) return "";
    const int on_its_host = leaders_[leader.host], on_other_host = leaders_[next.host];
    if (Preference(next) > Preference(leader) || on_its_host < on_other_host + 2) return "";
    return StrCat("the host of its leader leads ", on_its_host, " groups, and that one ", on_other_host);
  }

  const Snapshot& snapshot_;
  const Policy& policy_;
  Plan& plan_;
  std::unordered_map<Place, int> leaders_;  // by host
};

}  // namespace

void PlanLeaders(const Snapshot& snapshot, const Policy& policy, Plan* plan) {
  std::vector<bool> has_step(snapshot.groups.size());
  for (const Step& step : plan->steps) {
    if (step.HasGroup()) has_step[step.group] = true;
  }
  LeaderPlanner planner(&snapshot, &policy, plan);
  bool shifts = false;
  for (GroupIndex index = 1; index < snapshot.groups.size(); ++index)
    shifts = (!has_step[index] && planner.PlanGroup(index)) || shifts;
  // Its leader carries the steps out, so it goes last.
  if (!has_step[kMetadata] && !shifts) planner.PlanGroup(kMetadata);
}

}  // namespace terrane::node_planner
