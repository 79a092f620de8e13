#include "metadata/nodes/heartbeat_service.h"

#include <algorithm>

#include "common/base/endpoint.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/node.h"
#include "metadata/node_planner/stops.h"
#include "metadata/nodes/node_steps.h"
#include "metadata/state/node_records.h"
#include "net/rpc/unary.h"
#include "terrane/v1/node_links.stubs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForAHeartbeat(5);

void AddToView(const State& state, uint64_t replica, const std::string& endpoint, const v1::NodeRecord& caller,
               v1::GroupView* view) {
  const v1::NodeRecord* const node = NodeOf(state, view->shard(), replica, endpoint);
  v1::MemberAddress& member = *view->add_members();
  member.set_shard(view->shard());
  member.set_replica_id(replica);
  member.set_address(node != nullptr ? node->address() : endpoint);
  member.set_version(node != nullptr ? node->address_version() : 0);
  if (node != nullptr && node->id() == caller.id()) view->set_has_node(true);
}

v1::GroupView ViewOf(const State& state, const v1::Shard& shard, const v1::NodeRecord& caller) {
  v1::GroupView view;
  view.set_shard(shard.name());
  view.set_configuration(shard.configuration());
  for (const v1::ShardReplica& replica : shard.replicas())
    AddToView(state, replica.replica_id(), replica.endpoint(), caller, &view);
  return view;
}

void AddShardViews(const State& state, v1::NodeHeartbeatResponse* response) {
  const v1::NodeRecord& caller = response->node();
  if (const v1::Shard* const reported = state.FindShard(caller.shard())) {
    *response->mutable_reported_shard() = ViewOf(state, *reported, caller);
    if (response->reported_shard().has_node()) return;
  } else if (state.IsRemoved(caller.shard())) {
    response->mutable_reported_shard()->set_shard(caller.shard());
    response->mutable_reported_shard()->set_removed(true);
  }
  for (const auto& [name, shard] : state.shards()) {
    if (std::ranges::count(shard.replicas(), caller.number(), &v1::ShardReplica::replica_id) == 0) continue;
    if (v1::GroupView view = ViewOf(state, shard, caller); view.has_node())
      *response->mutable_other_shard() = std::move(view);
  }
}

// For the history. Empty: nothing that an operator would look for.
std::string NoteOfNews(const v1::NodeRecord& reported, const std::optional<v1::NodeRecord>& known) {
  if (!known) return StrCat("a node at ", reported.address(), " has registered");
  if (known->id() != reported.id()) return StrCat("node ", known->number(), " has returned with another directory");
  if (known->address() == reported.address()) return "";
  return StrCat("node ", known->number(), " has moved from ", known->address(), " to ", reported.address());
}

class HeartbeatService final : public v1::NodeHeartbeats::CallbackService {
 public:
  HeartbeatService(Node* node, NodeLoop* loop, Executor* executor) : node_(*node), loop_(*loop), executor_(executor) {}

  grpc::ServerUnaryReactor* Beat(grpc::CallbackServerContext* context, const v1::NodeHeartbeatRequest* request,
                                 v1::NodeHeartbeatResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call& call) {
      return Answer(*request, call.DeadlineOr(kTimeForAHeartbeat), response);
    });
  }

 private:
  absl::Status Answer(const v1::NodeHeartbeatRequest& request, MonotonicTime deadline,
                      v1::NodeHeartbeatResponse* response) {
    TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
    const std::string cluster = node_.Read([](const State& state) { return state.cluster(); });
    if (cluster != request.cluster()) return Unavailable("this is cluster ", cluster, ", not ", request.cluster());
    TERRANE_RETURN_IF_ERROR(node_.epoch_guard().CheckEpoch(request.epoch()));
    // The planner of a service that has been replaced would take roles away.
    TERRANE_RETURN_IF_ERROR(node_.epoch_guard().AwaitAnswersOfShards(deadline));
    response->set_epoch(node_.Read([](const State& state) { return state.epoch(); }));
    if (const absl::Status level = node_.CheckLevel(kNodesLevel); !level.ok())
      return absl::UnimplementedError(level.message());
    TERRANE_ASSIGN_OR_RETURN(*response->mutable_node(), Register(request, deadline));
    const v1::NodeRecord& record = response->node();
    if (record.hold_until_ms() != 0 && node_.clock()->Wall().count() - request.uptime_ms() > record.hold_since_ms()) {
      const std::string note =
          StrCat("the maintenance of node ", record.number(), " ends, because it has started again");
      TERRANE_RETURN_IF_ERROR(
          node_.Commit(CommandForNodes(v1::MetadataCommand::ChangeNodes::HOLD, {record.id()}, note), deadline)
              .status());
    }
    const NodeRegistry::Answer heard =
        node_.node_registry().Heard(record.id(),
                                    {.uptime = std::chrono::milliseconds(request.uptime_ms()),
                                     .stops = request.stops(),
                                     .wants_restart = request.wants_restart(),
                                     .could_found = request.could_found()},
                                    node_.Read(ReplaceAfterOf));
    if (heard.is_news) loop_.Poke();
    response->set_may_restart(heard.may_restart);
    // Before the views: a role that the planner gives meanwhile is then in one of the two.
    const bool has_no_role = request.node().shard().empty() && !request.node().metadata();
    response->set_expects_role(request.joins() && has_no_role && loop_.MayGiveRole(record.id(), heard.first_heard));
    AddViews(response);
    return absl::OkStatus();
  }

  absl::StatusOr<v1::NodeRecord> Register(const v1::NodeHeartbeatRequest& request, MonotonicTime deadline) {
    v1::NodeRecord reported = request.node();
    if (!node_.CheckLevel(kVersion02Level).ok()) reported.clear_region();
    const auto known = node_.Read([&](const State& state) -> std::optional<v1::NodeRecord> {
      const v1::NodeRecord* const record = RecordFor(state, reported);
      return record == nullptr ? std::nullopt : std::optional(*record);
    });
    if (known && known->stage() == v1::NodeRecord::RETIRED) return FailedPrecondition(NoLongerBelongs(known->number()));
    if (known && !HasNews(reported, *known)) return *known;
    TERRANE_RETURN_IF_ERROR(Annotate(CheckEndpoint(reported.address()), "address"));
    if (known && known->id() != reported.id()) TERRANE_RETURN_IF_ERROR(CheckTakeOver(*known));
    if (!known && request.joins() &&
        node_.Read([&](const State& state) { return HasNumber(state, reported.number()); }))
      return Aborted("node ", reported.number(), " has just left the address ", reported.address());
    v1::MetadataCommand command;
    command.set_request_id(NewUniqueBytes());
    command.set_node_note(NoteOfNews(reported, known));
    v1::MetadataCommand::AnnounceNode& announce = *command.mutable_announce_node();
    *announce.mutable_node() = reported;
    announce.set_registered(request.registered());
    for (const replication::MemberStatus& member : node_.Members())
      announce.set_numbers_in_use(std::max(announce.numbers_in_use(), member.replica.value()));
    TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node_.Commit(std::move(command), deadline));
    return result.node();
  }

  absl::Status CheckTakeOver(const v1::NodeRecord& known) const {
    const NodeSurvey survey = SurveyNodes(node_);
    const node_planner::NodeIndex index = survey.IndexOf(known.id());
    const std::string why =
        index == node_planner::kNoNode ? "it has just changed" : node_planner::WhyNotTakeOver(survey.snapshot, index);
    return why.empty() ? absl::OkStatus()
                       : Aborted("node ", known.number(), " has the address ", known.address(), ", and ", why);
  }

  void AddViews(v1::NodeHeartbeatResponse* response) const {
    const Position before = node_.log().ConfigurationPosition();
    const std::vector<replication::MemberStatus> members = node_.Members();
    if (node_.log().ConfigurationPosition() == before) response->mutable_metadata()->set_configuration(before.value());
    node_.Read([&](const State& state) {
      for (const replication::MemberStatus& member : members)
        AddToView(state, member.replica.value(), member.address, response->node(), response->mutable_metadata());
      AddShardViews(state, response);
      response->mutable_node()->set_begins_shard(ShardToBegin(state, response->node()));
    });
  }

  Node& node_;
  NodeLoop& loop_;
  Executor* const executor_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeHeartbeatService(Node* node, NodeLoop* loop, Executor* executor) {
  return std::make_unique<HeartbeatService>(node, loop, executor);
}

}  // namespace terrane::metadata
