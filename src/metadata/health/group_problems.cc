#include "metadata/health/group_problems.h"

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <future>
#include <map>

#include "cluster/health/ask_members.h"
#include "common/base/strings.h"
#include "metadata/node.h"
#include "metadata/shard_reports.h"
#include "metadata/waiting.h"
#include "net/rpc/headers.h"
#include "net/rpc/status.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::metadata {
namespace {

using health::kReplicaSilenceMs;

constexpr std::chrono::milliseconds kProbe(300);
constexpr size_t kMostShardsAskedWhy = 16;  // each takes a thread

// Calls another node without changing anything. If the node does not lead, it answers NOT_LEADER, which also shows that
// it is reachable.
struct Probe {
  grpc::ClientContext context;
  v1::GetMigrationRequest request;
  v1::GetMigrationResponse response;
  std::unique_ptr<v1::Metadata::Stub> stub;
};

enum class Probed { kLate, kAbsent, kAnswers, kForeign };

Waiting<Probed> StartProbe(rpc::ChannelPool* pool, const std::string& endpoint, const std::string& cluster) {
  auto probe = std::make_shared<Probe>();
  probe->request.set_cluster(cluster);
  probe->context.AddMetadata(rpc::kClusterKey, "");  // the handler tells a foreign node from a silent one
  probe->stub = v1::Metadata::NewStub(pool->Get(endpoint));
  probe->context.set_deadline(std::chrono::system_clock::now() + kProbe);
  Waiting<Probed> waiting;
  probe->stub->async()->GetMigration(
      &probe->context, &probe->request, &probe->response, [probe, waiting](grpc::Status status) {
        const absl::Status result = rpc::FromGrpc(status);
        if (result.ok() || rpc::DetailOf(result).has_value()) {
          waiting.Set(Probed::kAnswers);
        } else if (absl::IsFailedPrecondition(result)) {
          waiting.Set(Probed::kForeign);
        } else {
          waiting.Set(absl::IsDeadlineExceeded(result) ? Probed::kLate : Probed::kAbsent);
        }
      });
  return waiting;
}

// Whether its leader has heard it lately. A new leader counts each silence from 0, but knows no position yet.
bool IsHeard(const v1::ReplicaView& view) {
  return view.leader() || (view.silent_ms() < kReplicaSilenceMs && view.last() > 0);
}

struct GroupUnderCheck {
  const v1::Shard* shard = nullptr;  // null: the metadata service
  health::GroupViews views;
  std::map<uint64_t, std::string> held_up;  // by replica
  std::chrono::seconds silence{0};          // of a shard
  bool has_reported = true;
  std::future<std::vector<ReplicaAnswer>> why_silent;

  bool IsSilent() const { return silence >= kShardSilence; }
};

class GroupCheck {
 public:
  GroupCheck(const Node* node, rpc::ChannelPool* pool, NodeProblems* nodes, v1::StatusResponse* response)
      : node_(*node), pool_(pool), nodes_(*nodes), response_(*response) {}

  std::vector<health::Ailment> Run() {
    groups_.push_back(MetadataGroup());
    for (const v1::Shard& shard : response_.shards()) groups_.push_back(ShardGroup(shard));
    if (pool_ != nullptr) AskSilent();
    std::vector<health::Ailment> ailments;
    for (GroupUnderCheck& group : groups_) {
      if (group.IsSilent()) {
        CheckSilentShard(&group);
      } else {
        CheckMembers(group);
      }
      for (const v1::ReplicaView& view : group.views) {
        if (view.answers() && (view.last() > 0 || view.leader())) nodes_.NoteAlive(view.shard(), view.replica_id());
      }
      health::FindAilments(group.views, &ailments);
      response_.mutable_replicas()->Add(group.views.begin(), group.views.end());
    }
    AddMetadataNodes();
    return ailments;
  }

 private:
  GroupUnderCheck MetadataGroup() const {
    GroupUnderCheck group;
    group.views = ViewsOfMetadata(node_);
    for (const replication::MemberStatus& member : members_) group.held_up[member.replica.value()] = member.held_up;
    return group;
  }

  GroupUnderCheck ShardGroup(const v1::Shard& shard) const {
    GroupUnderCheck group;
    group.shard = &shard;
    group.silence = std::chrono::duration_cast<std::chrono::seconds>(node_.clock()->Now() -
                                                                     node_.registry().SilentSince(shard.name()));
    const std::optional<ShardRegistry::Report> report = node_.registry().Find(shard.name());
    group.has_reported = report.has_value();
    if (group.IsSilent()) {
      for (const v1::ShardReplica& replica : shard.replicas()) {
        v1::ReplicaView& view = group.views.emplace_back();
        view.set_shard(shard.name());
        view.set_replica_id(replica.replica_id());
        view.set_endpoint(replica.endpoint());
        view.set_learner(replica.learner());
        view.set_non_voter(replica.non_voter());
      }
    } else if (report) {
      group.views = health::ViewsOfLeader(shard.name(), report->statistics.replicas());
      for (const v1::ReplicaStatus& replica : report->statistics.replicas())
        group.held_up[replica.replica_id()] = replica.held_up();
    }
    return group;
  }

  // Tells members that are cut off, or whose disk hangs, from those that are down or frozen.
  void AskSilent() {
    std::vector<std::pair<v1::ReplicaView*, Waiting<Probed>>> probes;
    for (v1::ReplicaView& view : groups_.front().views) {
      if (!view.leader()) probes.emplace_back(&view, StartProbe(pool_, view.endpoint(), response_.cluster()));
    }
    const MonotonicTime until = node_.clock()->Now() + 2 * kProbe;
    std::vector<health::AskedMember> asked;
    std::vector<std::pair<v1::ReplicaView*, bool>> views;  // like `asked`; whether its group is silent
    size_t silent_shards = 0;
    for (GroupUnderCheck& group : groups_) {
      if (group.IsSilent() && ++silent_shards <= kMostShardsAskedWhy) {
        group.why_silent =
            std::async(std::launch::async, [this, shard = group.shard] { return AskReplicas(pool_, *shard, kProbe); });
      }
      for (v1::ReplicaView& view : group.views) {
        if (view.answers() || asked.size() == health::kMostAskedMembers) continue;
        asked.push_back({view.shard(), view.endpoint(), std::nullopt});
        views.emplace_back(&view, group.IsSilent());
      }
    }
    health::AskMembers(pool_, kProbe, &asked);
    for (size_t i = 0; i < asked.size(); ++i) {
      const auto& [view, group_is_silent] = views[i];
      const std::optional<v1::LogReport>& report = asked[i].report;
      if (!report || report->replica_id() != view->replica_id()) continue;
      health::TakeOwnReport(*report, view);
      if (group_is_silent) view->set_leader(report->has_leader() && report->leader() == view->replica_id());
    }
    for (auto& [view, probe] : probes) TakeProbe(probe.Wait(until).value_or(Probed::kLate), view);
  }

  // A busy node answers late, but Raft hears it. One that refuses connections is down, though Raft has heard it just before.
  void TakeProbe(Probed probed, v1::ReplicaView* view) {
    if (probed == Probed::kAnswers) view->set_answers(true);
    if (probed == Probed::kAnswers || (probed == Probed::kLate && IsHeard(*view))) return;
    if (probed == Probed::kForeign) foreign_.push_back(view->replica_id());
    const bool calls_in_vain = view->answers() && view->silent_ms() >= kReplicaSilenceMs;
    if (calls_in_vain && probed != Probed::kForeign) return;
    view->set_answers(false);
    view->clear_condition();
  }

  void ReportSilent(const v1::ReplicaView& view) {
    const std::string name = health::NameOf(view);
    const bool of_metadata = view.shard().empty();
    if (of_metadata && std::ranges::count(foreign_, view.replica_id()) > 0) {
      response_.add_problems(name +
                             " is missing: a node of another cluster has its address. Keep applications away from it");
    } else if (!nodes_.TakeSilent(view.shard(), view.replica_id())) {
      response_.add_problems(StrCat(
          name, of_metadata ? " does not answer" : StrCat(" has not been heard of for ", view.silent_ms() / 1000, " s"),
          ". Start its process; if it runs, it is frozen or cut off. If its machine is gone: ",
          of_metadata ? "terrane metadata replace" : "terrane shard replica replace"));
    }
  }

  void CheckMembers(const GroupUnderCheck& group) {
    int voters = 0;
    int answering = 0;
    for (const v1::ReplicaView& view : group.views) {
      const bool takes_part = view.answers() && view.silent_ms() < kReplicaSilenceMs;
      voters += view.learner() ? 0 : 1;
      answering += !view.learner() && takes_part ? 1 : 0;
      const auto held_up = group.held_up.find(view.replica_id());
      if (takes_part && held_up != group.held_up.end() && !held_up->second.empty())
        response_.add_problems(StrCat(health::NameOf(view), " applies no changes: ", held_up->second));
      if (!view.answers()) ReportSilent(view);
    }
    const std::string shard = group.shard == nullptr ? "" : group.shard->name();
    if (voters <= 1 || answering != voters / 2 + 1 || nodes_.TakeLastMajority(shard)) return;
    response_.add_problems(shard.empty() ? "no further metadata node may fail: exactly a majority answers"
                                         : StrCat("no further replica of shard ", shard,
                                                  " may fail: exactly a majority of its voters answers"));
  }

  void CheckSilentShard(GroupUnderCheck* group) {
    const v1::Shard& shard = *group->shard;
    // With more replicas, it takes more than one node to silence a shard.
    const bool is_a_node = shard.replicas_size() == 1 && !group->views.front().answers() &&
                           nodes_.TakeSilent(shard.name(), shard.replicas(0).replica_id());
    if (!is_a_node) {
      response_.add_problems(StrCat("shard ", shard.name(), " has been silent for ", group->silence.count(), " s",
                                    group->has_reported ? "" : ", for as long as this metadata leader is listening",
                                    ". ", health::NextStepFor(group->views)));
    }
    if (!group->why_silent.valid()) return;
    for (const ReplicaAnswer& answer : group->why_silent.get()) {
      if (!answer.report || answer.report->problem().empty()) continue;
      response_.add_problems(StrCat("replica ", answer.replica.replica_id(), " of shard ", shard.name(), " at ",
                                    answer.replica.endpoint(), " waits: ", answer.report->problem()));
    }
  }

  void AddMetadataNodes() {
    for (const v1::ReplicaView& view : groups_.front().views) {
      v1::MetadataNode& info = *response_.add_metadata();
      info.set_replica_id(view.replica_id());
      info.set_endpoint(view.endpoint());
      info.set_learner(view.learner());
      info.set_leader(view.leader());
      info.set_reachable(view.answers());
      const auto member =
          std::ranges::find(members_, ReplicaId(view.replica_id()), &replication::MemberStatus::replica);
      if (member != members_.end()) info.set_feature_level(member->feature_level);
      if (!view.leader()) continue;
      info.set_term(node_.log().Leader().term.value());
      info.set_applied(node_.log().Applied().value());
    }
  }

  const Node& node_;
  rpc::ChannelPool* const pool_;
  NodeProblems& nodes_;
  v1::StatusResponse& response_;
  const std::vector<replication::MemberStatus> members_ = node_.Members();
  std::vector<GroupUnderCheck> groups_;  // the metadata service first
  std::vector<uint64_t> foreign_;        // metadata nodes whose address a node of another cluster has
};

}  // namespace

void CheckGroups(const Node& node, const HealthWatch& watch, rpc::ChannelPool* pool, NodeProblems* nodes,
                 v1::StatusResponse* response) {
  watch.Report(GroupCheck(&node, pool, nodes, response).Run(), response);
}

}  // namespace terrane::metadata
