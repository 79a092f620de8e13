// Decides which target gets which chunk when a shard moves. Pure.
#pragma once

#include <functional>

#include "absl/status/statusor.h"
#include "metadata/state/state.h"

namespace terrane::metadata {

// Fills the plan of a job that has its source and targets. Each target gets an equal part of each collection, as far as zones
// allow, and the unsharded collections of a database stay together. kFailedPrecondition: no target is in a chunk's zone.
absl::Status PlanShardMove(const State& state, const std::function<int64_t(const v1::Chunk&)>& bytes_of, v1::Job* job);

// Those of the job's targets that may have the chunk now.
std::vector<std::string> TargetsFor(const State& state, const v1::Job& job, const v1::Chunk& chunk);

}  // namespace terrane::metadata
