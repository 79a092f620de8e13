// terrane shard list|add
#include "absl/strings/str_format.h"
#include "common/process.h"
#include "common/units.h"
#include "tools/cli_command.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

struct ShardListOptions {};
struct AddShardOptions {
  int replicas = 0;  // 0: as many as the others have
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
                      s.storage_format() > 1 ? StrCat(", storage format ", s.storage_format()) : ""));
    }
  }
  return kExitOk;
}

absl::StatusOr<int> AddShard(Cli& cli, const AddShardOptions& options) {
  if (cli.directory.empty()) {
    return InvalidArgument(
        "--dir is missing: the directory of a local cluster. In other clusters start terrane-shard on its machine, and "
        "the shard registers on its own");
  }
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<LocalCluster> cluster, cli.OpenCluster());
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
    cli.Line(StrCat("shard ", shard, " is there: ", info.process.name, " at ", info.process.endpoint,
                    ". It is empty. To move a chunk to it: terrane chunk move COLLECTION --key KEY --to ", shard));
  }
  return kExitOk;
}

}  // namespace

void AddShardCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("shard", "Shards: list, add, step-down, replica, recover");
  group.Alias("shards");
  AddCommand(group, cli, "list", "List the shards with their leaders and their contents",
             std::make_shared<ShardListOptions>(), ListShards)
      .Example("terrane shard list");
  auto add = std::make_shared<AddShardOptions>();
  AddCommand(group, cli, "add", "Start one more shard of the local cluster in --dir", add, AddShard)
      .Example("terrane shard add --dir /tmp/terrane")
      .Add("--replicas", &add->replicas, 1, "1, 3 or 5 (default: as many as the cluster was made with)");
  AddReplicaCommands(group, cli);
}

}  // namespace terrane::tools
