// Puts messages for peers into batches and gives them to the transport. It also greets the peers until they know this
// replica.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "raft/replication/membership.h"
#include "raft/replication/replica/condition_keeper.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"
#include "raft/replication/transport.h"

namespace terrane::replication {

class Outbox : private ReplicaPart {
 public:
  Outbox(SharedCore* shared, StartId start, const Membership* membership, const StateHealth* health,
         ConditionKeeper* conditions)
      : ReplicaPart(shared), start_(start), membership_(*membership), health_(*health), conditions_(*conditions) {}

  void SendLocked(std::vector<raft::Message> messages) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Returns a batch without messages, for a caller that sends it by itself.
  PeerBatch MakeBatchLocked(ReplicaId to) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  // Greets all peers if that is needed and due. The loop calls it in each round.
  void GreetLocked(std::optional<MonotonicTime> fresh_as_of, MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  MonotonicTime next_greeting() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return next_greeting_; }
  void AnswerGreetingLocked(ReplicaId to) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    SendBatchLocked(to, false, true, {});
  }

 private:
  void SendBatchLocked(ReplicaId to, bool greeting, bool urgent, std::vector<raft::Message> messages)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  void PostLocked(PeerBatch batch, bool urgent) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  const StartId start_;
  const Membership& membership_ ABSL_GUARDED_BY(mutex());
  const StateHealth& health_;
  ConditionKeeper& conditions_;

  MonotonicTime next_greeting_ ABSL_GUARDED_BY(mutex()){0};
  uint64_t greetings_ ABSL_GUARDED_BY(mutex()) = 0;
};

}  // namespace terrane::replication
