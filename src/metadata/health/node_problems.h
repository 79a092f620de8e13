// Gathers what `status` finds about the roles of a node, or of a whole region, into one problem, with the command that helps.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "metadata/node_planner/outlook.h"
#include "metadata/nodes/node_survey.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class NodeProblems {
 public:
  NodeProblems(NodeSurvey survey, int copies);

  // This member of a shard or, for "", of the metadata service does not answer. False: it is no node, so the caller reports it.
  bool TakeSilent(const std::string& shard, uint64_t replica);
  // This member answers, or its leader hears it. So its node is not dead, however late its heartbeats are.
  void NoteAlive(const std::string& shard, uint64_t replica);
  // No further voter of the group may fail. False: no node is the cause, so the caller reports it.
  bool TakeLastMajority(const std::string& shard);
  // Adds the nodes, and their problems before all others.
  void AddTo(v1::StatusResponse* response) const;

 private:
  using NodeIndexes = std::vector<node_planner::NodeIndex>;
  struct Outlooks {
    node_planner::Outlook if_silent;
    node_planner::Outlook if_retired;
  };

  // Null: it is no node.
  const node_planner::Member* FindMember(const std::string& shard, uint64_t replica) const;
  bool MayBeGone(const v1::NodeInfo& info) const;
  // The nodes of each region in which none answers, unless there is no other region.
  std::map<std::string, NodeIndexes> SilentRegions() const;
  std::string Describe(node_planner::NodeIndex index, const Outlooks& outlooks) const;
  std::string DescribeRegion(const std::string& region, const NodeIndexes& nodes, const Outlooks& outlooks) const;
  void AddSurvival(v1::StatusResponse* response) const;
  std::string Remedy(const NodeIndexes& nodes, const Outlooks& outlooks) const;

  NodeSurvey survey_;
  const int copies_;
  std::map<std::string, size_t> groups_;                                 // their indexes in the snapshot
  std::map<node_planner::NodeIndex, std::set<std::string>> missing_in_;  // the groups of each node
  std::set<std::string> at_last_majority_;
};

}  // namespace terrane::metadata
