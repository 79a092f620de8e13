// terrane metadata rebuild: a new metadata service gets its state from the shards (docs/operations/disasters.md).
#include <thread>

#include "absl/strings/str_join.h"
#include "common/base/polling.h"
#include "common/base/time_text.h"
#include "common/runtime/process.h"
#include "terrane/v1/backup.pb.h"
#include "tools/cli_command.h"
#include "tools/commands/cluster/cli_losses.h"
#include "tools/json.h"
#include "tools/prompt.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::minutes kTimeForARebuild(5);
constexpr std::chrono::seconds kTimeToFindTheNewService(20);

struct RebuildOptions {
  std::vector<std::string> endpoints;
  std::vector<std::string> without;
  bool dry_run = false;
  bool yes = false;
};

void PrintRebuild(std::ostream& out, std::string_view verb, const v1::RebuildMetadataResponse& found) {
  out << verb << " " << Plural(found.collections(), "collection") << " with " << Plural(found.chunks(), "chunk")
      << " from " << Plural(found.shards_size(), "shard") << ": " << absl::StrJoin(found.shards(), ", ") << "\n"
      << "  " << Plural(found.users(), "user") << ", and all roles, settings and zones, are those of "
      << UtcText(WallTime(found.copy_ms())) << "\n";
  for (const std::string& note : found.notes()) out << "  " << note << "\n";
  if (found.lost_chunks() > 0)
    out << "  closed until terrane shard restore: " << Plural(found.lost_chunks(), "chunk") << " (terrane status)\n";
  out << std::flush;
}

// The command may return once the shards report to the new service. With a login, this client may not be let in again.
void AwaitShards(client::Client& client) {
  for (const MonotonicTime began = Clock::System()->Now(); Clock::System()->Now() - began < kTimeToFindTheNewService;) {
    const absl::StatusOr<v1::ListShardsResponse> list = client.ListShards({.deadline = std::chrono::seconds(2)});
    if (absl::IsUnauthenticated(list.status()) || absl::IsPermissionDenied(list.status())) return;
    if (list.ok() && std::ranges::none_of(list->shards(), &std::string::empty, &v1::Shard::leader_endpoint)) return;
    std::this_thread::sleep_for(PauseBetweenLooks(Clock::System()->Now() - began));
  }
}

absl::StatusOr<int> RebuildMetadata(Cli& cli, const RebuildOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  const client::CallOptions call{.deadline = cli.deadline.value_or(kTimeForARebuild)};
  v1::RebuildMetadataRequest request;
  v1::RebuildMetadataResponse found;
  request.mutable_endpoints()->Add(options.endpoints.begin(), options.endpoints.end());
  request.mutable_without()->Add(options.without.begin(), options.without.end());
  if (options.dry_run || !options.yes) {
    request.set_dry_run(true);
    TERRANE_RETURN_IF_ERROR(client->Administer(request, &found, call, /*once=*/true));
    if (options.dry_run && cli.json) cli.Line(ToJson(found));
    if (!cli.json || !options.dry_run) PrintRebuild(cli.json ? cli.err : cli.out, "would rebuild", found);
    if (options.dry_run) return kExitOk;
    if (Ask("The old service can never serve again. Type rebuild to continue: ") != "rebuild")
      return FailedPrecondition("nothing was changed. To confirm without a terminal, add --yes");
    request.set_dry_run(false);
  }
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &found, call, /*once=*/true));
  for (const std::string& shard : options.without) TERRANE_RETURN_IF_ERROR(ForgetLocalShard(cli, shard));
  AwaitShards(*client);
  if (cli.json) {
    cli.Line(ToJson(found));
    return kExitOk;
  }
  PrintRebuild(cli.out, "rebuilt", found);
  cli.Line("Next: terrane status, and terrane check");
  return kExitOk;
}

}  // namespace

void AddRebuildCommand(Command& metadata, Cli& cli) {
  const auto options = std::make_shared<RebuildOptions>();
  Command& command = AddCommand(metadata, cli, "rebuild",
                                "Make a new service from the shards, after all nodes are lost; loses no write", options,
                                RebuildMetadata);
  command.Example("terrane metadata rebuild --dry-run");
  command.Add("--shard", "HOST:PORT", "A replica of any shard, if the proxy knows none",
              NamesInto(&options->endpoints));
  command.Add("--without", "SHARDS", "Shards that are dead for good; their chunks then wait for terrane shard restore",
              NamesInto(&options->without));
  command.Add("--dry-run", &options->dry_run, "Only show what the shards know");
  command.Add("--yes", &options->yes, "Do not ask for a confirmation");
}

}  // namespace terrane::tools
