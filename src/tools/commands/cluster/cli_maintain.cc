#include "tools/commands/cluster/cli_maintain.h"

#include <thread>

#include "common/base/progress.h"
#include "common/base/units.h"
#include "common/limits/region_names.h"
#include "common/runtime/process.h"
#include "terrane/v1/nodes.pb.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtMaintenance(300);
constexpr std::chrono::seconds kTimeToHandOver(20);

struct MaintainOptions {
  Maintained what = Maintained::kNode;
  std::string name;
  bool end = false;
  bool dry_run = false;
  Wait wait;
  std::optional<std::chrono::milliseconds> hold;
};

// The operator may cut the region off, and then its nodes cannot hand the lead on themselves.
absl::Status AwaitHandOver(const Cli& cli, client::Client& client, v1::MaintainNodeRequest request,
                           v1::MaintainNodeResponse* answer) {
  request.set_dry_run(true);
  const auto end = std::chrono::steady_clock::now() + kTimeToHandOver;
  while (answer->leaders() > 0 && std::chrono::steady_clock::now() < end && Interrupted() == 0) {
    std::this_thread::sleep_for(kBetweenLooksAtMaintenance);
    v1::MaintainNodeResponse now;
    TERRANE_RETURN_IF_ERROR(client.Administer(request, &now, cli.Call()));
    // While a group has no leader, it is not counted.
    if (now.may_stop()) answer->set_leaders(now.leaders());
  }
  return absl::OkStatus();
}

absl::StatusOr<int> Maintain(Cli& cli, const MaintainOptions& options) {
  if (options.end && (options.wait.wanted || options.hold || options.dry_run))
    return InvalidArgument("--end cannot be combined with --for, --wait or --dry-run");
  if (options.hold && (options.hold->count() <= 0 || *options.hold > std::chrono::days(7)))
    return InvalidArgument("--for must be longer than 0, and at most 7d");
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  v1::MaintainNodeRequest request;
  const bool is_region = options.what == Maintained::kRegion;
  if (is_region) TERRANE_RETURN_IF_ERROR(Annotate(CheckRegionName(options.name), "region"));
  is_region ? request.set_region(options.name) : request.set_node(options.name);
  request.set_hold_ms(options.hold ? options.hold->count() : 0);
  request.set_end(options.end);
  request.set_dry_run(options.dry_run);
  v1::MaintainNodeResponse answer;
  const auto began = std::chrono::steady_clock::now();
  const InterruptWatch watch;
  for (ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);;
       std::this_thread::sleep_for(kBetweenLooksAtMaintenance)) {
    TERRANE_RETURN_IF_ERROR(client->Administer(request, &answer, cli.Call()));
    const bool is_late = options.wait.limit && std::chrono::steady_clock::now() - began >= *options.wait.limit;
    if (answer.may_stop() || !options.wait.wanted || is_late) {
      progress.Erase();
      break;
    }
    if (Interrupted() != 0) return absl::CancelledError("interrupted");
    progress.Update(answer.reason());
  }
  if (is_region && answer.may_stop() && !options.end && !options.dry_run)
    TERRANE_RETURN_IF_ERROR(AwaitHandOver(cli, *client, request, &answer));
  const std::string node = is_region ? "the region " + options.name : StrCat("node ", answer.node().number());
  if (cli.json) {
    cli.Line(ToJson(answer));
  } else if (options.end) {
    cli.Line(node + " is no longer under maintenance");
  } else if (!answer.may_stop()) {
    cli.Line(StrCat(node, " must not stop now: ", answer.reason()));
  } else {
    cli.Line(StrCat(node, " may stop now",
                    options.dry_run ? ""
                                    : StrCat(". It is not replaced for ",
                                             FormatMillis(static_cast<double>(answer.node().hold_left_ms())),
                                             ", or until it has started again")));
    if (is_region && answer.leaders() > 0)
      cli.Line(
          StrCat("it still leads ", Plural(answer.leaders(), "group"), "; a node hands the lead on when it stops"));
  }
  return answer.may_stop() || options.end ? kExitOk : kExitFailure;
}

}  // namespace

void AddMaintainCommand(Command& group, Cli& cli, Maintained what) {
  const bool is_region = what == Maintained::kRegion;
  const auto options = std::make_shared<MaintainOptions>();
  options->what = what;
  Command& maintain = AddCommand(
      group, cli, "maintain",
      is_region ? "Say whether a region may stop now, move its leaders away, and hold repairs; exit code 1 if not"
                : "Say whether a node may stop now, and hold repairs; exit code 1 if not",
      options, Maintain);
  maintain.Example(is_region ? "terrane region maintain eu --for 2h --wait"
                             : "terrane node maintain 2 --for 1h --wait");
  maintain.Add(is_region ? "region" : "node", &options->name, is_region ? "Its name" : "Its number or address")
      .Required();
  maintain.Add("--for", &options->hold, "Do not replace it for this long, unless it starts again (default 30m)");
  maintain.Add("--end", &options->end, "End the maintenance");
  maintain.Add("--dry-run", &options->dry_run, "Only say whether it may stop");
  maintain.Add("--wait", &options->wait, "Wait until it may stop, or for this long");
}

}  // namespace terrane::tools
