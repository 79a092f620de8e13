// Drains and removes shards. Checks the requests and proposes commands; the balancer moves the chunks. All functions block,
// so call them on a worker.
#pragma once

#include "absl/status/statusor.h"
#include "metadata/placement/survey.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::metadata {

absl::StatusOr<v1::PlacementPlan> DrainShards(Node& node, Surveyor& surveyor, const v1::DrainShardsRequest& request,
                                              MonotonicTime deadline);
absl::StatusOr<v1::PlacementPlan> ConsolidateShards(Node& node, Surveyor& surveyor,
                                                    const v1::ConsolidateShardsRequest& request,
                                                    MonotonicTime deadline);
// Returns when the heirs own all lost chunks, or after some seconds.
absl::StatusOr<v1::RemoveShardResponse> RemoveShard(Node& node, const v1::RemoveShardRequest& request,
                                                    MonotonicTime deadline);

// These two are for the node planner.
// Returns the bytes that would move. kFailedPrecondition: a chunk has no place to go.
absl::StatusOr<int64_t> CheckMayDrain(Surveyor& surveyor, const std::string& name, MonotonicTime deadline);
// Its nodes become spares. `note` is for their history.
absl::Status RemoveEmptyShard(Node& node, const std::string& name, bool dead, const std::string& note,
                              MonotonicTime deadline);

}  // namespace terrane::metadata
