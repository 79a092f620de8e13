// Tells what the planner would do about the silent nodes, so that `status` advises and promises only that. Pure.
#pragma once

#include <string>
#include <vector>

#include "metadata/node_planner/planner.h"

namespace terrane::node_planner {

class Outlook {
 public:
  // The snapshot must outlive the outlook.
  static Outlook IfTheyStaySilent(const Snapshot& snapshot, const Policy& policy);
  static Outlook IfTheyRetire(const Snapshot& snapshot, const Policy& policy);

  // Whether each group of these nodes would get another member, or needs none.
  bool Replaces(const std::vector<NodeIndex>& nodes) const;
  // The name of a shard of theirs that would give all its chunks to others. Empty: none would.
  std::string DrainedShardOf(const std::vector<NodeIndex>& nodes) const;

 private:
  enum class Fate : uint8_t { kWaits, kIsRepaired, kDrains };

  Outlook(const Snapshot& snapshot, const Plan& plan);
  std::vector<GroupIndex> GroupsOf(const std::vector<NodeIndex>& nodes) const;

  const Snapshot& snapshot_;
  std::vector<Fate> fates_;  // like the groups
};

}  // namespace terrane::node_planner
