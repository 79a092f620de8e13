// terrane metadata list|add|remove|replace: the nodes of the metadata service.
#include <thread>

#include "common/base/progress.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtNodes{50};

struct NodeOptions {
  uint64_t node = 0;
  uint64_t with = 0;  // replace: the new node
  std::string endpoint;
  Wait wait;
};

const v1::MetadataNode* FindNode(const v1::StatusResponse& status, uint64_t number) {
  for (const v1::MetadataNode& node : status.metadata()) {
    if (node.replica_id() == number) return &node;
  }
  return nullptr;
}

absl::StatusOr<int> ListNodes(Cli& cli, const NodeOptions&) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse status, client->Status(cli.Call()));
  std::vector<std::vector<std::string>> rows = {{"node", "endpoint", "role", "answers"}};
  for (const v1::MetadataNode& node : status.metadata()) {
    if (cli.json) cli.Line(ToJson(node));
    rows.push_back({StrCat(node.replica_id()), node.endpoint(),
                    node.leader()    ? "leader"
                    : node.learner() ? "learner"
                                     : "voter",
                    node.reachable() ? "yes" : "no"});
  }
  if (cli.json) return kExitOk;
  for (const std::string& line : Table({{.right = true}, {}, {}, {}}, rows)) cli.Line(line);
  return kExitOk;
}

absl::Status ChangeNode(Cli& cli, client::Client& client, v1::ReplicaChange change, uint64_t node,
                        const std::string& endpoint = "") {
  v1::ChangeMetadataNodeRequest request;
  request.set_change(change);
  request.set_replica_id(node);
  request.set_endpoint(endpoint);
  return client.ChangeMetadataNode(request, cli.Call()).status();
}

// Adds a node and waits until it votes.
absl::Status AddAndWait(Cli& cli, client::Client& client, uint64_t number, const NodeOptions& options) {
  const InterruptWatch watch;
  TERRANE_RETURN_IF_ERROR(ChangeNode(cli, client, v1::ADD, number, options.endpoint));
  const auto began = std::chrono::steady_clock::now();
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  while (true) {
    const absl::StatusOr<v1::StatusResponse> status = client.Status(cli.Call());
    if (status.ok()) {
      const v1::MetadataNode* node = FindNode(*status, number);
      if (node != nullptr && !node->learner()) return absl::OkStatus();
    }
    line.Update(StrCat("node ", number, " copies the metadata"));
    const std::string later = StrCat("; node ", number, " continues without this command");
    if (Interrupted() != 0) return absl::CancelledError("interrupted" + later);
    if (options.wait.limit && std::chrono::steady_clock::now() - began >= *options.wait.limit) {
      return absl::DeadlineExceededError(StrCat("no vote after ", options.wait.limit->count(), " ms", later));
    }
    std::this_thread::sleep_for(kBetweenLooksAtNodes);
  }
}

absl::StatusOr<int> Done(const Cli& cli, uint64_t node, const std::string& text) {
  cli.Line(cli.json ? JsonObject().Add("node", static_cast<int64_t>(node)).Add("done", true).Finish() : text);
  return kExitOk;
}

absl::StatusOr<int> AddNode(Cli& cli, const NodeOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_RETURN_IF_ERROR(AddAndWait(cli, *client, options.node, options));
  return Done(cli, options.node, StrCat("metadata node ", options.node, " at ", options.endpoint, " is a voter"));
}

absl::StatusOr<int> RemoveNode(Cli& cli, const NodeOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse status, client->Status(cli.Call()));
  if (FindNode(status, options.node) == nullptr) return NotFound("there is no metadata node ", options.node);
  TERRANE_RETURN_IF_ERROR(ChangeNode(cli, *client, v1::REMOVE, options.node));
  return Done(cli, options.node, StrCat("metadata node ", options.node, " is removed. Its process can be stopped"));
}

absl::StatusOr<int> ReplaceNode(Cli& cli, const NodeOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse status, client->Status(cli.Call()));
  if (FindNode(status, options.node) == nullptr) return NotFound("there is no metadata node ", options.node);
  if (options.with == options.node) return InvalidArgument("--with: the new node needs another number");
  TERRANE_RETURN_IF_ERROR(AddAndWait(cli, *client, options.with, options));
  TERRANE_RETURN_IF_ERROR(Annotate(ChangeNode(cli, *client, v1::REMOVE, options.node),
                                   StrCat("node ", options.with, " is a voter, but node ", options.node,
                                          " was not removed (terrane metadata remove ", options.node, ")")));
  return Done(
      cli, options.with,
      StrCat("metadata node ", options.with, " at ", options.endpoint, " has taken the place of node ", options.node));
}

}  // namespace

void AddMetadataCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("metadata", "Nodes of the metadata service: list, add, remove, recover, ...");
  group.ListedAs(kServersListing);
  const auto add = [&](const std::string& name, const std::string& help,
                       absl::StatusOr<int> (*run)(Cli&, const NodeOptions&)) {
    auto options = std::make_shared<NodeOptions>();
    return std::pair<Command&, NodeOptions&>(AddCommand(group, cli, name, help, options, run), *options);
  };
  const auto add_endpoint = [](Command& command, NodeOptions& options) {
    command.Add("--endpoint", &options.endpoint, "Where it listens, started with --join").Type("HOST:PORT").Required();
    command.Add("--wait", &options.wait, "Wait for its vote this long at most (default: as long as it takes)");
  };
  add("list", "List the nodes with their roles", ListNodes).first.Example("terrane metadata list");
  {
    auto [command, options] = add("add", "Add a node; wait until it has copied the data and votes", AddNode);
    command.Example("terrane metadata add 4 --endpoint 10.0.0.4:7000");
    command.Add("node", &options.node, 1, "The number that it was started with (--replica)").Required();
    add_endpoint(command, options);
  }
  {
    auto [command, options] = add("remove", "Remove a node", RemoveNode);
    command.Example("terrane metadata remove 2");
    command.Add("node", &options.node, 1, "Its number").Required();
  }
  {
    auto [command, options] = add("replace", "Add a node, and remove another one when the new one votes", ReplaceNode);
    command.Example("terrane metadata replace 2 --with 4 --endpoint 10.0.0.4:7000");
    command.Add("node", &options.node, 1, "The number of the node that goes, or is gone").Required();
    command.Add("--with", &options.with, 1, "The number that the new node was started with").Type("N").Required();
    add_endpoint(command, options);
  }
  AddRebuildCommand(group, cli);
}

}  // namespace terrane::tools
