// What the settings of the cluster (docs/reference/settings.md) ask of the node planner.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

namespace terrane::node_planner {

inline constexpr char kAutomaticSetting[] = "nodes.automatic";
inline constexpr char kReplaceAfterSetting[] = "nodes.replace_after_seconds";
inline constexpr char kSparesSetting[] = "nodes.spares";
inline constexpr char kNonVotersSetting[] = "regions.non_voters";
inline constexpr char kPreferredRegionsSetting[] = "regions.preferred";
inline constexpr char kVotingRegionsSetting[] = "regions.voters";

inline constexpr int kMostCopies = 10;  // of a shard: voters and non-voters together

struct Policy {
  bool automatic = false;  // false: it works only for nodes that retire or are held, and for the preferred regions
  std::chrono::seconds replace_after{300};
  int spares = 0;                              // that do not become new shards
  int copies = 3;                              // voters of each shard
  std::vector<std::string> preferred_regions;  // for leaders; the best one first
  std::vector<std::string> voting_regions;     // empty: the planner chooses (regions.h)
  std::map<std::string, int> non_voters;       // of each shard, by region
};

}  // namespace terrane::node_planner
