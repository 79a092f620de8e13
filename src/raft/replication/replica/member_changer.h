// Proposes changes of the group's members: those that an owner asks for, and those that Membership plans by itself.
#pragma once

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "raft/replication/apply_thread.h"
#include "raft/replication/membership.h"
#include "raft/replication/replica/core_driver.h"
#include "raft/replication/replica/proposal_queue.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"

namespace terrane::replication {

class MemberChanger : private ReplicaPart {
 public:
  MemberChanger(SharedCore* shared, Membership* membership, ProposalQueue* proposals, const StateHealth* health,
                CoreDriver* driver, ApplyThread* apply);

  // ReplicatedLog explains these two.
  void ChangeMember(MemberChange change, ReplicaId replica, const std::string& address,
                    std::function<void(absl::Status)> done);
  void SetAddress(const Member& member);
  // A leader proposes the next change of its own, if there is one. The loop calls it in each round.
  void MaintainLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

 private:
  absl::Status ProposeLocked(const raft::Configuration& next, MonotonicTime now, Position* position)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

  Membership& membership_ ABSL_GUARDED_BY(mutex());
  ProposalQueue& proposals_;
  const StateHealth& health_;
  CoreDriver& driver_;
  ApplyThread& apply_;
};

}  // namespace terrane::replication
