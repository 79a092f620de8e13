// Carries out the steps of the node planner, and notes them in the history of the nodes.
#pragma once

#include <string>
#include <vector>

#include "metadata/node_planner/planner.h"
#include "metadata/nodes/node_survey.h"
#include "metadata/placement/survey.h"
#include "metadata/replica_frontend.h"

namespace terrane::metadata {

// `note` may be empty.
v1::MetadataCommand CommandForNodes(v1::MetadataCommand::ChangeNodes::Change change,
                                    const std::vector<std::string>& ids, const std::string& note);

// Blocks. A step may have been carried out before, by this leader or another. Each group checks for itself that a change
// leaves it a majority.
absl::Status CarryOut(Node& node, ReplicaFrontend& replicas, Surveyor& chunks, const NodeSurvey& survey,
                      const node_planner::Step& step);

}  // namespace terrane::metadata
