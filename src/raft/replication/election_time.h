// A leader promises under its lease that later entries get later hybrid times. A transfer ends the lease early, so the
// messages of an election carry the sender's time to whichever replica wins.
#pragma once

#include <cstdint>

#include "common/base/hybrid_clock.h"
#include "raft/types.h"

namespace terrane::replication {

inline bool CarriesTime(const raft::Message& message) {
  using enum raft::MessageType;
  return message.type == kTimeoutNow || message.type == kVote || message.type == kVoteAnswer;
}

// An election cannot wait for a time. So this ignores only that of a clock which is suspect.
inline void TakeTimeOfElection(uint64_t time, HybridClock* clock) {
  if (clock->Ahead(time) <= 4 * HybridClock::kMaxAhead) clock->ObserveOwn(time);
}

}  // namespace terrane::replication
