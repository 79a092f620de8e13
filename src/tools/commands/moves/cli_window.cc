// terrane move rollback|rehearse|finish
#include <thread>

#include "common/base/progress.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/commands/cluster/cli_losses.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/migration_text.h"

namespace terrane::tools {
namespace {

using Decision = v1::DecideMigrationRequest;
constexpr std::chrono::milliseconds kBetweenWindowLooks{50};
constexpr std::chrono::seconds kTimeToDrop{5};

struct WindowOptions {
  Decision request;
  uint64_t id = 0;
  bool detach = false;
  bool force = false;
  std::string report;
};

// `asked`: the way back when the request was accepted.
bool IsDecided(Decision::Decision decision, const v1::Migration& asked, const v1::Migration& back) {
  if (HasEnded(back) || back.chunk_freed()) return true;
  if (decision == Decision::FINISH || back.abort_requested() || back.stage() == v1::Migration::ABORTING) return false;
  if (decision == Decision::REHEARSE && back.rehearsal().attempt() >= asked.attempt()) return true;
  return back.wish() == v1::Migration::NO_WISH;
}

absl::StatusOr<int> ReportDecision(Cli& cli, Decision::Decision decision, const v1::Migration& asked,
                                   const v1::ShowMigrationResponse& shown) {
  const v1::Migration& back = shown.migration();
  std::vector<std::string> lines;
  const bool went_back =
      back.complete() != 0 && back.stage() != v1::Migration::ABORTING && back.stage() != v1::Migration::ABORTED;
  if (!HasEnded(back) && (back.chunk_freed() || back.stage() == v1::Migration::ABORTING) &&
      decision == (went_back ? Decision::ROLLBACK : Decision::FINISH)) {
    lines = {StrCat(went_back ? "rolled back: " : "the window is closed: ", went_back ? back.target() : back.source(),
                    " owns the chunk. ", went_back ? back.source() : back.target(), " drops its copy when it answers")};
  } else if (decision == Decision::FINISH && back.stage() == v1::Migration::ABORTED) {
    lines = {StrCat("the window is closed. ", back.source(), " keeps the chunk, and ", back.target(),
                    " has dropped its old copy")};
  } else if (decision == Decision::REHEARSE && back.rehearsal().attempt() >= asked.attempt()) {
    lines = {RehearsalLine(back.rehearsal()), StrCat(back.source(), " owns the chunk as before")};
  } else if (decision == Decision::ROLLBACK && back.stage() == v1::Migration::DONE) {
    lines = ResultLines(shown);
    lines.back() = StrCat("rolled back: ", back.target(), " owns the chunk again, with all writes");
  } else if (went_back) {
    return FailedPrecondition("move ", back.reverses(), " was rolled back meanwhile");
  } else {
    return Aborted("it has failed: ", back.attempts().empty() ? back.reason() : back.attempts().rbegin()->why(), ". ",
                   back.source(), " owns the chunk as before",
                   HasEnded(back) || back.stage() == v1::Migration::ABORTING ? ", and the window is closed"
                                                                             : "; the command can be repeated");
  }
  if (cli.json) lines = {ToJson(shown)};
  for (const std::string& line : lines) cli.Line(line);
  return kExitOk;
}

absl::StatusOr<int> Decide(Cli& cli, const WindowOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  if (options.force) {
    if (options.detach)
      return InvalidArgument("--force cannot be combined with --detach, because the command opens the chunk");
    TERRANE_ASSIGN_OR_RETURN(const std::optional<int> code, ForceRollback(cli, *client, {options.id}, options.report));
    if (code) return *code;
  }
  Decision request = options.request;
  request.set_id(options.id);
  v1::DecideMigrationResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  const v1::Migration& asked = response.way_back();
  const std::string continues = StrCat("it continues without this command. To see it: terrane move show ", asked.id());
  if (options.detach) {
    cli.Line(cli.json ? ToJson(response) : continues);
    return kExitOk;
  }
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  const auto began = std::chrono::steady_clock::now();
  const InterruptWatch watch;
  for (; Interrupted() == 0; std::this_thread::sleep_for(kBetweenWindowLooks)) {
    TERRANE_ASSIGN_OR_RETURN(const v1::ShowMigrationResponse shown, client->ShowMigration(asked.id(), cli.Call()));
    // The old shard may be gone, and the window is closed without it.
    const bool closed =
        shown.migration().stage() == v1::Migration::ABORTING && std::chrono::steady_clock::now() - began > kTimeToDrop;
    if (closed || IsDecided(request.decision(), asked, shown.migration())) {
      progress.Erase();
      return ReportDecision(cli, request.decision(), asked, shown);
    }
    progress.Update(ProgressText(shown));
  }
  progress.Erase();
  return absl::CancelledError("interrupted; " + continues);
}

}  // namespace

void AddWindowCommands(Command& group, Cli& cli) {
  const auto add = [&](const std::string& name, const std::string& help, Decision::Decision decision) {
    const auto options = std::make_shared<WindowOptions>();
    options->request.set_decision(decision);
    Command& command = AddCommand(group, cli, name, help, options, Decide);
    command.Example(StrCat("terrane move ", name, " 7"));
    command.Add("id", &options->id, 1, "Number of a move that was begun with --reversible").Required();
    command.Add("--detach", &options->detach, "Do not wait for the result");
    if (decision != Decision::ROLLBACK) return;
    command.Add("--force", &options->force, "Also if the new shard is dead; its last writes may then be lost");
    AddLossReport(command, &options->report);
  };
  add("rollback", "Take a reversible move back; no write is lost", Decision::ROLLBACK);
  add("rehearse", "Take all steps of a rollback but the last; writes pause once", Decision::REHEARSE);
  add("finish", "End the time in which a move is reversible, and drop the old copy", Decision::FINISH);
}

}  // namespace terrane::tools
