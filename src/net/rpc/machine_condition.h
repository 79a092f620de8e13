// What a replica reports of the machine on which it runs.
#pragma once

#include "common/base/hybrid_clock.h"
#include "terrane/v1/condition.pb.h"

namespace terrane::rpc {

// Its clock and its name server. Does not block.
void DescribeMachine(HybridClock* hybrid, v1::ReplicaCondition* condition);

// How far hybrid time is ahead of the cluster's time.
std::chrono::milliseconds HybridAhead(HybridClock* hybrid);

}  // namespace terrane::rpc
