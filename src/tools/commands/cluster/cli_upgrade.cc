// terrane upgrade status|finish|libraries: whether all processes have the new version, and the last steps of an upgrade.
#include <algorithm>
#include <thread>

#include "common/base/progress.h"
#include "common/limits/feature_level.h"
#include "common/limits/process_levels.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

struct UpgradeOptions {
  uint32_t level = 0;
};

struct LibraryOptions {
  std::chrono::milliseconds keep_old = std::chrono::minutes(1);
  bool cancel = false;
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

std::vector<ProcessLevel> ProcessLevelsIn(const v1::StatusResponse& status) {
  std::vector<ProcessLevel> processes;
  for (const v1::MetadataNode& node : status.metadata())
    processes.push_back({StrCat("metadata node ", node.replica_id(), " at ", node.endpoint()), node.feature_level()});
  for (const v1::Shard& shard : status.shards()) {
    for (const v1::ReplicaStatus& replica : shard.statistics().replicas()) {
      processes.push_back(
          {StrCat("replica ", replica.replica_id(), " of shard ", shard.name(), " at ", replica.endpoint()),
           shard.statistics().feature_level() == 0 ? kFirstFeatureLevel : replica.feature_level()});
    }
  }
  for (const v1::ProxyInfo& proxy : status.proxies())
    processes.push_back({"the proxy at " + proxy.endpoint(), proxy.feature_level()});
  return processes;
}

// A metadata leader of version 0.1 takes its own level for the goal, and so reports success although it is the old one.
// Returns the level to ask for; 0 leaves the choice to the leader.
absl::StatusOr<uint32_t> GoalOfUpgrade(Cli& cli, client::Client& client, uint32_t asked) {
  const absl::StatusOr<v1::StatusResponse> status = client.Status(cli.Call());
  if (absl::IsPermissionDenied(status.status())) return asked;  // a custom role may allow only the upgrade
  TERRANE_RETURN_IF_ERROR(status.status());
  const std::vector<ProcessLevel> processes = ProcessLevelsIn(*status);
  const uint32_t newest = NewestLevel(processes);
  if (status->feature_level() == 0 || asked > newest) return asked;  // the leader refuses
  const uint32_t goal = asked != 0 ? asked : newest;
  TERRANE_RETURN_IF_ERROR(CheckAllKnow(processes, goal, status->feature_level()));
  return goal;
}

absl::StatusOr<int> FinishUpgrade(Cli& cli, const UpgradeOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  v1::FinishUpgradeRequest request;
  TERRANE_ASSIGN_OR_RETURN(const uint32_t goal, GoalOfUpgrade(cli, *client, options.level));
  request.set_level(goal);
  TERRANE_ASSIGN_OR_RETURN(const v1::FinishUpgradeResponse response, client->FinishUpgrade(request, cli.Call()));
  cli.Line(cli.json ? ToJson(response) : StrCat("the cluster uses feature level ", response.level()));
  if (options.level == 0 && response.level() < kFeatureLevel)
    cli.Warn(StrCat("this command knows feature level ", kFeatureLevel, ", but the cluster runs an older version"));
  return kExitOk;
}

absl::StatusOr<int> UpgradeLibraries(Cli& cli, const LibraryOptions& options) {
  constexpr std::chrono::milliseconds kBetweenSteps(250);
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<client::Client> client, cli.Connect());
  v1::UpgradeLibrariesRequest request;
  request.set_cancel(options.cancel);
  request.set_keep_old_ms(options.keep_old.count());
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  const InterruptWatch watch;
  for (int64_t rebuilt = 0; Interrupted() == 0; std::this_thread::sleep_for(kBetweenSteps)) {
    TERRANE_ASSIGN_OR_RETURN(v1::UpgradeLibrariesResponse step, client->UpgradeLibraries(request, cli.Call()));
    rebuilt = std::max(rebuilt, step.indexes());
    if (!step.done()) {
      progress.Update(step.indexes() == 0 ? step.waiting()
                                          : StrCat(step.ready(), " of ", step.indexes(), " rebuilt; ", step.waiting()));
      continue;
    }
    progress.Erase();
    step.set_indexes(rebuilt);
    step.set_ready(rebuilt);
    cli.Line(cli.json         ? ToJson(step)
             : options.cancel ? StrCat("no index is being rebuilt. The cluster uses ICU ", step.icu())
                              : StrCat("rebuilt ", rebuilt, rebuilt == 1 ? " index" : " indexes",
                                       ". The cluster uses ICU ", step.icu(), ", and needs no --old-libraries"));
    return kExitOk;
  }
  return absl::CancelledError("interrupted; running builds continue. Repeat the command to finish");
}

}  // namespace

void AddUpgradeCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("upgrade", "After the installation of a new version: status, finish, libraries");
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
  finish.Add("--level", &options->level, 1, "The feature level to use (default: that of the newest process)");
  auto rebuild = std::make_shared<LibraryOptions>();
  Command& libraries =
      AddCommand(group, cli, "libraries",
                 "Rebuild the indexes that were made with another ICU or Snowball; the old ones serve until then",
                 rebuild, UpgradeLibraries);
  libraries.Example("terrane upgrade libraries");
  libraries.Add("--keep-old", &rebuild->keep_old, "How long the old indexes still serve open cursors (default 1m)");
  libraries.Add("--cancel", &rebuild->cancel, "Drop the new indexes that have not taken over yet");
}

}  // namespace terrane::tools
