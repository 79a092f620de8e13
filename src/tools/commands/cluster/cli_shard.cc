// terrane shard list|add
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/plan_text.h"

namespace terrane::tools {
namespace {

struct ShardListOptions {};
struct AddShardOptions {
  int replicas = 0;  // 0: as many as the others have
  bool dry_run = false;
};

absl::StatusOr<int> ListShards(Cli& cli, const ShardListOptions&) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::ListShardsResponse list, client->ListShards(cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(list));
    return kExitOk;
  }
  for (const v1::Shard& shard : list.shards()) {
    const v1::ShardStatistics& s = shard.statistics();
    const std::string name = StrCat(absl::StrFormat("%-6s ", shard.name()), Plural(shard.replicas_size(), "replica"));
    const std::string holds = StrCat(Plural(s.chunks(), "chunk"), ", ", Plural(s.documents(), "document"), ", ",
                                     FormatBytes(s.document_bytes()));
    if (shard.leader_endpoint().empty()) {
      cli.Line(StrCat(name, ", ", NoLeader(shard), SilenceOf(shard) ? StrCat(": ", holds) : ""));
    } else {
      cli.Line(StrCat(name, ", leader ", shard.leader_endpoint(), ", ", holds,
                      absl::StrFormat(", %.0f writes/s, %.0f reads/s", s.writes_per_second(), s.reads_per_second()),
                      s.storage_format() > 1 ? StrCat(", storage format ", s.storage_format()) : "",
                      shard.tags().empty() ? "" : ", zones " + absl::StrJoin(shard.tags(), " "),
                      shard.has_drain() ? (s.chunks() == 0 ? ", drained" : ", drains") : ""));
    }
  }
  return kExitOk;
}

absl::StatusOr<v1::PlacementPlan> PlanWithNewShard(Cli& cli) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::GetPlanRequest request;
  request.set_added_shards(1);
  v1::PlacementPlan plan;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &plan, cli.Call()));
  return plan;
}

void PrintPlanOfNewShard(const v1::PlacementPlan& plan, std::ostream& out) {
  out << "with one more shard: " << PlanSummary(plan) << ". The balancer is " << plan.balancer() << "\n";
  for (const std::string& line : BalanceLines(plan)) out << line << "\n";
}

absl::StatusOr<int> AddShard(Cli& cli, const AddShardOptions& options) {
  if (options.dry_run) {
    TERRANE_ASSIGN_OR_RETURN(const v1::PlacementPlan plan, PlanWithNewShard(cli));
    cli.json ? cli.Line(ToJson(plan)) : PrintPlanOfNewShard(plan, cli.out);
    return kExitOk;
  }
  if (cli.directory.empty()) {
    return InvalidArgument(
        "--dir is missing: the directory of a local cluster. In other clusters start terrane-shard on its machine, and "
        "the shard registers on its own");
  }
  absl::StatusOr<std::unique_ptr<LocalCluster>> opened = cli.OpenCluster();
  if (absl::IsNotFound(opened.status())) {
    return NotFound(MessageOf(opened.status()), ". A cluster of terrane serve gets a shard from a new node: ",
                    "terrane serve --join ADDRESS --shard NAME");
  }
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<LocalCluster> cluster, std::move(opened));
  // A cluster of an older version has no plan. The result stays the only line for scripts.
  const absl::StatusOr<v1::PlacementPlan> plan = cli.json ? v1::PlacementPlan() : PlanWithNewShard(cli);
  if (plan.ok() && !cli.json) PrintPlanOfNewShard(*plan, cli.err);
  TERRANE_ASSIGN_OR_RETURN(const std::string shard,
                           cluster->AddShard(options.replicas > 0 ? std::optional(options.replicas) : std::nullopt));
  TERRANE_ASSIGN_OR_RETURN(const ProcessInfo info, cluster->Process(shard + "-a"));
  if (cli.json) {
    cli.Line(JsonObject()
                 .Add("shard", shard)
                 .Add("endpoint", info.process.endpoint)
                 .Add("directory", info.directory.native())
                 .Finish());
  } else {
    cli.Line(
        StrCat("shard ", shard, " is there: ", info.process.name, " at ", info.process.endpoint,
               plan.ok() && plan->balancer() != "off"
                   ? ". The balancer gives it its share (terrane balancer status)"
                   : ". It is empty. To move a chunk to it: terrane chunk move COLLECTION --key KEY --to " + shard));
  }
  return kExitOk;
}

}  // namespace

void AddShardCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("shard", "Shards: list, add, drain, remove, consolidate, tag, replica, ...");
  group.Alias("shards");
  group.ListedAs(kServersListing);
  AddCommand(group, cli, "list", "List the shards with their leaders and their contents",
             std::make_shared<ShardListOptions>(), ListShards)
      .Example("terrane shard list");
  auto add = std::make_shared<AddShardOptions>();
  AddCommand(group, cli, "add", "Start one more shard of the local cluster in --dir", add, AddShard)
      .Example("terrane shard add --dir /tmp/terrane")
      .Add("--replicas", &add->replicas, 1, "1, 3 or 5 (default: as many as the cluster was made with)");
  group.Find("add")->Add("--dry-run", &add->dry_run, "Only show what would move to it; works with any cluster");
  AddShardMoveCommand(group, cli);
  AddDrainCommands(group, cli);
  AddReplicaCommands(group, cli);
}

}  // namespace terrane::tools
