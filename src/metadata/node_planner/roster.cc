#include "metadata/node_planner/roster.h"

#include <algorithm>

#include "common/base/strings.h"
#include "metadata/node_planner/stops.h"

namespace terrane::node_planner {
namespace {

bool IsGivenUp(const Snapshot& snapshot, const Policy& policy, const Group& group, const Member& member) {
  const Node& node = snapshot.nodes[member.node];
  return policy.automatic && !node.held && !node.restarting &&
         std::min(SilenceOf(snapshot, group, member), snapshot.since_pause) >= policy.replace_after;
}

}  // namespace

bool Leaves(const Snapshot& snapshot, const Policy& policy, const Group& group, const Member& member) {
  return snapshot.nodes[member.node].retiring || IsGivenUp(snapshot, policy, group, member);
}

std::vector<NodeIndex> NodesOf(const std::vector<const Member*>& members) {
  std::vector<NodeIndex> nodes(members.size());
  std::ranges::transform(members, nodes.begin(), &Member::node);
  return nodes;
}

bool IsLiving(const Snapshot& snapshot, const Member& member) {
  return member.answers && snapshot.nodes[member.node].answers;
}

std::chrono::milliseconds SilenceOf(const Snapshot& snapshot, const Group& group, const Member& member) {
  const std::chrono::milliseconds of_node = snapshot.nodes[member.node].silent;
  if (!group.has_leader) return of_node;
  // Each new leader counts from 0.
  return member.answers ? std::chrono::milliseconds(0) : std::max(member.silent, of_node);
}

std::string WhyItLeaves(const Snapshot& snapshot, const Group& group, const Member& member) {
  const Node& node = snapshot.nodes[member.node];
  if (node.retiring) return StrCat("node ", node.number, " retires");
  return StrCat("node ", node.number, " has been silent for ", SilenceOf(snapshot, group, member).count() / 1000, " s");
}

Roster::Roster(const Snapshot& snapshot, const Policy& policy, const Group& group) {
  of_nodes = std::ranges::count(group.members, kNoNode, &Member::node) == 0;
  if (!of_nodes) return;
  for (const Member& member : group.members) {
    const Node& node = snapshot.nodes[member.node];
    const bool living = group.has_leader && IsLiving(snapshot, member);
    voters += member.voter ? 1 : 0;
    living_voters += member.voter && living ? 1 : 0;
    dependable_voters += member.voter && living && IsDependable(snapshot, member) ? 1 : 0;
    const bool given_up = IsGivenUp(snapshot, policy, group, member);
    if (member.non_voter) {
      non_voters.push_back(&member);
    } else if (!given_up && !node.retiring) {
      staying.push_back(&member);
      staying_learners += member.voter ? 0 : 1;
    } else {
      leaving.insert(living ? leaving.end() : leaving.begin(), &member);
      lost += given_up || !node.answers ? 1 : 0;
    }
  }
  // A group of five stays one. A replacement takes a group of three only to four voters.
  size = std::max({policy.copies, voters >= 5 ? 5 : 1, group.shard.empty() ? 3 : 1});
}

}  // namespace terrane::node_planner
