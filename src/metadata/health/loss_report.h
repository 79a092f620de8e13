// What `terrane status` says about chunks whose owner is gone. Pure.
#pragma once

#include "metadata/state/state.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

// A closed chunk is a problem. Afterwards the loss is a warning, until an operator dismisses it.
void ReportLosses(const State& state, v1::StatusResponse* status);
// Call it when the shards of `status` name their leaders.
void OfferOldCopies(const State& state, v1::StatusResponse* status);

}  // namespace terrane::metadata
