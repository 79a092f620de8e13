// terrane init: founds a cluster of nodes that wait with a list of peers.
#include <algorithm>
#include <thread>

#include "common/runtime/process.h"
#include "terrane/v1/founding.pb.h"
#include "tools/cli_command.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

struct InitOptions {};

bool AllHaveJoined(const v1::StatusResponse& cluster, int nodes) {
  const auto votes = [](const auto& members) {
    return members.size() < 3 || std::ranges::none_of(members, [](const auto& member) { return member.learner(); });
  };
  // Further shards follow without this command.
  const auto is_complete = [&](const auto& members) { return members.size() >= std::min(nodes, 3) && votes(members); };
  int replicas = 0;
  for (const v1::Shard& shard : cluster.shards()) replicas += shard.replicas_size();
  return std::max(replicas, cluster.nodes_size()) >= nodes && is_complete(cluster.metadata()) &&
         !cluster.shards().empty() && is_complete(cluster.shards(0).replicas());
}

absl::StatusOr<int> InitCluster(Cli& cli, const InitOptions&) {
  constexpr std::chrono::milliseconds kBetweenLooksAtNodes(100);
  cli.awaits_health = false;
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<client::Client> client, cli.Connect());
  v1::InitResponse founded;
  const absl::Status asked = client->Administer(v1::InitRequest(), &founded, cli.Call());
  if (!absl::IsUnimplemented(asked)) TERRANE_RETURN_IF_ERROR(asked);
  const auto limit = std::chrono::steady_clock::now() + cli.deadline.value_or(std::chrono::minutes(1));
  absl::StatusOr<v1::StatusResponse> cluster = client->Status(cli.Call());
  while (asked.ok() && !absl::IsUnauthenticated(cluster.status()) &&
         !(cluster.ok() && AllHaveJoined(*cluster, founded.nodes()))) {
    if (std::chrono::steady_clock::now() > limit) {
      return Unavailable("cluster ", founded.cluster(),
                         " is founded, but not all nodes have joined. See terrane status ", "and their logs");
    }
    std::this_thread::sleep_for(kBetweenLooksAtNodes);
    cluster = client->Status(cli.Call());
  }
  if (cluster.ok()) founded.set_cluster(cluster->cluster());
  if (cli.json) {
    cli.Line(ToJson(founded));
  } else if (!asked.ok()) {
    cli.Line("this node belongs to a cluster already; nothing was changed");
  } else {
    cli.Line(StrCat("founded cluster ", founded.cluster(), " of ", Plural(founded.nodes(), "node"),
                    cluster.ok() ? "" : "; they are joining (terrane status --user admin)"));
  }
  return kExitOk;
}

}  // namespace

void AddInitCommand(Command& root, Cli& cli) {
  Command& command = AddCommand(root, cli, "init", "Found a cluster of the empty nodes that name each other in --join",
                                std::make_shared<InitOptions>(), InitCluster);
  command.ListedAs(kNodesListing);
  command.Example("terrane init --proxy db1:7420");
}

}  // namespace terrane::tools
