// Changes of the shard's replicas and of its leader, for the services.
#pragma once

#include <optional>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "raft/replication/replicated_log.h"
#include "shard/core.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Call it on the leader. Blocks until the change is committed. A repeated request gets the first answer. Errors:
// NOT_LEADER; kInvalidArgument, the request is wrong; kNotFound with NO_SUCH_REPLICA; kFailedPrecondition with
// REPLICA_CONFLICT, whose message says why.
absl::StatusOr<terrane::v1::ChangeShardReplicaResponse> ChangeReplica(
    const Core& core, const terrane::v1::ChangeShardReplicaRequest& request);

// Blocks until another replica leads. kUnavailable: that has not happened within two seconds. Other errors: NOT_LEADER;
// kFailedPrecondition, no other voter answers.
absl::StatusOr<terrane::v1::ShardStepDownResponse> StepDown(const Core& core,
                                                            const terrane::v1::ShardStepDownRequest& request);

// The members after the last committed change, and the log position of that change; 0 while a change is under way.
struct Membership {
  std::vector<replication::MemberStatus> members;
  Position position;
};
Membership MembersOf(const replication::ReplicatedLog& log);
// Whether the replica needs no other's vote to lead.
bool IsOnlyVoter(const Membership& membership, ReplicaId replica);

}  // namespace terrane::shard
