// A move whose copy differs from its source is aborted, so nothing is lost. But a disk, a memory or a program is at fault.
#pragma once

#include <string>
#include <vector>

#include "common/base/clock.h"
#include "metadata/state/state.h"

namespace terrane::metadata {

// The moves of the last day that have failed so, the oldest first. They point into the state.
std::vector<const v1::Migration*> FailedProofs(const State& state, WallTime now);
// Empty: there are none.
std::string WarningAboutProofs(const State& state, WallTime now);

}  // namespace terrane::metadata
