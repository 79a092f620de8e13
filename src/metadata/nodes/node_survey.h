// Makes the node planner's snapshot from the metadata state and from the heartbeats of nodes and shards.
#pragma once

#include <string>
#include <vector>

#include "metadata/node_planner/policy.h"
#include "metadata/node_planner/snapshot.h"
#include "metadata/state/state.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class Node;

struct NodeSurvey {
  node_planner::Snapshot snapshot;
  node_planner::Policy policy;
  std::vector<v1::NodeRecord> records;   // like the nodes of the snapshot
  std::vector<v1::NodeInfo> infos;       // the same
  std::vector<uint64_t> configurations;  // like its groups: the position of the last change of members

  // kNoNode: it is retired.
  node_planner::NodeIndex IndexOf(const std::string& id) const;
};

std::chrono::seconds ReplaceAfterOf(const State& state);
std::vector<std::string> PreferredRegionsOf(const State& state);
node_planner::Policy NodePolicyOf(const State& state);

// Call it on the leader. Does not block. Leaves out what needs a memory of earlier surveys.
NodeSurvey SurveyNodes(Node& node);

}  // namespace terrane::metadata
