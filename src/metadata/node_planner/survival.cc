#include "metadata/node_planner/survival.h"

#include <algorithm>
#include <map>

namespace terrane::node_planner {
namespace {

bool IsNeeded(const Group& group) {
  return group.shard.empty() || group.has_chunks;
}

bool VotesNow(const Member& member) {
  return member.voter && member.answers;
}

int VotersToSpare(const Group& group) {
  const auto majority = std::ranges::count(group.members, true, &Member::voter) / 2 + 1;
  return static_cast<int>(std::ranges::count_if(group.members, VotesNow) - majority);
}

}  // namespace

std::optional<int> SurvivedNodes(const Snapshot& snapshot) {
  int least = INT32_MAX;
  for (const Group& group : snapshot.groups) {
    if (!IsNeeded(group)) continue;
    if (!group.has_leader) return std::nullopt;
    least = std::min(least, VotersToSpare(group));
  }
  return std::max(least, 0);
}

SurvivedPlaces SurvivedAmong(const Snapshot& snapshot, const std::function<std::string(const Member&)>& place) {
  SurvivedPlaces places;
  for (const Group& group : snapshot.groups) {
    if (!IsNeeded(group)) continue;
    std::map<std::string, int> voters;
    for (const Member& member : group.members) {
      const std::string name = place(member);
      if (name.empty() && member.voter) return {};
      if (!name.empty()) voters[name] += VotesNow(member) ? 1 : 0;
    }
    for (const auto& [name, count] : voters)
      (count > 0 && count > VotersToSpare(group) ? places.needed : places.survived).insert(name);
  }
  for (const std::string& name : places.needed) places.survived.erase(name);
  return places;
}

}  // namespace terrane::node_planner
