#include "server/node/enter_groups.h"

#include <algorithm>

#include "common/base/status.h"

namespace terrane::node {
namespace {

constexpr std::chrono::seconds kCallTime(5);

// A node that takes the place of another one votes alone, because its group has lost a voter. Otherwise two learners
// begin to vote together.
v1::ReplicaChange ChangeFor(const NodeFile& file) {
  return file.replaces == 0 ? v1::ADD_PAIRED : v1::ADD;
}

absl::Status Enter(client::Client& cluster, const NodeFile& file) {
  if (!file.metadata_members.empty()) {
    v1::ChangeMetadataNodeRequest request;
    request.set_change(ChangeFor(file));
    request.set_replica_id(file.number);
    request.set_endpoint(file.address);
    TERRANE_RETURN_IF_ERROR(cluster.ChangeMetadataNode(request, {.deadline = kCallTime}).status());
  }
  if (!file.shard_members.empty()) {
    v1::ChangeReplicaRequest request;
    request.set_shard(file.shard);
    request.set_change(ChangeFor(file));
    request.set_replica_id(file.number);
    request.set_endpoint(file.address);
    TERRANE_RETURN_IF_ERROR(cluster.ChangeReplica(request, {.deadline = kCallTime}).status());
  }
  return absl::OkStatus();
}

bool NumberIsTaken(client::Client& cluster, const NodeFile& file) {
  const absl::StatusOr<v1::StatusResponse> status = cluster.Status({.deadline = kCallTime});
  if (!status.ok()) return false;
  const auto takes_it = [&](const auto& member) {
    return member.replica_id() == file.number && member.endpoint() != file.address;
  };
  if (!file.metadata_members.empty() && std::any_of(status->metadata().begin(), status->metadata().end(), takes_it)) {
    return true;
  }
  return !file.shard_members.empty() &&
         std::any_of(status->shards().begin(), status->shards().end(), [&](const v1::Shard& shard) {
           return shard.name() == file.shard && std::any_of(shard.replicas().begin(), shard.replicas().end(), takes_it);
         });
}

}  // namespace

absl::Status EnterGroups(client::Client& cluster, const NodeFile& file) {
  absl::Status status = Enter(cluster, file);
  if (!absl::IsFailedPrecondition(status) || !NumberIsTaken(cluster, file)) return status;
  return absl::AlreadyExistsError(status.message());
}

}  // namespace terrane::node
