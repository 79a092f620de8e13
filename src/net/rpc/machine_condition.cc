#include "net/rpc/machine_condition.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "common/runtime/cluster_clock.h"
#include "net/frames/host_addresses.h"

namespace terrane::rpc {

std::chrono::milliseconds HybridAhead(HybridClock* hybrid) {
  const WallTime time = hybrid->Wall();
  return std::max(time - ClusterClock::OfProcess().Wall(), std::chrono::milliseconds(0));
}

void DescribeMachine(HybridClock* hybrid, v1::ReplicaCondition* condition) {
  condition->set_name_server(absl::CHexEscape(frames::HostAddresses::OfProcess().Trouble()));
  const ClockTrust trust = ClusterClock::OfProcess().Look();
  const std::chrono::milliseconds ahead = HybridAhead(hybrid);
  if (!trust.HasJudge() && !trust.IsSuspect() && ahead <= HybridClock::kMaxAhead) return;
  v1::ClockCondition& clock = *condition->mutable_clock();
  clock.set_offset_ms(trust.Offset().count());
  clock.set_suspect(trust.IsSuspect());
  clock.set_hybrid_ahead_ms(ahead.count());
}

}  // namespace terrane::rpc
