// terrane node list|plan|history|retire|maintain
#include "tools/commands/cluster/cli_node.h"

#include <algorithm>
#include <thread>

#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "common/base/progress.h"
#include "common/runtime/process.h"
#include "terrane/v1/nodes.pb.h"
#include "tools/cli_command.h"
#include "tools/commands/cluster/cli_maintain.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtThePlan(300);

struct NodeCommandOptions {
  std::vector<std::string> nodes;
  bool cancel = false;
  bool dry_run = false;
  Wait wait;
  int limit = 50;
};

template <typename Response>
absl::StatusOr<Response> AskAboutNodes(Cli& cli, const google::protobuf::Message& request) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  Response response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  return response;
}

absl::StatusOr<int> ListServeNodes(Cli& cli, const NodeCommandOptions&) {
  TERRANE_ASSIGN_OR_RETURN(const auto list, AskAboutNodes<v1::ListNodesResponse>(cli, v1::ListNodesRequest()));
  if (cli.json || list.nodes().empty()) {
    cli.Line(cli.json ? ToJson(list)
                      : "this cluster has no nodes of terrane serve. See terrane shard list and terrane metadata list");
    return kExitOk;
  }
  std::vector<std::vector<std::string>> rows = {{"node", "address", "region", "domain", "roles", "state"}};
  for (const v1::NodeInfo& node : list.nodes()) {
    const std::string remarks = RemarksOn(node);
    rows.push_back({StrCat(node.number()), node.address(), node.region().empty() ? "-" : node.region(),
                    node.failure_domain().empty() ? "-" : node.failure_domain(), RolesOf(node),
                    remarks.empty() ? "answers" : remarks});
  }
  std::vector<Column> columns = {{.right = true}, {}, {}, {}, {}, {}};
  if (std::ranges::all_of(list.nodes(), [](const v1::NodeInfo& node) { return node.region().empty(); })) {
    columns.pop_back();
    for (std::vector<std::string>& row : rows) row.erase(row.begin() + 2);
  }
  for (const std::string& line : Table(columns, rows)) cli.Line(line);
  if (!list.automatic())
    cli.Line("the cluster does not repair itself. To change that: terrane settings set nodes.automatic on");
  return kExitOk;
}

void ShowSteps(const Cli& cli, const v1::NodePlan& plan) {
  for (const std::string& step : plan.steps()) cli.Line("  next   " + step);
  for (const std::string& wait : plan.waits()) cli.Line("  waits  " + wait);
}

absl::StatusOr<int> ShowNodePlan(Cli& cli, const NodeCommandOptions&) {
  TERRANE_ASSIGN_OR_RETURN(const auto plan, AskAboutNodes<v1::NodePlan>(cli, v1::GetNodePlanRequest()));
  if (cli.json) {
    cli.Line(ToJson(plan));
    return kExitOk;
  }
  const bool is_idle = plan.steps().empty() && plan.waits().empty();
  cli.Line(StrCat("the node planner is ", plan.automatic() ? "on" : "off (nodes.automatic)",
                  is_idle            ? ". It has no step to take now"
                  : plan.automatic() ? ""
                                     : ". If it were on:"));
  ShowSteps(cli, plan);
  return kExitOk;
}

absl::StatusOr<int> ShowNodeHistory(Cli& cli, const NodeCommandOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(auto history, AskAboutNodes<v1::ListNodeHistoryResponse>(cli, v1::ListNodeHistoryRequest()));
  history.mutable_events()->DeleteSubrange(0, std::max(0, history.events_size() - options.limit));
  if (cli.json || history.events().empty()) {
    cli.Line(cli.json ? ToJson(history) : "nothing has happened to the nodes yet");
    return kExitOk;
  }
  for (const v1::PlacementEvent& event : history.events())
    cli.Line(StrCat(absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(event.wall_ms()), absl::UTCTimeZone()),
                    "  ", event.text()));
  return kExitOk;
}

bool IsNamed(const v1::NodeInfo& node, const std::vector<std::string>& names) {
  return std::ranges::count(names, node.address()) + std::ranges::count(names, StrCat(node.number())) > 0;
}

// Returns the nodes as they are when none of `names` is left.
absl::StatusOr<v1::ListNodesResponse> AwaitRetirement(Cli& cli, const NodeCommandOptions& options,
                                                      const v1::ListNodesResponse& before) {
  // The node that this command talks to may be one that ends.
  TERRANE_ASSIGN_OR_RETURN(client::Options access, cli.ClientOptions());
  for (const v1::NodeInfo& node : before.nodes()) {
    if (node.answers() && !IsNamed(node, options.nodes)) access.proxies.push_back(node.address());
  }
  access.absent_patience.reset();
  TERRANE_ASSIGN_OR_RETURN(const auto client, client::Client::Connect(access));
  const std::string continues = "the retirement continues without this command (terrane node plan)";
  const auto began = std::chrono::steady_clock::now();
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  const InterruptWatch watch;
  const auto is_late = [&] {
    return options.wait.limit && std::chrono::steady_clock::now() - began >= *options.wait.limit;
  };
  // Overloaded nodes may be without a metadata leader for a while.
  const auto ask = [&](const auto& request, auto* answer) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(2);
    for (;; std::this_thread::sleep_for(kBetweenLooksAtThePlan)) {
      const absl::Status status = client->Administer(request, answer, cli.Call());
      const bool may_pass = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
      if (!may_pass || is_late() || Interrupted() != 0 || std::chrono::steady_clock::now() > end)
        return Annotate(status, continues);
    }
  };
  for (; Interrupted() == 0; std::this_thread::sleep_for(kBetweenLooksAtThePlan)) {
    v1::ListNodesResponse list;
    v1::NodePlan plan;
    TERRANE_RETURN_IF_ERROR(ask(v1::ListNodesRequest(), &list));
    const auto left =
        std::ranges::find_if(list.nodes(), [&](const v1::NodeInfo& node) { return IsNamed(node, options.nodes); });
    if (left == list.nodes().end()) {
      progress.Erase();
      return list;
    }
    if (!left->retiring()) return Aborted("the retirement of node ", left->number(), " was cancelled");
    TERRANE_RETURN_IF_ERROR(ask(v1::GetNodePlanRequest(), &plan));
    const std::string text =
        plan.waits().empty() ? StrCat("node ", left->number(), " still has the roles ", RolesOf(*left)) : plan.waits(0);
    if (is_late()) return absl::DeadlineExceededError(StrCat(text, "; ", continues));
    progress.Update(text);
  }
  return absl::CancelledError("interrupted; " + continues);
}

absl::StatusOr<int> RetireNodes(Cli& cli, const NodeCommandOptions& options) {
  if (options.wait.wanted && (options.cancel || options.dry_run))
    return InvalidArgument("--wait cannot be combined with --cancel or --dry-run");
  TERRANE_ASSIGN_OR_RETURN(const auto before, AskAboutNodes<v1::ListNodesResponse>(cli, v1::ListNodesRequest()));
  v1::RetireNodesRequest request;
  request.mutable_nodes()->Add(options.nodes.begin(), options.nodes.end());
  request.set_cancel(options.cancel);
  request.set_dry_run(options.dry_run);
  TERRANE_ASSIGN_OR_RETURN(const auto plan, AskAboutNodes<v1::NodePlan>(cli, request));
  const std::string names = StrCat(options.nodes.size() == 1 ? "node " : "nodes ", absl::StrJoin(options.nodes, ", "));
  if (!cli.json) {
    cli.Line(StrCat(options.cancel ? (options.dry_run ? "would keep " : "keeping ")
                                   : (options.dry_run ? "would retire " : "retiring "),
                    names));
    ShowSteps(cli, plan);
    if (!options.cancel && !options.dry_run && !options.wait.wanted)
      cli.Line("it continues without this command. A node's process ends when it has no role (terrane node list)");
    cli.out << std::flush;
  }
  if (!options.wait.wanted) {
    if (cli.json) cli.Line(ToJson(plan));
    return kExitOk;
  }
  TERRANE_ASSIGN_OR_RETURN(const v1::ListNodesResponse after, AwaitRetirement(cli, options, before));
  cli.Line(cli.json ? ToJson(after)
                    : StrCat("retired: ", names, ". Each process ends by itself, and its directory can be deleted"));
  return kExitOk;
}

}  // namespace

std::string RolesOf(const v1::NodeInfo& node) {
  std::vector<std::string> roles;
  for (const v1::NodeInfo::Role& role : node.roles())
    roles.push_back(StrCat(role.shard().empty() ? "metadata" : role.shard(), role.leader()      ? " (leader)"
                                                                             : role.non_voter() ? " (non-voter)"
                                                                             : role.learner()   ? " (learner)"
                                                                                                : ""));
  if (std::ranges::all_of(node.roles(), [](const v1::NodeInfo::Role& role) { return role.shard().empty(); }))
    roles.emplace_back(node.answers() ? "spare" : "no shard");
  return absl::StrJoin(roles, ", ");
}

std::string RemarksOn(const v1::NodeInfo& node) {
  std::vector<std::string> remarks;
  if (node.retiring()) remarks.emplace_back("retires");
  if (node.hold_left_ms() > 0)
    remarks.push_back(StrCat("under maintenance for another ", FormatMillis(static_cast<double>(node.hold_left_ms()))));
  if (!node.answers())
    remarks.push_back(node.silent_ms() == 0 ? "does not answer" : StrCat("silent for ", node.silent_ms() / 1000, " s"));
  return absl::StrJoin(remarks, ", ");
}

void AddNodeCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("node", "Nodes of terrane serve: list, retire, maintain, plan, history");
  group.ListedAs(kNodesListing).Hint("To add one: terrane serve --dir DIR --join HOST:PORT");
  const auto options = std::make_shared<NodeCommandOptions>();
  AddCommand(group, cli, "list", "List the nodes with their roles", options, ListServeNodes)
      .Example("terrane node list");
  Command& retire = AddCommand(group, cli, "retire", "Hand the roles of nodes on, and end them; also for dead ones",
                               options, RetireNodes);
  retire.Example("terrane node retire 1 db2:7420 --wait");
  retire.Add("nodes", &options->nodes, "Their numbers or addresses").Required().TakeRest();
  retire.Add("--cancel", &options->cancel, "Keep them after all");
  retire.Add("--dry-run", &options->dry_run, "Only show the first steps");
  retire.Add("--wait", &options->wait, "Wait until they have left the cluster, or for this long");
  AddMaintainCommand(group, cli, Maintained::kNode);
  AddCommand(group, cli, "plan", "Show what the cluster would do with its nodes now, and why", options, ShowNodePlan)
      .Alias("dry-run")
      .Example("terrane node plan");
  AddCommand(group, cli, "history", "List what has happened to the nodes, and why", options, ShowNodeHistory)
      .Example("terrane node history")
      .Add("--limit", &options->limit, 1, "Only so many of the latest entries (default 50; 500 are kept)");
}

}  // namespace terrane::tools
