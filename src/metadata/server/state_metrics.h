// The metrics of the whole cluster, which the leader of the metadata service reports. Pure.
#pragma once

#include "common/base/clock.h"
#include "common/runtime/metrics.h"
#include "metadata/state/state.h"

namespace terrane::metadata {

void WriteStateMetrics(const State& state, WallTime now, metrics::Page* page);

}  // namespace terrane::metadata
