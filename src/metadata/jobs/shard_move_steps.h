// Decides what the move of a shard does next. It looks only at the state, so a new leader continues where the last one was. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/base/clock.h"
#include "metadata/state/state.h"

namespace terrane::metadata {

struct ShardMoveSteps {
  std::vector<v1::MetadataCommand> commands;  // each may be refused, or arrive late
  // The parts of the plan that still have to move in the present stage.
  int64_t chunks_left = 0;
  int64_t bytes_left = 0;
  std::string waits;  // why it takes longer, for people
};

ShardMoveSteps NextSteps(const State& state, const v1::Job& job, WallTime now);

}  // namespace terrane::metadata
