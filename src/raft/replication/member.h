// What the group's configuration says about a member, besides its id (raft::Configuration::about).
#pragma once

#include <cstdint>
#include <string>

#include "common/base/ids.h"
#include "raft/types.h"

namespace terrane::replication {

struct MemberRecord {
  std::string address;  // host:port of its RaftTransport service; empty: as given when the processes were started
  // The directory with the member's data and votes. 0: a founding member that was not heard of yet. A replica votes
  // only from the directory named here, because another one may have forgotten its votes (trap T51).
  uint64_t incarnation = 0;
  bool promote = false;  // a learner that the leader makes a voter once its data is nearly up to date
  bool paired = false;   // with `promote`: only together with another such learner
  // The incarnation of the directory with which one replica began the group. It tells the group from another one with
  // the same name. 0: unknown, because several replicas began the group, or because an older leader wrote this.
  uint64_t group = 0;

  friend bool operator==(const MemberRecord&, const MemberRecord&) = default;
};

// What `configuration` says about `id`. Empty if it says nothing, or if a newer version has written it.
MemberRecord RecordOf(const raft::Configuration& configuration, raft::ReplicaId id);
// The `group` of any member that has one.
uint64_t GroupOf(const raft::Configuration& configuration);
// Stores it in `configuration`.
void SetRecord(raft::Configuration* configuration, raft::ReplicaId id, const MemberRecord& record);
// Whether it is a learner that stays one.
inline bool IsNonVoter(const raft::Configuration& configuration, raft::ReplicaId id) {
  return configuration.IsLearner(id) && !RecordOf(configuration, id).promote;
}

}  // namespace terrane::replication
