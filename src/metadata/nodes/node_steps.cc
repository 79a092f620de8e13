#include "metadata/nodes/node_steps.h"

#include <algorithm>
#include <thread>

#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/node.h"
#include "metadata/node_changes.h"
#include "metadata/placement/shard_frontend.h"

namespace terrane::metadata {
namespace {

using NodeStep = node_planner::Step;

constexpr std::chrono::seconds kTimeForANodeStep(3);

// Returns when the state has the new members, so that the next plan knows them.
absl::Status ChangeMember(Node& node, ReplicaFrontend& replicas, const std::string& shard, v1::ReplicaChange change,
                          uint64_t replica, const std::string& address, MonotonicTime deadline) {
  if (shard.empty()) {
    v1::ChangeMetadataNodeRequest request;
    request.set_change(change);
    request.set_replica_id(replica);
    request.set_endpoint(address);
    return ChangeMetadataNode(node, request, deadline).status();
  }
  v1::ChangeReplicaRequest request;
  request.set_shard(shard);
  request.set_change(change);
  request.set_replica_id(replica);
  request.set_endpoint(address);
  TERRANE_ASSIGN_OR_RETURN(const v1::ChangeReplicaResponse changed, replicas.ChangeReplica(request, deadline));
  node.machine().WaitUntil(deadline, [&, before = changed.shard().configuration()](const State& state) {
    const v1::Shard* const known = state.FindShard(shard);
    if (known == nullptr) return true;
    // Without a position, the next change is under way already.
    const bool is_member = std::ranges::count(known->replicas(), replica, &v1::ShardReplica::replica_id) > 0;
    return known->configuration() >= before && is_member == (change != v1::REMOVE);
  });
  return absl::OkStatus();
}

// Returns when the new leader has reported, for the same reason.
absl::Status MoveLeader(Node& node, ReplicaFrontend& replicas, const std::string& shard, uint64_t to,
                        MonotonicTime deadline) {
  v1::StepDownRequest request;
  request.set_shard(shard);
  request.set_to(to);
  TERRANE_ASSIGN_OR_RETURN(const v1::StepDownResponse stepped, replicas.StepDown(request, deadline));
  while (node.clock()->Now() < deadline && node.CheckLeader().ok()) {
    const auto report = node.registry().Find(shard);
    if (report && report->leader_endpoint == stepped.leader_endpoint()) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  return absl::OkStatus();
}

absl::Status SetDrain(Node& node, Surveyor& chunks, const std::string& shard, const NodeStep& step,
                      MonotonicTime deadline) {
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.set_node_note(step.text);
  v1::MetadataCommand::DrainShards& drain = *command.mutable_drain_shards();
  drain.add_names(shard);
  drain.set_automatic(true);
  drain.set_cancel(step.kind == NodeStep::Kind::kCancelDrain);
  if (!drain.cancel()) {
    TERRANE_ASSIGN_OR_RETURN(const int64_t bytes, CheckMayDrain(chunks, shard, deadline));
    drain.add_bytes(bytes);
  }
  return node.Commit(std::move(command), deadline).status();
}

}  // namespace

v1::MetadataCommand CommandForNodes(v1::MetadataCommand::ChangeNodes::Change change,
                                    const std::vector<std::string>& ids, const std::string& note) {
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.set_node_note(note);
  command.mutable_change_nodes()->set_change(change);
  command.mutable_change_nodes()->mutable_ids()->Add(ids.begin(), ids.end());
  return command;
}

absl::Status CarryOut(Node& node, ReplicaFrontend& replicas, Surveyor& chunks, const NodeSurvey& survey,
                      const NodeStep& step) {
  using Changes = v1::MetadataCommand::ChangeNodes;
  const auto deadline = [&node] { return node.clock()->Now() + kTimeForANodeStep; };
  const auto note = [&] {
    return node.Commit(CommandForNodes(Changes::ONLY_NOTE, {}, step.text), deadline()).status();
  };
  const node_planner::Group& group = survey.snapshot.groups[step.group];
  const v1::NodeRecord record = step.node == node_planner::kNoNode ? v1::NodeRecord() : survey.records[step.node];
  const auto change = [&](v1::ReplicaChange kind) -> absl::Status {
    TERRANE_RETURN_IF_ERROR(
        ChangeMember(node, replicas, group.shard, kind, step.replica, record.address(), deadline()));
    note().IgnoreError();  // a leader that has removed itself cannot
    return absl::OkStatus();
  };
  switch (step.kind) {
    case NodeStep::Kind::kAdd:
      return change(v1::ADD);
    case NodeStep::Kind::kAddPaired:
      return change(v1::ADD_PAIRED);
    case NodeStep::Kind::kAddNonVoter:
      return change(v1::ADD_NON_VOTER);
    case NodeStep::Kind::kPromote:
      return change(v1::PROMOTE);
    case NodeStep::Kind::kRemove:
      return change(v1::REMOVE);
    case NodeStep::Kind::kMoveLeader:
      if (!group.shard.empty())
        TERRANE_RETURN_IF_ERROR(MoveLeader(node, replicas, group.shard, step.replica, deadline()));
      TERRANE_RETURN_IF_ERROR(note());
      return group.shard.empty() ? node.log().TransferLeadership(ReplicaId(step.replica)) : absl::OkStatus();
    case NodeStep::Kind::kDrain:
    case NodeStep::Kind::kCancelDrain:
      return SetDrain(node, chunks, group.shard, step, deadline());
    case NodeStep::Kind::kRemoveShard:
      return RemoveEmptyShard(node, group.shard, /*dead=*/!group.has_leader, step.text, deadline());
    case NodeStep::Kind::kBeginShard:
    case NodeStep::Kind::kCancelShard: {
      v1::MetadataCommand command = CommandForNodes(Changes::BEGIN_SHARD, {record.id()}, step.text);
      command.mutable_change_nodes()->set_shard(step.shard);
      return node.Commit(std::move(command), deadline()).status();
    }
    case NodeStep::Kind::kEndRetirement:
      return node.Commit(CommandForNodes(Changes::END_RETIREMENT, {record.id()}, step.text), deadline()).status();
  }
  return Internal("an unknown step");
}

}  // namespace terrane::metadata
