// The metrics of the whole cluster, which the leader of the metadata service reports. Pure.
#pragma once

#include "common/metrics.h"
#include "metadata/state/state.h"

namespace terrane::metadata {

void WriteStateMetrics(const State& state, metrics::Page* page);

}  // namespace terrane::metadata
