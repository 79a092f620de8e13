#include "server/node/replacement_task.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "terrane/v1/nodes.pb.h"

namespace terrane::node {
namespace {

constexpr std::chrono::milliseconds kBetweenSteps(200);
constexpr std::chrono::seconds kRequestTime(5);

}  // namespace

ReplacementTask::ReplacementTask(NodeFile file, client::Options cluster, std::function<void()> done)
    : file_(std::move(file)), cluster_(std::move(cluster)), done_(std::move(done)), loop_([this] { Run(); }) {}

void ReplacementTask::Run() {
  std::string told;
  do {
    const absl::Status status = Step();
    if (status.ok()) {
      LogInfo("node", "has taken the place of another node", {{"node", file_.number}, {"removed", file_.replaces}});
      return done_();
    }
    if (std::string why(MessageOf(status)); why != told) {
      LogInfo("node", "has not taken the place of the other node yet; trying again", {{"why", why}});
      told = std::move(why);
    }
  } while (loop_.Sleep(kBetweenSteps));
}

absl::Status ReplacementTask::Step() {
  if (client_ == nullptr) {
    TERRANE_ASSIGN_OR_RETURN(client_, client::Client::Connect(cluster_));
  }
  TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse status, client_->Status({.deadline = kRequestTime}));
  for (const v1::MetadataNode& node : status.metadata()) {
    if (node.replica_id() == file_.number && node.learner())
      return Unavailable("the new metadata node copies its data");
  }
  for (const v1::Shard& shard : status.shards()) {
    if (shard.name() != file_.shard) continue;
    bool votes = false;
    for (const v1::ShardReplica& replica : shard.replicas()) {
      votes = votes || (replica.replica_id() == file_.number && !replica.learner());
    }
    if (!votes) return Unavailable("the new replica of ", file_.shard, " copies its data");
  }
  if (!file_.metadata_members.empty()) {
    v1::ChangeMetadataNodeRequest request;
    request.set_change(v1::REMOVE);
    request.set_replica_id(file_.replaces);
    TERRANE_RETURN_IF_ERROR(client_->ChangeMetadataNode(request, {.deadline = kRequestTime}).status());
  }
  if (!file_.shard_members.empty()) {
    v1::ChangeReplicaRequest request;
    request.set_shard(file_.shard);
    request.set_change(v1::REMOVE);
    request.set_replica_id(file_.replaces);
    TERRANE_RETURN_IF_ERROR(client_->ChangeReplica(request, {.deadline = kRequestTime}).status());
  }
  if (std::ranges::count(status.nodes(), file_.replaces, &v1::NodeInfo::number) != 1) return absl::OkStatus();
  v1::RetireNodesRequest retire;
  retire.add_nodes(StrCat(file_.replaces));
  v1::NodePlan plan;
  return client_->Administer(retire, &plan, {.deadline = kRequestTime});
}

}  // namespace terrane::node
