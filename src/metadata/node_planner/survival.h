// Says which losses leave each group a majority. Pure.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>

#include "metadata/node_planner/snapshot.h"

namespace terrane::node_planner {

// All of these look at the metadata service and at the shards with chunks, and count only voters that answer.

// How many members any group can lose. nullopt: a group has no leader.
std::optional<int> SurvivedNodes(const Snapshot& snapshot);

struct SurvivedPlaces {
  std::set<std::string> survived;  // any one of them may fail
  std::set<std::string> needed;
};
// `place` names the region or the failure domain of a member. Both sets are empty if it has no name for a voter.
SurvivedPlaces SurvivedAmong(const Snapshot& snapshot, const std::function<std::string(const Member&)>& place);

}  // namespace terrane::node_planner
