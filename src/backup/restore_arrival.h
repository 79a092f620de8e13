// Asks the cluster where the unsharded collections of a backup should lie, and finds the borders of those that it wants spread.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "backup/restore_plan.h"
#include "client/client.h"

namespace terrane::tools {

// By the ids of the plan. It leaves out the collections that are `existing`. Adds a warning to the plan for each spread, and
// for each disk that may be too small. Needs feature level 21.
absl::StatusOr<std::map<uint32_t, v1::Layout>> LayOutUnsharded(client::Client& client,
                                                               const std::set<std::string>& existing,
                                                               const client::CallOptions& call, RestorePlan* plan);

}  // namespace terrane::tools
