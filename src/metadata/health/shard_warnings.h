// What may become a problem of a shard: a disk that fills, and replicas that fail together. Pure.
#pragma once

#include <string>
#include <vector>

#include "metadata/balancer/policy.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// One sentence each. `shard` has its statistics.
std::vector<std::string> WarningsAbout(const v1::Shard& shard, const balancer::Policy& policy);

}  // namespace terrane::metadata
