// Which feature levels the processes of the cluster know, and the end of an upgrade (common/limits/feature_level.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/limits/process_levels.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

class Node;

// Of all metadata nodes, replicas of shards and connected proxies. Call it on the leader.
std::vector<ProcessLevel> LevelsOfProcesses(const Node& node);

// The highest level that all of them know. A process that does not answer counts with the cluster's level, `present`.
uint32_t PossibleLevel(const std::vector<ProcessLevel>& processes, uint32_t present);

// Raises the cluster's level and waits until all shards have raised theirs. Blocks. kFailedPrecondition: a process is
// too old or does not answer; the message names it. kUnavailable: a shard has not followed before the deadline.
absl::StatusOr<v1::FinishUpgradeResponse> FinishUpgrade(Node& node, const v1::FinishUpgradeRequest& request,
                                                        MonotonicTime deadline);

}  // namespace terrane::metadata
