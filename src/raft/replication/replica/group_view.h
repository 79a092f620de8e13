// Tells owners and operators how this replica sees its group: the members, how far each lags, and how fresh its own state is.
#pragma once

#include <optional>
#include <vector>

#include "raft/replication/conditions.h"
#include "raft/replication/freshness.h"
#include "raft/replication/membership.h"
#include "raft/replication/replica/condition_keeper.h"
#include "raft/replication/replica/shared_core.h"
#include "raft/replication/replica/state_health.h"

namespace terrane::replication {

class GroupView : private ReplicaPart {
 public:
  GroupView(SharedCore* shared, const Membership* membership, const StateHealth* health,
            const ConditionKeeper* conditions)
      : ReplicaPart(shared), membership_(*membership), health_(*health), conditions_(*conditions) {}

  // Call it each time the core was driven.
  void NoteProgressLocked(MonotonicTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) {
    freshness_.Note(core_.Word(now), core_.applied());
    commit_times_.Note(core_.commit(), now);
  }
  // See Freshness::as_of.
  std::optional<MonotonicTime> fresh_as_of() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return freshness_.as_of(); }

  // ReplicatedLog and PeerReceiver explain these.
  std::vector<MemberStatus> Members() const;
  Position ConfigurationPosition() const;
  std::optional<MonotonicTime> LeaderContact() const;
  LogStanding Standing() const;

 private:
  const Membership& membership_ ABSL_GUARDED_BY(mutex());
  const StateHealth& health_;
  const ConditionKeeper& conditions_;

  Freshness freshness_ ABSL_GUARDED_BY(mutex());
  CommitTimes commit_times_ ABSL_GUARDED_BY(mutex());
};

}  // namespace terrane::replication
