#include "metadata/shard_claims.h"

#include <map>

#include "common/base/status.h"

namespace terrane::metadata {
namespace {

const v1::ShardReplica* LeaderIn(const v1::ShardHeartbeatRequest& request) {
  for (const auto& replica : request.replicas()) {
    if (replica.endpoint() == request.leader_endpoint()) return &replica;
  }
  return nullptr;
}

const v1::ShardReplica* KnownReplica(const v1::Shard& shard, uint64_t id) {
  for (const auto& replica : shard.replicas()) {
    if (replica.replica_id() == id) return &replica;
  }
  return nullptr;
}

uint64_t GroupIn(const google::protobuf::RepeatedPtrField<v1::ShardReplica>& replicas) {
  for (const auto& replica : replicas) {
    if (replica.group() != 0) return replica.group();
  }
  return 0;
}

}  // namespace

absl::Status CheckGroup(const google::protobuf::RepeatedPtrField<v1::ShardReplica>& claimed, const v1::Shard& known) {
  const uint64_t group = GroupIn(claimed);
  const uint64_t of_shard = GroupIn(known.replicas());
  if (group == 0 || of_shard == 0 || group == of_shard) return absl::OkStatus();
  return FailedPrecondition("replica ", claimed.at(0).replica_id(), " at ", claimed.at(0).endpoint(),
                            " began another shard with the name ", known.name(), ", which exists already at ",
                            known.replicas(0).endpoint(),
                            "; to add a replica to it, start with an empty directory and ", "--join");
}

absl::Status CheckLeads(const v1::ShardHeartbeatRequest& request, const v1::Shard& known) {
  const v1::ShardReplica* leader = LeaderIn(request);
  if (leader == nullptr || known.configuration() == 0 || request.configuration() > known.configuration()) {
    return absl::OkStatus();
  }
  const v1::ShardReplica* voter = KnownReplica(known, leader->replica_id());
  if (voter != nullptr && !voter->learner()) return absl::OkStatus();
  return FailedPrecondition("replica ", leader->replica_id(), " is not a voter of shard ", known.name(),
                            " as of log position ", known.configuration());
}

std::optional<v1::MetadataCommand> NewsOfRegions(const v1::ShardHeartbeatRequest& request, const v1::Shard& known) {
  const std::map<uint64_t, std::string> before(known.regions().begin(), known.regions().end());
  std::map<uint64_t, std::string> regions = before;
  for (const v1::ReplicaStatus& replica : request.statistics().replicas()) {
    if (replica.has_condition()) regions[replica.replica_id()] = replica.condition().region();
  }
  std::erase_if(regions,
                [&](const auto& one) { return one.second.empty() || KnownReplica(known, one.first) == nullptr; });
  if (regions == before) return std::nullopt;
  v1::MetadataCommand command;
  command.mutable_note_regions()->set_shard(known.name());
  command.mutable_note_regions()->mutable_regions()->insert(regions.begin(), regions.end());
  return command;
}

bool HasNews(const v1::ShardHeartbeatRequest& request, const v1::Shard& known) {
  if (request.configuration() != known.configuration()) return request.configuration() > known.configuration();
  const v1::ShardReplica* leader = LeaderIn(request);
  if (leader == nullptr || leader->incarnation() == 0) return false;
  const v1::ShardReplica* replica = KnownReplica(known, leader->replica_id());
  return replica != nullptr && (replica->incarnation() != leader->incarnation() || replica->start() != leader->start());
}

}  // namespace terrane::metadata
