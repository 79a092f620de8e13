// terrane shard move
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "terrane/v1/jobs.pb.h"
#include "tools/commands/moves/cli_job.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

struct ShardMoveOptions {
  std::string source;
  std::vector<std::string> targets;
  std::optional<std::chrono::milliseconds> reversible;
  std::chrono::milliseconds max_pause{0};
  bool dry_run = false;
  Wait wait;
};

absl::StatusOr<int> MoveWholeShard(Cli& cli, const ShardMoveOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::MoveShardRequest request;
  request.set_source(options.source);
  request.mutable_targets()->Assign(options.targets.begin(), options.targets.end());
  if (options.reversible) request.set_reversible_ms(options.reversible->count());
  request.set_max_pause_ms(options.max_pause.count());
  request.set_dry_run(options.dry_run);
  v1::MoveShardResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  const bool waits = options.wait.wanted && !options.dry_run;
  if (!cli.json) {
    cli.Line(StrCat(options.dry_run ? "it would move" : StrCat("job ", response.id(), " moves"), " chunks of ",
                    options.source));
    for (const v1::MoveShardResponse::Share& share : response.shares())
      cli.Line(StrCat("  to ", share.shard(), "  ", Plural(share.chunks(), "chunk"), ", ", FormatBytes(share.bytes())));
    if (!waits && !options.dry_run)
      cli.Line(StrCat("it continues without this command. To watch it: terrane job watch ", response.id()));
    cli.out << std::flush;
  } else if (!waits) {
    cli.Line(ToJson(response));
  }
  return waits ? WatchJob(cli, *client, response.id(), options.wait) : kExitOk;
}

}  // namespace

void AddShardMoveCommand(Command& shard, Cli& cli) {
  const auto options = std::make_shared<ShardMoveOptions>();
  Command& move = AddCommand(shard, cli, "move", "Move the chunks of a shard to others, as one reversible job", options,
                             MoveWholeShard);
  move.Example("terrane shard move s1 --to s4 --wait").Example("terrane shard move s1 --to s1,s4,s5");
  move.Add("shard", &options->source, "Name of the shard").Required();
  move.Add("--to", "SHARDS", "The targets, with commas. Name the shard itself too, and it keeps a share",
           NamesInto(&options->targets))
      .Required();
  move.Add("--reversible", &options->reversible,
           "It can be rolled back for this long after its last chunk (default 1h)");
  move.Add("--max-pause", &options->max_pause,
           "Longest time that writes may wait for the switch of a chunk (default 2s)");
  move.Add("--dry-run", &options->dry_run, "Only show the plan");
  move.Add("--wait", &options->wait, "Show the progress until all chunks have moved, or for this long");
}

}  // namespace terrane::tools
