// Passes the condition of a request on to its command (cluster/routing/expected_zones.h).
#pragma once

#include "common/limits/feature_level.h"
#include "metadata/node.h"

namespace terrane::metadata {

// Older programs would ignore the condition, so their logs do without it.
template <typename Request, typename Command>
void PassOnExpectedZones(const Node& node, const Request& request, Command* command) {
  if (request.has_expected_zones() && node.CheckLevel(kVersion03Level).ok())
    *command->mutable_expected_zones() = request.expected_zones();
}

}  // namespace terrane::metadata
