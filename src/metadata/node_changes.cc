#include "metadata/node_changes.h"

#include "common/base/endpoint.h"
#include "common/base/status.h"
#include "metadata/node.h"
#include "metadata/waiting.h"
#include "net/rpc/status.h"
#include "raft/replication/member_change.h"

namespace terrane::metadata {

absl::StatusOr<v1::ChangeMetadataNodeResponse> ChangeMetadataNode(Node& node,
                                                                  const v1::ChangeMetadataNodeRequest& request,
                                                                  MonotonicTime deadline) {
  TERRANE_ASSIGN_OR_RETURN(const replication::MemberChange change, replication::ChangeOf(request.change()));
  if (request.change() == v1::ADD_NON_VOTER) return InvalidArgument("change: only shards have non-voters");
  if (request.replica_id() == 0) return InvalidArgument("replica_id is missing; nodes are counted from 1");
  const bool adds = request.change() == v1::ADD || request.change() == v1::ADD_PAIRED;
  if (adds) TERRANE_RETURN_IF_ERROR(Annotate(CheckEndpoint(request.endpoint()), "endpoint"));
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  Waiting<absl::Status> waiting;
  node.log().ChangeMember(change, ReplicaId(request.replica_id()), request.endpoint(),
                          [waiting](absl::Status status) { waiting.Set(std::move(status)); });
  const std::optional<absl::Status> status = waiting.Wait(deadline);
  if (!status) {
    return rpc::WithReason(Unavailable("the change was not committed in time; it still may be. Repeat the command"),
                           v1::ErrorDetail::OUTCOME_UNKNOWN);
  }
  if (absl::IsUnavailable(*status)) TERRANE_RETURN_IF_ERROR(node.CheckLeader());
  if (absl::IsFailedPrecondition(*status)) return rpc::WithReason(*status, v1::ErrorDetail::REPLICA_CONFLICT);
  if (absl::IsNotFound(*status)) return rpc::WithReason(*status, v1::ErrorDetail::NO_SUCH_REPLICA);
  TERRANE_RETURN_IF_ERROR(*status);
  node.PublishMembers();
  v1::ChangeMetadataNodeResponse response;
  for (const replication::MemberStatus& member : node.Members()) {
    v1::MetadataNode* info = response.add_metadata();
    info->set_replica_id(member.replica.value());
    info->set_endpoint(member.address);
    info->set_leader(member.leads);
    info->set_learner(!member.voter);
    info->set_feature_level(member.feature_level);
  }
  return response;
}

}  // namespace terrane::metadata
