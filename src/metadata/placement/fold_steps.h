// What the balancer does for folds (metadata/balancer/folds.h). Both functions block on commits.
#pragma once

#include <vector>

#include "metadata/balancer/planner.h"
#include "metadata/node.h"
#include "metadata/placement/chunk_frontend.h"
#include "metadata/placement/survey.h"

namespace terrane::metadata {

// Takes the steps for chunks in a fold out of `steps`. Aborts the moves that stand in the way of an urgent one, or of a
// resharding. Returns whether it has aborted any.
bool LetFoldsYield(Node& node, const Survey& survey, std::vector<balancer::Step>* steps);

void BeginFolds(Node& node, ChunkFrontend& chunks, const Survey& survey, const std::vector<balancer::Step>& steps);

}  // namespace terrane::metadata
