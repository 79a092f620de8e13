#include "metadata/nodes/node_survey.h"

#include <algorithm>
#include <map>

#include "absl/strings/numbers.h"
#include "common/base/endpoint.h"
#include "common/base/strings.h"
#include "common/limits/region_names.h"
#include "metadata/balancer/policy.h"
#include "metadata/node.h"
#include "metadata/placement/copies.h"
#include "metadata/state/node_records.h"
#include "migration/stages.h"

namespace terrane::metadata {
namespace {

using node_planner::Group;
using node_planner::kNoNode;

// A leader hears from a healthy member many times a second.
constexpr std::chrono::seconds kMemberSilence(1);
constexpr uint64_t kEntriesBehind = 5000;  // a member that lacks fewer has caught up

class NodeSurveyor {
 public:
  NodeSurveyor(Node* node, const State* state) : node_(*node), state_(*state) {}

  NodeSurvey Take(const std::vector<v1::ReplicaStatus>& metadata, uint64_t configuration) && {
    survey_.policy = NodePolicyOf(state_);
    survey_.snapshot.settled = node_.node_registry().Settled();
    for (const auto& [number, record] : state_.nodes()) {
      if (record.stage() != v1::NodeRecord::RETIRED) AddNode(record);
    }
    AddGroup({.busy = configuration == 0}, metadata, configuration);
    for (const auto& [id, move] : state_.migrations()) {
      if (!migration::IsEnded(migration::StageOf(move)) && move.fold() == 0)
        with_moves_.insert({move.source(), move.target()});
    }
    for (const auto& [name, shard] : state_.shards()) AddShard(shard);
    for (const auto& [name, shard] : state_.removed_shards()) survey_.snapshot.removed_shards.insert(name);
    return std::move(survey_);
  }

 private:
  node_planner::Place PlaceOf(const std::string& name) {
    return places_.try_emplace(name, static_cast<node_planner::Place>(places_.size())).first->second;
  }

  void AddNode(const v1::NodeRecord& record) {
    const int64_t hold_left_ms = std::max<int64_t>(0, record.hold_until_ms() - node_.clock()->Wall().count());
    node_planner::Node node{.number = record.number(),
                            .domain = PlaceOf(record.failure_domain().empty()
                                                  ? "node " + record.id()
                                                  : StrCat("domain ", record.region(), " ", record.failure_domain())),
                            .host = PlaceOf(HostOf(record.address())),
                            .region = record.region(),
                            .retiring = record.stage() == v1::NodeRecord::RETIRING,
                            .held = hold_left_ms > 0,
                            .runs_shard = !record.shard().empty(),
                            .runs_metadata = record.metadata(),
                            .begins_shard = ShardToBegin(state_, record)};
    uptimes_.push_back(node_.node_registry().Describe(record.id(), &node));
    indexes_[&record] = static_cast<node_planner::NodeIndex>(survey_.records.size());
    v1::NodeInfo& info = survey_.infos.emplace_back();
    info.set_number(record.number());
    info.set_address(record.address());
    info.set_failure_domain(record.failure_domain());
    info.set_region(record.region());
    info.set_answers(node.silent < kNodeSilence);
    info.set_silent_ms(node.silent.count());
    info.set_retiring(node.retiring);
    info.set_hold_left_ms(hold_left_ms);
    survey_.records.push_back(record);
    survey_.snapshot.nodes.push_back(std::move(node));
  }

  void AddShard(const v1::Shard& shard) {
    Group group{.shard = shard.name(),
                .has_chunks = state_.ChunksOfShards().contains(shard.name()),
                .has_moves = with_moves_.contains(shard.name())};
    if (shard.has_drain())
      group.drain = shard.drain().automatic() ? Group::Drain::kAutomatic : Group::Drain::kByOperator;
    const auto report = node_.registry().Find(shard.name());
    group.has_leader = report && node_.clock()->Now() - report->heard < kShardSilence;
    std::vector<v1::ReplicaStatus> members;
    for (const v1::ShardReplica& replica : shard.replicas()) {
      v1::ReplicaStatus& member = members.emplace_back();
      if (group.has_leader) {
        const auto& reported = report->statistics.replicas();
        const auto found = std::ranges::find(reported, replica.replica_id(), &v1::ReplicaStatus::replica_id);
        if (found != reported.end()) member = *found;
        // A voter that has lost its disk begins again as a learner, and the state hears that later.
        if (member.learner() && !replica.learner()) member.clear_match();
        // The leader has members that the state does not have yet.
        group.busy = group.busy || found == reported.end() || found->learner() != replica.learner() ||
                     reported.size() != shard.replicas_size();
      }
      member.set_replica_id(replica.replica_id());
      member.set_endpoint(replica.endpoint());
      member.set_learner(replica.learner());
      member.set_non_voter(replica.non_voter());
      const auto region = shard.regions().find(replica.replica_id());
      if (region != shard.regions().end()) member.mutable_condition()->set_region(region->second);
    }
    AddGroup(std::move(group), members, shard.configuration());
  }

  void AddGroup(Group group, const std::vector<v1::ReplicaStatus>& members, uint64_t configuration) {
    uint64_t end_of_log = 0;
    for (const v1::ReplicaStatus& status : members) end_of_log = std::max(end_of_log, status.match());
    for (const v1::ReplicaStatus& status : members) {
      node_planner::Member& member = group.members.emplace_back();
      member.replica = status.replica_id();
      member.host = PlaceOf(HostOf(status.endpoint()));
      member.region = status.condition().region();
      member.voter = !status.learner();
      member.non_voter = status.non_voter();
      member.leads = status.leader();
      member.silent = std::chrono::milliseconds(status.silent_ms());
      member.answers = group.has_leader && member.silent < kMemberSilence;
      // A new leader knows no position of a member that it has not heard from.
      member.caught_up = status.match() > 0 && status.match() + kEntriesBehind >= end_of_log &&
                         !status.fetching_checkpoint() && status.held_up().empty();
      const int64_t disk_delay_ms = std::max(status.condition().sync_ms(), status.condition().store_wait_ms() / 2);
      member.slow_disk = disk_delay_ms >= replication::Timeouts().slow_disk.count() ||
                         (status.condition().is_locked() && !status.condition().holds_writes());
      const auto index = indexes_.find(NodeOf(state_, group.shard, status.replica_id(), status.endpoint()));
      if (index == indexes_.end()) continue;
      member.node = index->second;
      // A node that has to start again for this role cannot answer before.
      const node_planner::Node& node = survey_.snapshot.nodes[member.node];
      member.region = node.region;
      const bool runs_it =
          group.shard.empty() ? node.runs_metadata : survey_.records[member.node].shard() == group.shard;
      // The node may have started with a new disk. So it must have answered since, and have applied all from before.
      if (node.answers && std::max(status.silent_ms(), status.lag_ms()) > uptimes_[member.node].count())
        member.caught_up = false;
      if (node.answers)
        member.silent = runs_it ? std::min(member.silent, uptimes_[member.node]) : std::chrono::milliseconds(0);
      v1::NodeInfo::Role& role = *survey_.infos[member.node].add_roles();
      role.set_shard(group.shard);
      role.set_learner(status.learner());
      role.set_leader(status.leader());
      role.set_non_voter(status.non_voter());
    }
    survey_.snapshot.groups.push_back(std::move(group));
    survey_.configurations.push_back(configuration);
  }

  Node& node_;
  const State& state_;
  NodeSurvey survey_;
  std::map<std::string, node_planner::Place> places_;
  std::map<const v1::NodeRecord*, node_planner::NodeIndex> indexes_;
  std::vector<std::chrono::milliseconds> uptimes_;  // like the nodes
  std::set<std::string> with_moves_;
};

}  // namespace

node_planner::NodeIndex NodeSurvey::IndexOf(const std::string& id) const {
  const auto found = std::ranges::find(records, id, &v1::NodeRecord::id);
  return found == records.end() ? kNoNode : static_cast<node_planner::NodeIndex>(found - records.begin());
}

std::chrono::seconds ReplaceAfterOf(const State& state) {
  int seconds = 0;
  const bool is_set = absl::SimpleAtoi(state.Setting(node_planner::kReplaceAfterSetting), &seconds);
  return is_set ? std::chrono::seconds(seconds) : node_planner::Policy().replace_after;
}

std::vector<std::string> PreferredRegionsOf(const State& state) {
  return ParseRegions(state.Setting(node_planner::kPreferredRegionsSetting)).value_or(std::vector<std::string>());
}

node_planner::Policy NodePolicyOf(const State& state) {
  node_planner::Policy policy;
  policy.automatic = state.feature_level() >= kNodesLevel && state.Setting(node_planner::kAutomaticSetting) == "on";
  policy.replace_after = ReplaceAfterOf(state);
  if (int spares = 0; absl::SimpleAtoi(state.Setting(node_planner::kSparesSetting), &spares)) policy.spares = spares;
  // Unless the operator wants one copy, a single node grows to three.
  policy.copies = std::max(WantedCopies(state), state.Setting(balancer::kCopiesSetting).empty() ? 3 : 1);
  policy.preferred_regions = PreferredRegionsOf(state);
  policy.voting_regions =
      ParseRegions(state.Setting(node_planner::kVotingRegionsSetting)).value_or(policy.voting_regions);
  policy.non_voters = ParseRegionCounts(state.Setting(node_planner::kNonVotersSetting)).value_or(policy.non_voters);
  return policy;
}

NodeSurvey SurveyNodes(Node& node) {
  const Position before = node.log().ConfigurationPosition();
  std::vector<v1::ReplicaStatus> metadata;
  for (const replication::MemberStatus& member : node.Members()) {
    v1::ReplicaStatus& status = metadata.emplace_back();
    status.set_replica_id(member.replica.value());
    status.set_endpoint(member.address);
    status.set_learner(!member.voter);
    status.set_leader(member.leads);
    status.set_match(member.match.value());
    status.set_silent_ms(member.silent.count());
    status.set_lag_ms(member.lag.count());
    status.set_fetching_checkpoint(member.fetching);
    status.set_held_up(member.held_up);
    if (member.condition) *status.mutable_condition() = *member.condition;
  }
  const uint64_t configuration = node.log().ConfigurationPosition() == before ? before.value() : 0;
  return node.Read([&](const State& state) { return NodeSurveyor(&node, &state).Take(metadata, configuration); });
}

}  // namespace terrane::metadata
