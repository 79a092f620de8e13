#include "metadata/nodes/nodes_service.h"

#include <algorithm>
#include <thread>

#include "absl/strings/str_join.h"
#include "common/base/mutex.h"
#include "common/base/plural.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "common/limits/region_names.h"
#include "metadata/node.h"
#include "metadata/node_planner/regions.h"
#include "metadata/node_planner/stops.h"
#include "metadata/nodes/node_steps.h"
#include "metadata/placement/copies.h"
#include "metadata/state/node_records.h"
#include "net/rpc/unary.h"
#include "terrane/v1/nodes.stubs.h"

namespace terrane::metadata {
namespace {

using NodeChanges = v1::MetadataCommand::ChangeNodes;

constexpr std::chrono::seconds kTimeForNodes(30);
constexpr std::chrono::milliseconds kUsualHold = std::chrono::minutes(30);
constexpr std::chrono::milliseconds kLongestHold = std::chrono::hours(7 * 24);
constexpr std::chrono::milliseconds kBetweenLooksAtReports(20);

class NodesService final : public v1::Nodes::CallbackService {
 public:
  using Context = grpc::CallbackServerContext;
  using Reactor = grpc::ServerUnaryReactor;
  NodesService(Node* node, NodeLoop* loop, Executor* executor) : node_(*node), loop_(*loop), executor_(executor) {}

  Reactor* List(Context* context, const v1::ListNodesRequest*, v1::ListNodesResponse* response) override {
    return Serve(context, [=, this](MonotonicTime) {
      const NodeSurvey survey = SurveyNodes(node_);
      response->mutable_nodes()->Add(survey.infos.begin(), survey.infos.end());
      response->set_automatic(survey.policy.automatic);
      for (const std::string& region : survey.policy.preferred_regions) response->add_preferred_regions(region);
      return absl::OkStatus();
    });
  }
  Reactor* GetPlan(Context* context, const v1::GetNodePlanRequest*, v1::NodePlan* response) override {
    return Serve(context, [=, this](MonotonicTime) {
      NodeSurvey survey = loop_.Look();
      response->set_automatic(std::exchange(survey.policy.automatic, true));
      Report(std::move(survey), response);
      return absl::OkStatus();
    });
  }
  Reactor* ListHistory(Context* context, const v1::ListNodeHistoryRequest*,
                       v1::ListNodeHistoryResponse* response) override {
    return Serve(context, [=, this](MonotonicTime) {
      node_.Read([&](const State& state) {
        response->mutable_events()->Add(state.node_history().begin(), state.node_history().end());
      });
      return absl::OkStatus();
    });
  }
  Reactor* Retire(Context* context, const v1::RetireNodesRequest* request, v1::NodePlan* response) override {
    return Serve(context, [=, this](MonotonicTime deadline) { return RetireNodes(*request, deadline, response); });
  }
  Reactor* Maintain(Context* context, const v1::MaintainNodeRequest* request,
                    v1::MaintainNodeResponse* response) override {
    return Serve(context, [=, this](MonotonicTime deadline) { return MaintainNode(*request, deadline, response); });
  }

 private:
  Reactor* Serve(Context* context, const std::function<absl::Status(MonotonicTime)>& run) {
    return rpc::RunBlocking(context, executor_, [this, run](const rpc::Call& call) -> absl::Status {
      const MonotonicTime deadline = call.DeadlineOr(kTimeForNodes);
      TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
      TERRANE_RETURN_IF_ERROR(node_.CheckLevel(kNodesLevel));
      return run(deadline);
    });
  }

  void Report(NodeSurvey survey, v1::NodePlan* response) {
    for (node_planner::Group& group : survey.snapshot.groups) group.busy = false;
    const node_planner::Plan plan = loop_.MakePlan(&survey);
    for (const node_planner::Step& step : plan.steps) response->add_steps(step.text);
    response->mutable_waits()->Add(plan.waits.begin(), plan.waits.end());
    response->mutable_waits()->Add(plan.countdowns.begin(), plan.countdowns.end());
    for (const v1::NodeInfo& info : survey.infos) {
      if (info.retiring()) *response->add_retiring() = info;
    }
  }

  absl::StatusOr<node_planner::NodeIndex> Find(const NodeSurvey& survey, const std::string& name) const {
    return node_.Read([&](const State& state) -> absl::StatusOr<node_planner::NodeIndex> {
      TERRANE_ASSIGN_OR_RETURN(const v1::NodeRecord* const record, NodeNamed(state, name));
      const node_planner::NodeIndex index = survey.IndexOf(record->id());
      if (index == node_planner::kNoNode) return Unavailable("node ", name, " has just registered; try again");
      return index;
    });
  }

  absl::Status CheckEnoughStay(const NodeSurvey& survey) const {
    const int copies = node_.Read(WantedCopies);
    const auto stays = [](const v1::NodeInfo& info) {
      return !info.retiring() && (info.answers() || info.hold_left_ms() > 0);
    };
    const auto staying = std::ranges::count_if(survey.infos, stays);
    if (staying >= copies) return absl::OkStatus();
    return FailedPrecondition("only ", tools::Plural(staying, "living node"), " would stay, and the cluster keeps ",
                              copies, copies == 1 ? " copy" : " copies", " of its data. First start ", copies - staying,
                              " more (terrane serve --join)");
  }

  absl::Status RetireNodes(const v1::RetireNodesRequest& request, MonotonicTime deadline, v1::NodePlan* response) {
    if (request.nodes().empty()) return InvalidArgument("nodes: name at least one");
    MutexLock lock(mutex_);
    NodeSurvey survey = loop_.Look();
    std::vector<std::string> ids;
    std::vector<uint64_t> numbers;
    bool takes_roles = false;
    for (const std::string& name : request.nodes()) {
      const absl::StatusOr<node_planner::NodeIndex> found = Find(survey, name);
      if (!found.ok())
        return request.nodes_size() > 1 ? Annotate(found.status(), "no node was changed") : found.status();
      const node_planner::NodeIndex index = *found;
      v1::NodeInfo& info = survey.infos[index];
      if (info.retiring() != request.cancel()) continue;
      takes_roles = takes_roles || !info.roles().empty();
      info.set_retiring(survey.snapshot.nodes[index].retiring = !request.cancel());
      ids.push_back(survey.records[index].id());
      numbers.push_back(info.number());
    }
    if (takes_roles && !request.cancel()) TERRANE_RETURN_IF_ERROR(CheckEnoughStay(survey));
    if (!request.dry_run() && !ids.empty()) {
      const std::string note = StrCat(request.cancel() ? "an operator keeps node" : "an operator retires node",
                                      ids.size() == 1 ? " " : "s ", absl::StrJoin(numbers, ", "));
      TERRANE_RETURN_IF_ERROR(
          node_
              .Commit(
                  CommandForNodes(request.cancel() ? NodeChanges::CANCEL_RETIREMENT : NodeChanges::RETIRE, ids, note),
                  deadline)
              .status());
    }
    lock.unlock();
    response->set_automatic(survey.policy.automatic);
    Report(std::move(survey), response);
    loop_.Poke();
    return absl::OkStatus();
  }

  // An older report may not know of a node that has just died.
  void AwaitNewReports(const NodeSurvey& survey, const node_planner::NodeList& nodes, MonotonicTime deadline) const {
    const MonotonicTime asked = node_.clock()->Now();
    const MonotonicTime end = std::min<MonotonicTime>(asked + kShardSilence, (asked + deadline) / 2);
    for (const node_planner::NodeIndex index : nodes) {
      const std::string& shard = survey.records[index].shard();
      while (!shard.empty() && node_.registry().SilentSince(shard) <= asked && node_.clock()->Now() < end)
        std::this_thread::sleep_for(kBetweenLooksAtReports);
    }
  }

  // At least one.
  absl::StatusOr<node_planner::NodeList> Find(const NodeSurvey& survey, const v1::MaintainNodeRequest& request) const {
    node_planner::NodeList nodes;
    if (request.region().empty()) {
      TERRANE_ASSIGN_OR_RETURN(nodes.emplace_back(), Find(survey, request.node()));
      return nodes;
    }
    if (!request.node().empty()) return InvalidArgument("node, region: give only one of them");
    TERRANE_RETURN_IF_ERROR(Annotate(CheckRegionName(request.region()), "region"));
    for (node_planner::NodeIndex index = 0; index < survey.records.size(); ++index) {
      if (survey.records[index].region() == request.region()) nodes.push_back(index);
    }
    if (nodes.empty()) return NotFound("no node is in the region ", request.region(), " (terrane region list)");
    return nodes;
  }

  absl::Status MaintainNode(const v1::MaintainNodeRequest& request, MonotonicTime deadline,
                            v1::MaintainNodeResponse* response) {
    if (request.hold_ms() < 0 || request.hold_ms() > kLongestHold.count())
      return InvalidArgument("hold_ms: a hold lasts at most 7 days");
    NodeSurvey survey = SurveyNodes(node_);
    TERRANE_ASSIGN_OR_RETURN(node_planner::NodeList nodes, Find(survey, request));
    if (!request.end()) AwaitNewReports(survey, nodes, deadline);
    MutexLock lock(mutex_);
    survey = SurveyNodes(node_);
    TERRANE_ASSIGN_OR_RETURN(nodes, Find(survey, request));
    *response->mutable_node() = survey.infos[nodes.front()];
    std::vector<std::string> ids;
    bool any_answers = false;
    for (const node_planner::NodeIndex index : nodes) {
      const v1::NodeInfo& info = survey.infos[index];
      ids.push_back(survey.records[index].id());
      any_answers = any_answers || info.answers();
      const auto leads = std::ranges::count(info.roles(), true, &v1::NodeInfo::Role::leader);
      response->set_leaders(response->leaders() + static_cast<int32_t>(leads));
    }
    if (any_answers) response->set_reason(node_planner::WhyNotStop(survey.snapshot, nodes));
    response->set_may_stop(response->reason().empty());
    if (request.dry_run() || (!request.end() && !response->may_stop())) return absl::OkStatus();
    const int64_t hold_ms = request.end() ? 0 : request.hold_ms() == 0 ? kUsualHold.count() : request.hold_ms();
    const std::string name =
        request.region().empty() ? StrCat("node ", response->node().number()) : "the region " + request.region();
    v1::MetadataCommand command = CommandForNodes(NodeChanges::HOLD, ids,
                                                  request.end() ? "an operator ends the maintenance of " + name
                                                                : StrCat("an operator maintains ", name, " for up to ",
                                                                         FormatMillis(static_cast<double>(hold_ms))));
    command.mutable_change_nodes()->set_hold_ms(hold_ms);
    TERRANE_RETURN_IF_ERROR(node_.Commit(std::move(command), deadline).status());
    response->mutable_node()->set_hold_left_ms(hold_ms);
    loop_.Poke();
    return absl::OkStatus();
  }

  Node& node_;
  NodeLoop& loop_;
  Executor* const executor_;
  // Guards no field. It is held from a check to its commit, so that two operators do not both count on the other's node.
  Mutex mutex_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeNodesService(Node* node, NodeLoop* loop, Executor* executor) {
  return std::make_unique<NodesService>(node, loop, executor);
}

}  // namespace terrane::metadata
