#include "shard/server/replica_changes.h"

#include <algorithm>
#include <future>
#include <memory>

#include "common/base/status.h"
#include "net/rpc/status.h"
#include "raft/replication/member_change.h"
#include "raft/replication/planned_stop.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::chrono::milliseconds kHandOver{2000};

}  // namespace

Membership MembersOf(const replication::ReplicatedLog& log) {
  Membership membership;
  const Position before = log.ConfigurationPosition();
  membership.members = log.Members();
  if (log.ConfigurationPosition() == before) membership.position = before;
  return membership;
}

bool IsOnlyVoter(const Membership& membership, ReplicaId replica) {
  bool votes = false;
  for (const replication::MemberStatus& member : membership.members) {
    if (!member.voter) continue;
    if (member.replica != replica) return false;
    votes = true;
  }
  return votes;
}

absl::StatusOr<v1::ChangeShardReplicaResponse> ChangeReplica(const Core& core,
                                                             const v1::ChangeShardReplicaRequest& request) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  TERRANE_ASSIGN_OR_RETURN(const replication::MemberChange change, replication::ChangeOf(request.change()));
  replication::ReplicatedLog* const log = core.proposer->log();
  auto promise = std::make_shared<std::promise<absl::Status>>();
  log->ChangeMember(change, ReplicaId(request.replica_id()), request.endpoint(),
                    [promise](absl::Status status) { promise->set_value(std::move(status)); });
  const absl::Status status = promise->get_future().get();
  if (absl::IsUnavailable(status)) {
    TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  }
  if (absl::IsFailedPrecondition(status)) return rpc::WithReason(status, v1::ErrorDetail::REPLICA_CONFLICT);
  if (absl::IsNotFound(status)) return rpc::WithReason(status, v1::ErrorDetail::NO_SUCH_REPLICA);
  TERRANE_RETURN_IF_ERROR(status);
  if (core.report_members) core.report_members();
  v1::ChangeShardReplicaResponse response;
  const Membership membership = MembersOf(*log);
  response.set_configuration(membership.position.value());
  for (const replication::MemberStatus& member : membership.members) {
    v1::ShardReplica* replica = response.add_replicas();
    replica->set_replica_id(member.replica.value());
    replica->set_endpoint(member.address);
    replica->set_learner(!member.voter);
    replica->set_non_voter(member.non_voter);
  }
  return response;
}

absl::StatusOr<v1::ShardStepDownResponse> StepDown(const Core& core, const v1::ShardStepDownRequest& request) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  replication::ReplicatedLog* const log = core.proposer->log();
  const std::vector<replication::MemberStatus> members = log->Members();
  const auto asked = std::find_if(members.begin(), members.end(), [&](const replication::MemberStatus& member) {
    return member.replica == ReplicaId(request.to());
  });
  if (request.to() != 0 && asked == members.end()) {
    return rpc::WithReason(NotFound("no replica ", request.to(), " of ", core.shard), v1::ErrorDetail::NO_SUCH_REPLICA);
  }
  v1::ShardStepDownResponse response;
  if (request.to() != 0 && asked->leads) {
    response.set_leader(request.to());
    response.set_leader_endpoint(asked->address);
    return response;
  }
  if (absl::Status status = log->TransferLeadership(ReplicaId(request.to())); !status.ok()) {
    return rpc::WithReason(status, v1::ErrorDetail::REPLICA_CONFLICT);
  }
  const std::optional<ReplicaId> next = replication::AwaitOtherLeader(*log, kHandOver);
  if (!next) {
    return Unavailable("no other replica of ", core.shard, " has become the leader within ", kHandOver.count(), " ms");
  }
  response.set_leader(next->value());
  for (const replication::MemberStatus& member : log->Members()) {
    if (member.replica == *next) response.set_leader_endpoint(member.address);
  }
  return response;
}

}  // namespace terrane::shard
