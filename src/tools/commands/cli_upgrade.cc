// terrane upgrade status|finish: whether all processes have the new version, and the last step of an upgrade.
#include "common/process.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

struct UpgradeOptions {
  uint32_t level = 0;
};

std::string LevelText(uint32_t level) {
  return level == 0 ? "unknown" : StrCat(level);
}

absl::StatusOr<int> ShowUpgrade(Cli& cli, const UpgradeOptions&) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse status, client->Status(cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(status));
    return kExitOk;
  }
  if (status.feature_level() == 0) {
    return FailedPrecondition(
        "the metadata service runs a version without feature levels: restart its nodes with the "
        "new version first");
  }
  std::vector<std::vector<std::string>> rows = {{"process", "address", "feature level"}};
  for (const v1::MetadataNode& node : status.metadata()) {
    rows.push_back({StrCat("metadata node ", node.replica_id()), node.endpoint(), LevelText(node.feature_level())});
  }
  for (const v1::Shard& shard : status.shards()) {
    const bool old_leader = shard.statistics().feature_level() == 0;
    for (const v1::ReplicaStatus& replica : shard.statistics().replicas()) {
      rows.push_back({StrCat("replica ", replica.replica_id(), " of ", shard.name()), replica.endpoint(),
                      old_leader ? "1, or unknown to the leader" : LevelText(replica.feature_level())});
    }
  }
  for (const v1::ProxyInfo& proxy : status.proxies()) {
    rows.push_back({"proxy", proxy.endpoint(), LevelText(proxy.feature_level())});
  }
  cli.Line(StrCat("the cluster uses feature level ", status.feature_level()));
  for (const std::string& line : Table({{}, {}, {}}, rows)) cli.Line("  " + line);
  if (status.possible_level() > status.feature_level()) {
    cli.Line(StrCat("all processes know level ", status.possible_level(), ". To use it: terrane upgrade finish"));
  }
  return kExitOk;
}

absl::StatusOr<int> FinishUpgrade(Cli& cli, const UpgradeOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  v1::FinishUpgradeRequest request;
  request.set_level(options.level);
  TERRANE_ASSIGN_OR_RETURN(const v1::FinishUpgradeResponse response, client->FinishUpgrade(request, cli.Call()));
  cli.Line(cli.json ? ToJson(response) : StrCat("the cluster uses feature level ", response.level()));
  return kExitOk;
}

}  // namespace

void AddUpgradeCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("upgrade", "After the installation of a new version: status, finish");
  group.ListedAs(kSettingsListing);
  AddCommand(group, cli, "status", "Show which feature level each process knows", std::make_shared<UpgradeOptions>(),
             ShowUpgrade)
      .Example("terrane upgrade status");
  auto options = std::make_shared<UpgradeOptions>();
  Command& finish = AddCommand(
      group, cli, "finish",
      "Let the cluster use what the new version can store; older versions cannot be started again afterwards", options,
      FinishUpgrade);
  finish.Example("terrane upgrade finish");
  finish.Add("--level", &options->level, 1, "The feature level to use (default: the highest of this version)");
}

}  // namespace terrane::tools
