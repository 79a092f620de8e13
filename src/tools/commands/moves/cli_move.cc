// terrane move list|show|watch|pause|resume|abort|receipt
#include <algorithm>
#include <map>
#include <thread>

#include "absl/strings/str_format.h"
#include "common/base/clock.h"
#include "common/base/polling.h"
#include "common/base/progress.h"
#include "common/base/units.h"
#include "common/limits/entries_name.h"
#include "common/runtime/process.h"
#include "tools/cli_command.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/migration_text.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

const std::string kDropped = "(dropped collection)";

struct MoveListOptions {
  bool active = false;
};
struct OneMoveOptions {
  uint64_t id = 0;
  Wait wait;
};

// The range as text for people. Hex digits if the collection no longer exists.
std::string TitleOfEntries(const v1::Collection& collection, const v1::Index& index) {
  return StrCat("index ", index.name(), " of ", collection.name());
}

// Empty: the move has documents of an application, or its index is not known.
std::string IndexOfMove(Cli& cli, client::Client& client, const v1::ShowMigrationResponse& response) {
  if (!IsNameOfEntries(response.collection())) return "";
  const v1::ListCollectionsResponse all = client.ListCollections(cli.Call()).value_or(v1::ListCollectionsResponse());
  for (const v1::CollectionInfo& info : all.collections()) {
    for (const v1::Index& index : info.collection().indexes()) {
      if (index.global().entries() == response.migration().collection_id())
        return TitleOfEntries(info.collection(), index);
    }
  }
  return "";
}

// What follows the name of the collection.
std::string RangeOf(Cli& cli, client::Client& client, const v1::ShowMigrationResponse& response) {
  document::ShardKeyPattern pattern;
  absl::StatusOr<v1::CollectionInfo> info = FindCollection(cli, client, response.collection());
  if (info.ok()) {
    if (absl::StatusOr<document::ShardKeyPattern> parsed = PatternOf(info->collection()); parsed.ok())
      pattern = *parsed;
  }
  const std::string index = IndexOfMove(cli, client, response);
  return StrCat(index.empty() ? "" : StrCat("(", index, ") "), DescribeRange(response.migration().range(), pattern));
}

absl::StatusOr<int> ListMoves(Cli& cli, const MoveListOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::ListMigrationsResponse list, client->ListMigrations(options.active, cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(list));
    return kExitOk;
  }
  if (list.migrations().empty()) cli.Line(options.active ? "no move is running" : "no moves");
  TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse collections, client->ListCollections(cli.Call()));
  std::map<uint32_t, const v1::Collection*> by_id;
  std::map<uint32_t, std::string> names;
  for (const v1::CollectionInfo& info : collections.collections()) {
    by_id[info.collection().id()] = &info.collection();
    names[info.collection().id()] = info.collection().name();
    for (const v1::Index& index : info.collection().indexes()) {
      if (index.has_global()) names[index.global().entries()] = TitleOfEntries(info.collection(), index);
    }
  }
  std::vector<std::vector<std::string>> rows;
  for (const v1::Migration& m : list.migrations()) {
    const auto collection = by_id.find(m.collection_id());
    document::ShardKeyPattern pattern;
    if (collection != by_id.end()) {
      TERRANE_ASSIGN_OR_RETURN(pattern, PatternOf(*collection->second));
    }
    const std::string pause =
        m.reverses() != 0 ? StrCat("way back of move ", m.reverses())
        : m.stage() == v1::Migration::DONE
            ? PauseText("writes held", m.figures().write_pause_ms(), m.figures().pauses_are_bounds())
            : m.reason();
    rows.push_back({StrCat("move ", m.id()), names.try_emplace(m.collection_id(), kDropped).first->second,
                    DescribeRange(m.range(), pattern),
                    m.fold() != 0 ? "fold on " + m.source() : StrCat(m.source(), " -> ", m.target()), StateText(m),
                    FormatBytes(m.figures().bytes()), m.attempt() > 1 ? StrCat("attempt ", m.attempt()) : "", pause});
  }
  for (const std::string& line : Table({{}, {}, {}, {}, {}, {.right = true}, {}, {}}, rows)) cli.Line(line);
  return kExitOk;
}

absl::StatusOr<int> ShowMove(Cli& cli, const OneMoveOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::ShowMigrationResponse response, client->ShowMigration(options.id, cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(response));
    return kExitOk;
  }
  const int64_t now = Clock::System()->Wall().count();
  for (const std::string& line : ShowLines(response, RangeOf(cli, *client, response), now)) cli.Line(line);
  return kExitOk;
}

absl::StatusOr<int> ShowReceipt(Cli& cli, const OneMoveOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::ShowMigrationResponse response, client->ShowMigration(options.id, cli.Call()));
  if (cli.json) {
    cli.Line(ToJson(response));
  } else {
    cli.Line(ShowLines(response, RangeOf(cli, *client, response), Clock::System()->Wall().count()).front());
    for (const std::string& line : ReceiptLines(response)) cli.Line(line);
  }
  return response.broken_rules().empty() ? kExitOk : kExitFailure;
}

// Shows the move until it has ended, or its window is open. Returns its last stage.
absl::StatusOr<v1::Migration::Stage> AwaitEnd(Cli& cli, client::Client& client, uint64_t id,
                                              std::optional<std::chrono::milliseconds> limit) {
  const auto began = std::chrono::steady_clock::now();
  std::string last_json;
  v1::Migration::Stage stage = v1::Migration::PLANNED;
  bool paused = false;
  ProgressLine progress(cli.err, cli.err_is_terminal, !cli.json);
  const InterruptWatch watch;
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const v1::ShowMigrationResponse response, client.ShowMigration(id, cli.Call()));
    const v1::Migration& m = response.migration();
    const bool rests = HasEnded(m) || HasOpenWindow(m);
    if (cli.json) {
      const std::string json = ToJson(response);
      if (json != last_json) cli.out << json << std::endl;
      last_json = json;
    } else if (!rests) {
      // Print a line for each stage, also if the output is not a terminal.
      if (m.stage() != stage || m.paused() != paused) {
        progress.Keep(ProgressText(response));
      } else {
        progress.Update(ProgressText(response));
      }
    }
    stage = m.stage();
    paused = m.paused();
    if (rests) {
      if (!cli.json) {
        for (const std::string& line : ResultLines(response)) cli.Line(line);
      }
      return stage;
    }
    const std::string continues = StrCat(paused ? "; it is paused. To continue: terrane move resume "
                                                : "; it continues. To watch it: terrane move watch ",
                                         id);
    if (Interrupted() != 0) {
      progress.Keep(ProgressText(response));
      return absl::CancelledError(StrCat("interrupted while move ", id, " was ", StageName(stage), continues));
    }
    if (limit && std::chrono::steady_clock::now() - began >= *limit) {
      progress.Keep(ProgressText(response));
      return absl::DeadlineExceededError(
          StrCat("move ", id, " has not ended after ", FormatMillis(static_cast<double>(limit->count())), continues));
    }
    std::this_thread::sleep_for(PauseBetweenLooks(std::chrono::steady_clock::now() - began));
  }
}

absl::StatusOr<int> WatchOneMove(Cli& cli, const OneMoveOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  if (!cli.json) {
    TERRANE_ASSIGN_OR_RETURN(const v1::ShowMigrationResponse response, client->ShowMigration(options.id, cli.Call()));
    const v1::Migration& m = response.migration();
    cli.Line(StrCat("move ", m.id(), "  ", response.collection().empty() ? kDropped : response.collection(), " ",
                    RangeOf(cli, *client, response), "  ", m.source(), " -> ", m.target()));
    cli.out << std::flush;
  }
  return WatchMove(cli, *client, options.id, options.wait.limit);
}

absl::StatusOr<int> AbortMove(Cli& cli, const OneMoveOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const v1::AbortMigrationResponse response, client->AbortMigration(options.id, cli.Call()));
  const v1::Migration& m = response.migration();
  if (cli.json && !options.wait.wanted) {
    cli.Line(ToJson(response));
  } else if (!cli.json) {
    cli.Line(HasEnded(m) ? StrCat("move ", options.id, " has already ended: ", StageName(m.stage()))
                         : StrCat("move ", options.id, " is being aborted; it was ", StageName(m.stage()),
                                  options.wait.wanted ? "" : StrCat(". To watch it: terrane move watch ", options.id)));
    if (m.reverses() != 0 && !HasEnded(m))
      cli.Line(StrCat("this drops the old copy, so move ", m.reverses(), " can no longer be taken back"));
  }
  if (!options.wait.wanted) return kExitOk;
  TERRANE_ASSIGN_OR_RETURN(const v1::Migration::Stage stage, AwaitEnd(cli, *client, options.id, options.wait.limit));
  return stage == v1::Migration::ABORTED ? kExitOk : kExitFailure;
}

template <bool resume>
absl::StatusOr<int> PauseMove(Cli& cli, const OneMoveOptions& options) {
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<client::Client> client, cli.Connect());
  v1::PauseMigrationRequest request;
  request.set_id(options.id);
  request.set_resume(resume);
  v1::PauseMigrationResponse response;
  TERRANE_RETURN_IF_ERROR(client->Administer(request, &response, cli.Call()));
  const v1::Migration& m = response.migration();
  if (options.wait.wanted) return WatchMove(cli, *client, m.id(), options.wait.limit);
  if (cli.json) {
    cli.Line(ToJson(response));
  } else if (resume) {
    cli.Line(StrCat("move ", m.id(), " continues. To watch it: terrane move watch ", m.id()));
  } else {
    cli.Line(StrCat("move ", m.id(), " is ", StateText(m), ". To continue: terrane move resume ", m.id()));
    if (m.fold() != 0) cli.Line("the other moves of its fold are paused too");
    if (m.batch() != 0) cli.Line("the other moves of its batch are paused too");
    if (m.stage() != v1::Migration::PLANNED) cli.Line(m.source() + " keeps all its changes on disk meanwhile");
  }
  return kExitOk;
}

OneMoveOptions& AddWithId(Command& group, Cli& cli, const std::string& name, const std::string& help,
                          absl::StatusOr<int> (*run)(Cli&, const OneMoveOptions&)) {
  auto options = std::make_shared<OneMoveOptions>();
  AddCommand(group, cli, name, help, options, run)
      .Example(StrCat("terrane move ", name, " 7"))
      .Add("id", &options->id, 1, "Number of the move: terrane move list")
      .Required();
  return *options;  // lives as long as the command
}

}  // namespace

absl::StatusOr<int> WatchMove(Cli& cli, client::Client& client, uint64_t id,
                              std::optional<std::chrono::milliseconds> limit) {
  TERRANE_ASSIGN_OR_RETURN(const v1::Migration::Stage end, AwaitEnd(cli, client, id, limit));
  return end == v1::Migration::ABORTED ? kExitFailure : kExitOk;
}

void AddMoveCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("move", "Moves of chunks: list, show, watch, pause, abort, ...");
  group.ListedAs(kMovesListing).Alias("moves").Alias("migration").Alias("migrations");
  group.Hint("To start a move: terrane chunk move COLLECTION --key KEY --to SHARD");
  auto list = std::make_shared<MoveListOptions>();
  AddCommand(group, cli, "list", "List running and past moves", list, ListMoves)
      .Example("terrane move list --active")
      .Add("--active", &list->active, "Only the moves that have not ended");
  AddWithId(group, cli, "show", "Show the state and the figures of a move, and why it waits", ShowMove);
  OneMoveOptions& watch =
      AddWithId(group, cli, "watch", "Show a move until it has ended; exit code 1 if it was aborted", WatchOneMove);
  group.Find("watch")->Add("--wait", &watch.wait, "Stop watching after this time");
  AddWithId(group, cli, "pause", "Stop the work of a move until it is resumed or aborted", PauseMove</*resume=*/false>);
  OneMoveOptions& resume = AddWithId(group, cli, "resume", "Continue a paused move", PauseMove</*resume=*/true>);
  group.Find("resume")->Add("--wait", &resume.wait, "Wait until the move has ended, or for this time");
  OneMoveOptions& abort = AddWithId(
      group, cli, "abort", "Abort a move before its chunk changes owner; the chunk stays where it is", AbortMove);
  group.Find("abort")->Add("--wait", &abort.wait, "Wait until the move has ended, or for this time");
  AddWithId(group, cli, "receipt", "Show each step of a move and its proof; exit code 1 if a rule is broken",
            ShowReceipt);
  AddWindowCommands(group, cli);
}

}  // namespace terrane::tools
