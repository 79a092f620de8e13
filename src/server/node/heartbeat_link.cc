#include "server/node/heartbeat_link.h"

#include <thread>

#include "common/base/status.h"
#include "common/runtime/process.h"
#include "net/rpc/leader_client.h"
#include "server/node/identify.h"
#include "server/node/roles.h"
#include "terrane/v1/node_links.stubs.h"

namespace terrane::node {

HeartbeatLink::HeartbeatLink(const NodeOptions& options, std::vector<std::string> metadata,
                             const rpc::ChannelOptions& channels)
    : failure_domain_(options.shard_server.failure_domain),
      region_(options.shard_server.region),
      started_(options.started),
      could_found_(options.join.empty() && !options.on_one_machine),
      pool_(channels),
      client_(std::make_unique<rpc::LeaderClient>(&pool_, std::move(metadata))) {}

HeartbeatLink::~HeartbeatLink() = default;

absl::StatusOr<v1::NodeHeartbeatResponse> HeartbeatLink::Beat(const NodeFile& file, v1::NodeHeartbeatRequest request,
                                                              std::chrono::milliseconds limit) {
  request.set_cluster(file.cluster);
  request.set_registered(file.registered);
  request.set_epoch(file.epoch);
  request.set_could_found(could_found_);
  v1::NodeRecord& node = *request.mutable_node();
  node.set_id(file.id);
  node.set_number(file.number);
  node.set_address(file.address);
  node.set_address_version(file.address_version);
  node.set_failure_domain(failure_domain_);
  node.set_region(region_);
  node.set_shard(file.shard);
  node.set_metadata(!file.metadata_folder.empty());
  v1::NodeHeartbeatResponse answer;
  TERRANE_RETURN_IF_ERROR(
      client_->Call(Clock::System()->Now() + limit, [&](const auto& channel, grpc::ClientContext* context) {
        request.set_uptime_ms((Clock::System()->Now() - started_) / std::chrono::milliseconds(1));
        answer.Clear();
        return v1::NodeHeartbeats::NewStub(channel)->Beat(context, request, &answer);
      }));
  return answer;
}

void HeartbeatLink::SetMetadata(std::vector<std::string> endpoints) {
  client_->tracker().SetEndpoints(std::move(endpoints));
}

void HeartbeatLink::Cancel() {
  client_->Cancel();
}

absl::StatusOr<NodeFile> RegisterNewNode(const NodeOptions& options, NodeFile file) {
  constexpr std::chrono::milliseconds kBetweenQuestions(30);
  std::vector<std::string> metadata;
  for (const auto* members : {&file.metadata_members, &file.metadata_contacts}) {
    for (const replication::Member& member : *members) metadata.push_back(member.address);
  }
  HeartbeatLink link(options, std::move(metadata), {.tls = options.tls});
  v1::NodeHeartbeatRequest request;
  request.set_joins(true);
  const bool has_no_role = file.shard.empty() && file.metadata_members.empty();
  for (const MonotonicTime end = Clock::System()->Now() + kJoinTime;; std::this_thread::sleep_for(kBetweenQuestions)) {
    TERRANE_ASSIGN_OR_RETURN(const v1::NodeHeartbeatResponse answer, link.Beat(file, request, kJoinTime));
    // A group may remove a returning node before its next heartbeat.
    file = has_no_role ? FollowGroups(std::move(file), answer) : NoteMemberships(std::move(file), answer);
    const bool is_over = Clock::System()->Now() > end || StopSignal::Arrived();
    if (is_over || !answer.expects_role() || file.begins_shard) return file;
  }
}

}  // namespace terrane::node
