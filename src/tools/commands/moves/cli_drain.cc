// terrane shard drain|consolidate|remove
#include <algorithm>
#include <thread>

#include "absl/strings/str_join.h"
#include "common/base/progress.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/commands/cluster/cli_losses.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/plan_text.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::seconds kTimeToRemove(30);

struct DrainOptions {
  std::vector<std::string> shards;
  bool cancel = false;
  bool unpin = false;
  bool dry_run = false;
  Wait wait;
  int keep = 0;
  int most_requests = 0;
};
struct RemoveShardOptions {
  std::string report;
  std::string shard;
  bool dead = false;
  int64_t lose_chunks = 0;
};

// Empty: the shards have no chunks and no moves any more.
absl::StatusOr<std::string> DrainProgress(const v1::PlacementPlan& plan, const std::vector<std::string>& names) {
  v1::ShardBalance sum;
  for (const v1::ShardBalance& shard : plan.shards()) {
    if (std::ranges::count(names, shard.name()) == 0) continue;
    if (!shard.draining()) return Aborted("the drain of ", shard.name(), " was cancelled");
    sum.set_chunks(sum.chunks() + shard.chunks());
    sum.set_bytes(sum.bytes() + shard.bytes());
    sum.set_drain_bytes(sum.drain_bytes() + shard.drain_bytes());
    sum.set_open_moves(sum.open_moves() + shard.open_moves());
    sum.set_drain_seconds_left(std::max(sum.drain_seconds_left(), shard.drain_seconds_left()));
    if (!shard.drain_waits().empty()) sum.set_drain_waits(shard.drain_waits());
  }
  if (sum.chunks() == 0 && sum.open_moves() == 0) return "";
  if (sum.chunks() == 0)
    return sum.drain_waits().empty() ? "waits for the end of its moves (terrane move list)" : sum.drain_waits();
  const double left = static_cast<double>(sum.bytes()) / static_cast<double>(std::max<int64_t>(sum.drain_bytes(), 1));
  return StrCat(ProgressBar(1 - left), "  ", Plural(sum.chunks(), "chunk"), " and ", FormatBytes(sum.bytes()), " left",
                sum.drain_seconds_left() > 0 ? ", about " + FormatMillis(1000 * sum.drain_seconds_left()) : "",
                sum.drain_waits().empty() ? "" : "; " + sum.drain_waits());
}

absl::StatusOr<int> AwaitDrain(Cli& cli, client::Client& client, const std::vector<std::string>& names,
                               const Wait& wait) {
  constexpr std::chrono::milliseconds kBetweenDrainLooks(500);
  const std::string continues = "the drain continues without this command (terrane balancer status)";
  const auto began = std::chrono::steady_clock::now();
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  const InterruptWatch watch;
  for (; Interrupted() == 0; std::this_thread::sleep_for(kBetweenDrainLooks)) {
    v1::PlacementPlan plan;
    TERRANE_RETURN_IF_ERROR(client.Administer(v1::GetPlanRequest(), &plan, cli.Call()));
    TERRANE_ASSIGN_OR_RETURN(const std::string text, DrainProgress(plan, names));
    if (text.empty()) {
      progress.Erase();
      plan.mutable_chosen()->Add(names.begin(), names.end());
      cli.Line(cli.json
                   ? ToJson(plan)
                   : StrCat("drained: ", absl::StrJoin(names, ", "), ". Next: terrane shard remove ", names.front()));
      return kExitOk;
    }
    if (wait.limit && std::chrono::steady_clock::now() - began >= *wait.limit)
      return absl::DeadlineExceededError(StrCat(text, "; ", continues));
    progress.Update(text);
  }
  return absl::CancelledError("interrupted; " + continues);
}

absl::StatusOr<int> BeginDrain(Cli& cli, const DrainOptions& options, const google::protobuf::Message& request) {
  constexpr int kStepsOfADrain = 10;
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::PlacementPlan plan;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &plan, cli.Call()));
  const std::vector<std::string> names(plan.chosen().begin(), plan.chosen().end());
  const bool waits = options.wait.wanted && !options.dry_run;
  if (cli.json) {
    if (!waits) cli.Line(ToJson(plan));
  } else if (options.cancel) {
    cli.Line(StrCat(options.dry_run ? "would no longer drain: " : "no longer draining: ", absl::StrJoin(names, ", "),
                    ". Moves that have begun continue"));
  } else {
    cli.Line(
        StrCat(options.dry_run ? "would drain " : "draining ", absl::StrJoin(names, ", "), ": ", PlanSummary(plan)));
    for (const std::string& line : BalanceLines(plan)) cli.Line(line);
    if (options.dry_run) {
      for (const std::string& line : StepLines(plan, kStepsOfADrain)) cli.Line(line);
    } else if (!waits) {
      cli.Line(StrCat("it continues without this command. To watch it: terrane shard drain ", absl::StrJoin(names, " "),
                      " --wait"));
    }
    cli.out << std::flush;
  }
  return waits ? AwaitDrain(cli, *client, names, options.wait) : kExitOk;
}

absl::StatusOr<int> DrainShards(Cli& cli, const DrainOptions& options) {
  if (options.cancel && (options.wait.wanted || options.unpin))
    return InvalidArgument("--cancel cannot be combined with --wait or --unpin");
  v1::DrainShardsRequest request;
  request.mutable_shards()->Add(options.shards.begin(), options.shards.end());
  request.set_cancel(options.cancel);
  request.set_unpin(options.unpin);
  request.set_dry_run(options.dry_run);
  return BeginDrain(cli, options, request);
}

absl::StatusOr<int> ConsolidateShards(Cli& cli, const DrainOptions& options) {
  v1::ConsolidateShardsRequest request;
  request.set_keep(options.keep);
  request.set_most_requests_per_second(options.most_requests);
  request.set_dry_run(options.dry_run);
  return BeginDrain(cli, options, request);
}

absl::StatusOr<int> RemoveShard(Cli& cli, const RemoveShardOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::RemoveShardRequest request;
  request.set_shard(options.shard);
  request.set_dead(options.dead);
  request.set_lose_chunks(options.lose_chunks);
  request.set_restores(options.dead && options.lose_chunks > 0);  // old copies then wait for this command's check
  v1::RemoveShardResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, {.deadline = cli.deadline.value_or(kTimeToRemove)}));
  TERRANE_RETURN_IF_ERROR(ForgetLocalShard(cli, options.shard));
  if (request.restores()) TERRANE_RETURN_IF_ERROR(OpenOldCopies(cli, *client, options.shard, options.report));
  const std::string lost =
      response.lost_chunks() == 0 ? "" : StrCat(", and ", Plural(response.lost_chunks(), "chunk"), " lost with it");
  cli.Line(cli.json ? ToJson(response)
                    : StrCat("shard ", options.shard, " is removed", lost,
                             ". Its processes end by themselves, and its directories can be deleted"));
  return kExitOk;
}

}  // namespace

void AddDrainCommands(Command& shard, Cli& cli) {
  const auto options = std::make_shared<DrainOptions>();
  Command& drain = AddCommand(shard, cli, "drain", "Move all chunks away from shards", options, DrainShards);
  drain.Example("terrane shard drain s3 s4 --wait");
  drain.Add("shards", &options->shards, "Names of the shards").Required().TakeRest();
  drain.Add("--cancel", &options->cancel, "End the drain; the shards get chunks again");
  drain.Add("--unpin", &options->unpin, "Move pinned chunks too");
  Command& consolidate = AddCommand(shard, cli, "consolidate", "Drain the shards that the cluster can do without",
                                    options, ConsolidateShards);
  consolidate.Example("terrane shard consolidate --keep 2 --dry-run");
  consolidate.Add("--keep", &options->keep, 1, "So many shards stay (default: as few as have room for the data)");
  consolidate.Add("--most-requests", &options->most_requests, 1, "Requests/s that each of them may get (default 1000)");
  for (Command* const command : {&drain, &consolidate}) {
    command->Add("--dry-run", &options->dry_run, "Only show the plan");
    command->Add("--wait", &options->wait, "Show the progress until the shards are empty, or for this long");
  }
  const auto remove = std::make_shared<RemoveShardOptions>();
  Command& command = AddCommand(shard, cli, "remove", "Remove a drained or dead shard for good", remove, RemoveShard);
  command.Example("terrane shard remove s3");
  command.Add("shard", &remove->shard, "Name of the shard").Required();
  command.Add("--dead", &remove->dead, "Confirm that all its processes are stopped for good");
  command.Add("--lose-chunks", &remove->lose_chunks, 0, "Confirm that the documents of so many chunks are lost");
  AddLossReport(command, &remove->report);
  AddLossCommands(shard, cli);
}

}  // namespace terrane::tools
