// The conditions of commands that concern zones. Pure.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "metadata/state/state.h"

namespace terrane::metadata {

absl::Status CheckZonesAre(const v1::Collection& record, const v1::ExpectedZones& expected);

// For a command that may have `expected_zones`. The error is routing::ZonesHaveChanged.
template <typename Command>
absl::Status CheckExpectedZones(const v1::Collection& record, const Command& command) {
  return command.has_expected_zones() ? CheckZonesAre(record, command.expected_zones()) : absl::OkStatus();
}

// These two keep a shard in each zone that has a range. Shards that drain do not count. The errors are kFailedPrecondition.
absl::Status CheckZoneHasShard(const State& state, const std::string& zone);
absl::Status CheckMayLeaveZone(const State& state, const std::string& shard, const std::string& zone);

}  // namespace terrane::metadata
