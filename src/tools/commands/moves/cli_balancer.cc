// terrane balancer status|on|off|plan|explain|history
#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/plan_text.h"

namespace terrane::tools {
namespace {

struct PlanOptions {
  bool with_steps = false;
  int added_shards = 0;
  std::string collection;
};
struct SwitchOptions {
  bool on = false;
  std::string window;
};
struct HistoryOptions {
  int limit = 50;
};

absl::StatusOr<int> ShowPlan(Cli& cli, const PlanOptions& options) {
  constexpr int kStepsOfAPlan = 30;
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::GetPlanRequest request;
  request.set_added_shards(options.added_shards);
  request.set_collection(options.collection);
  v1::PlacementPlan plan;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &plan, cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(plan));
    return kExitOk;
  }
  cli.Line(StrCat("the balancer is ", plan.balancer(), ". Its plan: ", PlanSummary(plan)));
  for (const std::string& line : BalanceLines(plan)) cli.Line(line);
  if (!options.with_steps) return kExitOk;
  for (const std::string& line : StepLines(plan, kStepsOfAPlan)) cli.Line(line);
  return kExitOk;
}

absl::StatusOr<int> SwitchBalancer(Cli& cli, const SwitchOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  if (!options.window.empty()) {
    TERRANE_RETURN_IF_ERROR(
        client->SetSetting("balancer.window", options.window == "always" ? "" : options.window, cli.Call()));
  }
  TERRANE_RETURN_IF_ERROR(client->SetSetting("balancer.enabled", options.on ? "on" : "off", cli.Call()));
  TERRANE_ASSIGN_OR_RETURN(const v1::StatusResponse status, client->Status(cli.Call()));
  cli.Line(cli.json ? JsonObject().Add("balancer", status.balancer()).Finish()
                    : StrCat("the balancer is ", status.balancer(),
                             options.on ? "" : ". Moves that have begun continue, and so do drains"));
  return kExitOk;
}

absl::StatusOr<int> ExplainChunk(Cli& cli, const ChunkName& name) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const NamedChunk named, ResolveChunk(cli, *client, name, /*or_last=*/true));
  v1::ExplainChunkRequest request;
  request.set_collection(name.collection);
  request.set_key(named.key);
  v1::ExplainChunkResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(response));
    return kExitOk;
  }
  cli.Line(StrCat(name.collection, " ", DescribeRange(response.chunk().range(), named.pattern)));
  for (const std::string& sentence : response.sentences()) cli.Line("  " + EscapeControls(sentence));
  return kExitOk;
}

absl::StatusOr<int> ShowHistory(Cli& cli, const HistoryOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::ListHistoryResponse history;
  TERRANE_RETURN_IF_ERROR(client->Administer(v1::ListHistoryRequest(), &history, cli.Call()));
  history.mutable_entries()->DeleteSubrange(0, std::max(0, history.entries_size() - options.limit));
  if (cli.json) {
    cli.Line(ToJson(history));
    return kExitOk;
  }
  for (const v1::HistoryEntry& entry : history.entries()) {
    const v1::PlacementEvent& event = entry.event();
    const std::string stages = absl::StrReplaceAll(entry.outcome(), {{"_", " "}});
    // The outcome of a batch counts its moves by their stages.
    const bool is_batch = !stages.empty() && absl::ascii_isdigit(stages.front());
    const std::string outcome =
        stages.empty() ? "" : StrCat(is_batch ? " and the rest of its batch" : "", ": ", stages);
    cli.Line(StrCat(absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(event.wall_ms()), absl::UTCTimeZone()),
                    "  ", EscapeControls(event.text()),
                    event.migration_id() == 0 ? "" : StrCat(" (move ", event.migration_id(), outcome, ")")));
  }
  if (history.entries().empty()) cli.Line("the balancer has done nothing yet");
  return kExitOk;
}

}  // namespace

void AddBalancerCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("balancer", "Keeps the shards even: status, on, off, set, plan, explain, history");
  group.ListedAs(kPlacementListing).Hint("Its limits are settings: terrane settings list");
  AddCommand(group, cli, "status", "Show whether it is on, and the size and load of each shard",
             std::make_shared<PlanOptions>(), ShowPlan)
      .Example("terrane balancer status");
  const auto on = std::make_shared<SwitchOptions>(SwitchOptions{.on = true});
  AddCommand(group, cli, "on", "Let chunks move, split and merge by themselves", on, SwitchBalancer)
      .Example("terrane balancer on --window 22:00-06:00")
      .Add("--window", &on->window, "Only at this time of the day, in UTC; or always (default: as before)")
      .Type("FROM-TO");
  AddCommand(group, cli, "off", "Begin no further moves, splits and merges", std::make_shared<SwitchOptions>(),
             SwitchBalancer)
      .Example("terrane balancer off");
  AddBalancerSetCommand(group, cli);
  const auto plan = std::make_shared<PlanOptions>(PlanOptions{.with_steps = true});
  Command& planning =
      AddCommand(group, cli, "plan", "Show what it would do now, and why; changes nothing", plan, ShowPlan);
  planning.Add("collection", &plan->collection, "List only the steps of this collection");
  planning.Alias("dry-run")
      .Example("terrane balancer plan --add-shards 2")
      .Add("--add-shards", &plan->added_shards, 0, "As if there were so many more shards");
  const auto chunk = std::make_shared<ChunkName>();
  chunk->AddTo(AddCommand(group, cli, "explain", "Say why a chunk moves or stays", chunk, ExplainChunk)
                   .Example("terrane balancer explain shop.orders --key hash:8"));
  const auto history = std::make_shared<HistoryOptions>();
  AddCommand(group, cli, "history", "List what it has done, and why", history, ShowHistory)
      .Example("terrane balancer history")
      .Add("--limit", &history->limit, 1, "Only so many of the latest entries (default 50; 500 are kept)");
}

}  // namespace terrane::tools
