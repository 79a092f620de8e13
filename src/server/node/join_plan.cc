#include "server/node/join_plan.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/numbers.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"

namespace terrane::node {
namespace {

constexpr int kUsualReplicas = 3;
constexpr int kMostReplicas = 5;
// Level of the programs that can change the nodes of the metadata service.
constexpr uint32_t kLevelOfNodes = 2;
constexpr std::chrono::milliseconds kLongSilence(5000);

const v1::Shard* FindShard(const v1::StatusResponse& cluster, const std::string& name) {
  for (const v1::Shard& shard : cluster.shards()) {
    if (shard.name() == name) return &shard;
  }
  return nullptr;
}

std::vector<replication::Member> MembersOf(const v1::StatusResponse& cluster) {
  std::vector<replication::Member> members;
  for (const v1::MetadataNode& node : cluster.metadata())
    members.push_back({ReplicaId(node.replica_id()), node.endpoint()});
  return members;
}

std::vector<replication::Member> MembersOf(const v1::Shard& shard) {
  std::vector<replication::Member> members;
  for (const v1::ShardReplica& replica : shard.replicas()) {
    members.push_back({ReplicaId(replica.replica_id()), replica.endpoint()});
  }
  return members;
}

int VotersToBe(const v1::Shard& shard) {
  return static_cast<int>(std::ranges::count(shard.replicas(), false, &v1::ShardReplica::non_voter));
}

uint64_t NextNumber(const v1::StatusResponse& cluster) {
  uint64_t greatest = 0;
  for (const v1::MetadataNode& node : cluster.metadata()) greatest = std::max(greatest, node.replica_id());
  for (const v1::Shard& shard : cluster.shards()) {
    for (const v1::ShardReplica& replica : shard.replicas()) greatest = std::max(greatest, replica.replica_id());
  }
  return greatest + 1;
}

bool IsKnown(const v1::StatusResponse& cluster, const std::string& address) {
  // A group learns a moment later than the metadata service that a member has moved away.
  const auto is_it = [&](const auto& member) {
    const auto node = std::ranges::find(cluster.nodes(), member.replica_id(), &v1::NodeInfo::number);
    return member.endpoint() == address &&
           (node == cluster.nodes().end() || std::ranges::count(cluster.nodes(), address, &v1::NodeInfo::address) > 0);
  };
  if (std::any_of(cluster.metadata().begin(), cluster.metadata().end(), is_it)) return true;
  return std::any_of(cluster.shards().begin(), cluster.shards().end(), [&](const v1::Shard& shard) {
    return std::any_of(shard.replicas().begin(), shard.replicas().end(), is_it);
  });
}

// The planner leaves groups alone that have members with processes of their own.
bool PlannerDecides(const v1::StatusResponse& cluster) {
  int others = cluster.metadata_size();
  for (const v1::Shard& shard : cluster.shards()) others += shard.replicas_size();
  for (const v1::NodeInfo& node : cluster.nodes()) others -= node.roles_size();
  return cluster.automatic_nodes() && others <= 0;
}

// The node takes the roles of one that is gone.
absl::Status TakePlace(const v1::StatusResponse& cluster, const std::string& name, NodeFile* file) {
  uint64_t number = 0;
  if (!absl::SimpleAtoi(name, &number)) number = 0;
  const auto is_it = [&](const auto& member) {
    return number != 0 ? member.replica_id() == number : member.endpoint() == name;
  };
  for (const v1::MetadataNode& node : cluster.metadata()) {
    if (!is_it(node)) continue;
    if (node.reachable()) return Unavailable("node ", name, " still answers; stop it first");
    file->metadata_members = MembersOf(cluster);
    file->replaces = node.replica_id();
  }
  for (const v1::Shard& shard : cluster.shards()) {
    for (const v1::ShardReplica& replica : shard.replicas()) {
      if (!is_it(replica)) continue;
      if (shard.replicas_size() == 1) {
        return FailedPrecondition("the only replica of shard ", shard.name(), " was on node ", name,
                                  ", so there is nothing to copy from. Start that node again with its directory");
      }
      file->shard = shard.name();
      file->shard_members = MembersOf(shard);
      file->replaces = replica.replica_id();
    }
  }
  for (const v1::NodeInfo& node : cluster.nodes()) {
    // The cluster may have taken its roles already.
    if (file->replaces == 0 && (node.number() == number || node.address() == name)) file->replaces = node.number();
  }
  if (file->replaces == 0) return InvalidArgument("there is no node ", name, " (terrane status lists them)");
  return absl::OkStatus();
}

// The number of a node that does not answer; "": all answer.
std::string SilentNode(const v1::StatusResponse& cluster) {
  for (const v1::MetadataNode& node : cluster.metadata()) {
    if (!node.reachable()) return StrCat(node.replica_id());
  }
  for (const v1::Shard& shard : cluster.shards()) {
    for (const v1::ReplicaStatus& replica : shard.statistics().replicas()) {
      if (replica.silent_ms() >= kLongSilence.count()) return StrCat(replica.replica_id());
    }
  }
  return "";
}

absl::Status ChooseShard(const v1::StatusResponse& cluster, const JoinRequest& request, NodeFile* file) {
  const std::string& wanted = request.shard;
  const int usual = std::max(kUsualReplicas, cluster.copies());
  const auto was_removed = [&](const std::string& name) {
    return std::ranges::count(cluster.removed_shards(), name) > 0;
  };
  int free = cluster.shards_size() + 1;
  while (was_removed(StrCat("s", free)) || FindShard(cluster, StrCat("s", free)) != nullptr) ++free;
  if (was_removed(wanted))
    return FailedPrecondition("--shard: ", wanted, " was removed, and its name is not used again. Take s", free);
  if (!wanted.empty()) {
    file->shard = wanted;
    const v1::Shard* shard = FindShard(cluster, wanted);
    if (shard == nullptr) return absl::OkStatus();  // it founds the shard
    if (VotersToBe(*shard) >= kMostReplicas) {
      return FailedPrecondition("--shard: ", wanted, " has ", VotersToBe(*shard), " replicas, which is the limit");
    }
    file->shard_members = MembersOf(*shard);
    return absl::OkStatus();
  }
  for (const v1::Shard& shard : cluster.shards()) {
    if (VotersToBe(shard) >= usual || shard.has_drain()) continue;
    file->shard = shard.name();
    file->shard_members = MembersOf(shard);
    return absl::OkStatus();
  }
  if (cluster.feature_level() >= kNodesLevel) return absl::OkStatus();  // a spare
  const std::string dead = SilentNode(cluster);
  return FailedPrecondition(
      "every shard has ", usual, " replicas. ",
      dead.empty() ? ""
                   : StrCat("To take the place of node ", dead, ", which does not answer: ", "--replace ", dead, ". "),
      "To begin a new shard on this node: --shard s", free, ". Spares need: terrane upgrade finish");
}

}  // namespace

absl::StatusOr<NodeFile> PlanJoin(const v1::StatusResponse& cluster, const JoinRequest& request) {
  if (cluster.feature_level() < kLevelOfNodes) {
    return FailedPrecondition(
        "the cluster runs an older version, or its upgrade is not finished (terrane upgrade finish)");
  }
  NodeFile file;
  const bool knows_nodes = cluster.feature_level() >= kNodesLevel;
  const bool leaves_it_open = request.shard.empty() && PlannerDecides(cluster);
  file.number = knows_nodes ? 0 : NextNumber(cluster);
  if (knows_nodes) file.shard.clear();
  file.address = request.address;
  if (IsKnown(cluster, request.address)) {
    TERRANE_RETURN_IF_ERROR(
        Annotate(TakePlace(cluster, request.address, &file), "this address belongs to the cluster already"));
    file.number = std::exchange(file.replaces, 0);
    if (file.shard_members.empty() && !leaves_it_open) TERRANE_RETURN_IF_ERROR(ChooseShard(cluster, request, &file));
    const auto is_it = [&](const replication::Member& member) { return member.address == request.address; };
    std::erase_if(file.metadata_members, is_it);
    std::erase_if(file.shard_members, is_it);
  } else if (!request.replaces.empty()) {
    TERRANE_RETURN_IF_ERROR(Annotate(TakePlace(cluster, request.replaces, &file), "--replace"));
  } else if (!leaves_it_open) {
    if (cluster.metadata_size() < kUsualReplicas) file.metadata_members = MembersOf(cluster);
    TERRANE_RETURN_IF_ERROR(ChooseShard(cluster, request, &file));
  }
  if (file.metadata_members.empty()) file.metadata_contacts = MembersOf(cluster);
  return file;
}

bool WasRemoved(const v1::StatusResponse& cluster, const NodeFile& node) {
  const auto is_it = [&](const auto& member) { return member.replica_id() == node.number; };
  if (std::any_of(cluster.metadata().begin(), cluster.metadata().end(), is_it)) return false;
  const v1::Shard* shard = FindShard(cluster, node.shard);
  // Without a leader, the list may be older than the node.
  return shard != nullptr && !shard->leader_endpoint().empty() &&
         std::none_of(shard->replicas().begin(), shard->replicas().end(), is_it);
}

}  // namespace terrane::node
