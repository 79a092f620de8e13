#include "metadata/node_planner/stops.h"

#include <algorithm>
#include <functional>

#include "common/base/strings.h"

namespace terrane::node_planner {
namespace {

// Two groups can each need a node that the other cannot spare. A pause of a second is better than no repair.
constexpr std::chrono::seconds kLongestWaitForRestart(15);
constexpr size_t kNodesForEachRestart = 10;
constexpr std::chrono::milliseconds kLongerThanAHeartbeat(1500);

bool Contains(const Group& group, NodeIndex node) {
  return std::ranges::count(group.members, node, &Member::node) > 0;
}

std::string TroubleOf(const Snapshot& snapshot, const Member& member) {
  if (member.node == kNoNode) return StrCat("replica ", member.replica, " is silent or behind");
  const Node& node = snapshot.nodes[member.node];
  return StrCat("node ", node.number,
                !node.answers || !member.answers ? " does not answer"
                : node.held                      ? " is under maintenance"
                : !node.Stays()                  ? " is stopping"
                : !member.voter                  ? " has no vote yet"
                                                 : " is catching up");
}

}  // namespace

std::string NameOf(const Group& group) {
  return group.shard.empty() ? "the metadata service" : "shard " + group.shard;
}

bool IsDependable(const Snapshot& snapshot, const Member& member) {
  return member.answers && member.caught_up && (member.node == kNoNode || snapshot.nodes[member.node].Stays());
}

bool CanSpare(const Snapshot& snapshot, const Group& group, NodeIndex node) {
  int voters = 0;
  int others = 0;
  bool votes = false;
  for (const Member& member : group.members) {
    if (!member.voter) continue;
    ++voters;
    votes = votes || member.node == node;
    others += member.node != node && IsDependable(snapshot, member) ? 1 : 0;
  }
  return !votes || (group.has_leader && others > voters / 2);
}

std::string WhyNotStop(const Snapshot& snapshot, NodeIndex node) {
  for (const Group& group : snapshot.groups) {
    if (CanSpare(snapshot, group, node)) continue;
    if (!group.has_leader) return NameOf(group) + " has no leader";
    for (const Member& member : group.members) {
      if (member.node == node || member.non_voter || (member.voter && IsDependable(snapshot, member))) continue;
      return StrCat(NameOf(group), " would lose its majority, because ", TroubleOf(snapshot, member));
    }
    return NameOf(group) + " has too few replicas to continue without it";
  }
  return "";
}

std::string WhyNotStop(Snapshot snapshot, const std::vector<NodeIndex>& nodes) {
  if (nodes.size() == 1) return WhyNotStop(snapshot, nodes.front());
  const auto stops = [&](const Member& member) { return std::ranges::count(nodes, member.node) > 0; };
  for (const Group& group : snapshot.groups) {
    const auto voters = std::ranges::count(group.members, true, &Member::voter);
    const auto theirs =
        std::ranges::count_if(group.members, [&](const Member& one) { return one.voter && stops(one); });
    if (theirs > 0 && voters - theirs <= voters / 2)
      return StrCat(NameOf(group), " has ", theirs, " of its ", voters, " voters there");
  }
  // Each of them counts as gone, and none as the cause.
  for (Group& group : snapshot.groups) {
    std::stable_partition(group.members.begin(), group.members.end(), std::not_fn(stops));
    for (Member& member : group.members) member.caught_up = member.caught_up && !stops(member);
  }
  for (const NodeIndex node : nodes) {
    if (std::string why = WhyNotStop(snapshot, node); !why.empty()) return why;
  }
  return "";
}

std::string WhyNotTakeOver(const Snapshot& snapshot, NodeIndex node) {
  constexpr char kAnswers[] = "it still answers. Each node needs its own --advertise";
  if (snapshot.nodes[node].silent < kLongerThanAHeartbeat) return kAnswers;
  for (const Group& group : snapshot.groups) {
    const auto own = std::ranges::find(group.members, node, &Member::node);
    if (own == group.members.end()) continue;
    if (group.has_leader && own->answers) return kAnswers;
    const auto living =
        std::ranges::count_if(group.members, [](const Member& one) { return one.voter && one.answers; });
    if (!group.has_leader || 2 * living <= std::ranges::count(group.members, true, &Member::voter))
      return NameOf(group) + " has no majority without it";
  }
  return "";
}

std::vector<NodeIndex> ChooseRestarts(const Snapshot& snapshot) {
  const size_t most = std::max<size_t>(1, snapshot.nodes.size() / kNodesForEachRestart);
  const auto under_way = static_cast<size_t>(std::ranges::count(snapshot.nodes, true, &Node::restarting));
  std::vector<NodeIndex> chosen;
  for (NodeIndex index = 0; index < snapshot.nodes.size() && under_way + chosen.size() < most; ++index) {
    const Node& node = snapshot.nodes[index];
    if (!node.wants_restart || !node.answers || node.restarting) continue;
    const auto allows = [&](const Group& group) {
      if (!Contains(group, index)) return true;
      const auto starts_again = [&](const Member& member) {
        return member.node != kNoNode &&
               (snapshot.nodes[member.node].restarting || std::ranges::count(chosen, member.node) > 0);
      };
      if (std::ranges::any_of(group.members, starts_again)) return false;
      const bool always_needed = std::ranges::count(group.members, true, &Member::voter) < 3;
      return always_needed || CanSpare(snapshot, group, index) || node.wants_restart >= kLongestWaitForRestart;
    };
    if (std::ranges::all_of(snapshot.groups, allows)) chosen.push_back(index);
  }
  return chosen;
}

}  // namespace terrane::node_planner
