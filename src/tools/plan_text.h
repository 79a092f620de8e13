// The balancer's plans as text for people. Pure.
#pragma once

#include <string>
#include <vector>

#include "terrane/v1/placement.pb.h"

namespace terrane::tools {

// "4 moves of 120 MB, 1 split", or "nothing to do".
std::string PlanSummary(const v1::PlacementPlan& plan);
// A table of the shards, now and after the plan, and the warnings.
std::vector<std::string> BalanceLines(const v1::PlacementPlan& plan);
// The first steps.
std::vector<std::string> StepLines(const v1::PlacementPlan& plan, int most);

}  // namespace terrane::tools
