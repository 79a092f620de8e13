// Shows a plan to people. Pure.
#pragma once

#include "metadata/placement/survey.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::metadata {

// With `collection`, it lists only the steps of that one.
v1::PlacementPlan ReportPlan(const Survey& survey, const balancer::Plan& plan, std::string_view collection = "");

// Adds empty shards with disks like that of the first one.
void ImagineShards(int count, Survey* survey);

}  // namespace terrane::metadata
