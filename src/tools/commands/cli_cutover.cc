// terrane cutover plan|try|run|status|compare|rerun|switch|back|finish
#include <thread>

#include "common/clock.h"
#include "common/process.h"
#include "common/progress.h"
#include "cutover/catalog.h"
#include "cutover/planner.h"
#include "cutover/tool.h"
#include "document/extended_json.h"
#include "relational/samples.h"
#include "tools/commands/cli_cutover_status.h"
#include "tools/commands/cli_mysql.h"
#include "tools/interrupt.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtRounds(50);

struct CutoverArguments {
  std::string file, rows, database;
  int64_t show = 20;
  bool relaxed = false, canonical = false, at_once = false;
  cutover::Wish::Kind wish = cutover::Wish::Kind::kNone;
};

// A mapping with connections to both sides.
struct OpenCutover {
  relational::Mapping mapping;
  std::unique_ptr<cutover::Connection> mysql;
  std::unique_ptr<client::Client> terrane;

  static absl::StatusOr<OpenCutover> Of(const Cli& cli, const std::string& file) {
    OpenCutover open;
    TERRANE_ASSIGN_OR_RETURN(open.mapping, ReadMapping(file));
    TERRANE_ASSIGN_OR_RETURN(open.mysql, ConnectToMysql(&open.mapping.source));
    TERRANE_ASSIGN_OR_RETURN(open.terrane, ConnectForBatches(cli));
    return open;
  }
};

CutoverView ViewNow(const cutover::State& state, const CutoverArguments& arguments) {
  return {state, Clock::System()->Wall().count(), arguments.file};
}

cutover::ToolHooks HooksFor(const Cli& cli, ProgressLine& line, const CutoverArguments& arguments) {
  return {.tell =
              [&](const std::string& text) {
                if (cli.json) cli.err << JsonObject().Add("note", text).Finish() << std::endl;
                line.Keep(text);
              },
          // In a log, a line every few seconds is only worth its place while a pass runs.
          .stored =
              [&](const cutover::State& state) {
                if (cli.err_is_terminal || state.HasPasses()) line.Update(ViewNow(state, arguments).OneLine());
              },
          .interrupted = [] { return Interrupted() != 0; }};
}

absl::StatusOr<int> PlanCutover(Cli& cli, const CutoverArguments& arguments) {
  using Level = cutover::Finding::Level;
  const bool is_new = arguments.file.find("://") != std::string::npos;
  relational::Mapping mapping;
  if (is_new) {
    TERRANE_ASSIGN_OR_RETURN(mapping.source, relational::ParseAddress(arguments.file));
  } else {
    TERRANE_ASSIGN_OR_RETURN(mapping, ReadMapping(arguments.file));
  }
  TERRANE_ASSIGN_OR_RETURN(const auto mysql, ConnectToMysql(&mapping.source));
  std::vector<cutover::Finding> findings;
  if (is_new) {
    TERRANE_ASSIGN_OR_RETURN(mapping, DefaultMapping(*mysql, mapping.source, mapping.source.database, "", &findings));
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<cutover::Finding> checked, CheckMapping(*mysql, &mapping));
  findings.insert(findings.end(), checked.begin(), checked.end());
  cli.Line(MappingText(mapping));
  bool can_run = true;
  for (const auto& [level, label] : {std::pair(Level::kNote, "note"), std::pair(Level::kBeforeSwitch, "before switch"),
                                     std::pair(Level::kBeforeRun, "before run")}) {
    for (const cutover::Finding& finding : findings) {
      if (finding.level != level) continue;
      can_run = can_run && level != Level::kBeforeRun;
      cli.err
          << (cli.json
                  ? JsonObject().Add("level", label).Add("text", finding.text).Add("remedy", finding.remedy).Finish()
                  : StrCat(label, ": ", finding.text, finding.remedy.empty() ? "" : "\n    ", finding.remedy))
          << std::endl;
    }
  }
  return can_run ? kExitOk : kExitFailure;
}

absl::StatusOr<int> TryMapping(Cli& cli, const CutoverArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const relational::Mapping mapping, ReadMapping(arguments.file));
  TERRANE_ASSIGN_OR_RETURN(const relational::Tables tables, DescribedTables(mapping));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<relational::Shape> shapes, BindMapping(mapping, tables));
  TERRANE_ASSIGN_OR_RETURN(const std::string text, ReadWholeFile(arguments.rows));
  const auto samples = document::DocumentsFromJson(text);
  const auto made = samples.ok() ? DocumentsOfSamples(shapes, *samples) : samples.status();
  if (!made.ok()) return Annotate(made.status(), arguments.rows);
  int exit = kExitOk;
  for (const auto& [collection, bson] : *made) {
    JsonObject object;
    if (bson.ok()) {
      const bool is_canonical = arguments.canonical && !arguments.relaxed;
      object.AddRaw(collection, is_canonical ? document::ToCanonicalJson(*bson) : document::ToRelaxedJson(*bson));
    } else {
      object.Add("problem", MessageOf(bson.status()));
      exit = kExitFailure;
    }
    cli.Line(object.Finish());
  }
  return exit;
}

absl::StatusOr<int> FollowMysql(Cli& cli, const CutoverArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(OpenCutover open, OpenCutover::Of(cli, arguments.file));
  open.mysql.reset();
  const InterruptWatch watch;
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  const absl::Status status = RunCutover(*open.terrane, open.mapping, HooksFor(cli, line, arguments));
  if (!absl::IsCancelled(status)) TERRANE_RETURN_IF_ERROR(status);
  line.Keep(status.ok() ? "the cutover is finished" : "stopped; the same command continues");
  return status.ok() ? kExitOk : 128 + Interrupted();
}

absl::StatusOr<int> ShowCutover(Cli& cli, const CutoverArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const relational::Mapping mapping, ReadMapping(arguments.file));
  TERRANE_ASSIGN_OR_RETURN(const auto terrane, cli.Connect());
  TERRANE_ASSIGN_OR_RETURN(const cutover::Record record, cutover::RecordStore(*terrane, mapping).Read());
  const CutoverView view = ViewNow(record.state, arguments);
  for (const std::string& text : cli.json ? std::vector{view.Json()} : view.Lines()) cli.Line(text);
  return kExitOk;
}

// The round that is running may have begun before the call, so this waits for two.
absl::Status AwaitRounds(OpenCutover& open, cutover::RecordStore& store) {
  TERRANE_ASSIGN_OR_RETURN(const cutover::Record first, store.Read());
  while (Interrupted() == 0) {
    std::this_thread::sleep_for(kBetweenLooksAtRounds);
    TERRANE_ASSIGN_OR_RETURN(const cutover::Record now, store.Read());
    if (now.state.phase != first.state.phase) return Aborted("the cutover has changed sides. Compare again");
    if (now.state.rounds >= first.state.rounds + 2) return absl::OkStatus();
    if (ViewNow(now.state, {}).now_ms - now.state.stored_ms < 5'000) continue;
    TERRANE_ASSIGN_OR_RETURN(const bool is_running, IsToolRunning(*open.mysql, open.mapping));
    if (!is_running) return Aborted("the tool has stopped. Start it, and compare again");
  }
  return absl::CancelledError("interrupted");
}

absl::StatusOr<int> CompareCutover(Cli& cli, const CutoverArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(OpenCutover open, OpenCutover::Of(cli, arguments.file));
  TERRANE_ASSIGN_OR_RETURN(relational::Model model, LoadModel(*open.mysql, open.mapping, /*cascades=*/false));
  cutover::RecordStore store(*open.terrane, open.mapping);
  const absl::StatusOr<cutover::Record> record = store.Read();
  if (!absl::IsNotFound(record.status())) TERRANE_RETURN_IF_ERROR(record.status());
  TERRANE_ASSIGN_OR_RETURN(const bool is_running, IsToolRunning(*open.mysql, open.mapping));
  cutover::ComparisonOptions options{.is_switched = record.ok() && !record->state.CopiesToTerrane(),
                                     .named = static_cast<size_t>(arguments.show)};
  if (is_running && record.ok()) {
    options.await_round = [&] { return AwaitRounds(open, store); };
  } else if (!cli.json) {
    cli.err << "note: no tool is running, so the latest changes count as differences" << std::endl;
  }
  const InterruptWatch watch;
  int64_t count = 0;
  for (size_t i = 0; i < model.shapes.size(); ++i) {
    std::string& name = model.shapes[i].collection;
    if (!arguments.database.empty()) name = arguments.database + name.substr(name.find('.'));
    TERRANE_ASSIGN_OR_RETURN(const cutover::Differences differences,
                             CompareWithProgress(cli, {*open.mysql, *open.terrane, model}, i, options));
    count += differences.Count();
    JsonObject object;
    AddDifferences(differences, &object);
    cli.Line(cli.json ? object.Finish() : name);
    if (!cli.json) PrintDifferences(cli, differences);
  }
  if (!cli.json) cli.Line(count == 0 ? "no differences" : Plural(count, "difference"));
  if (!cli.json && count > 0 && arguments.database.empty())
    cli.Line("To make both sides equal: terrane cutover rerun " + arguments.file);
  return count == 0 ? kExitOk : kExitFailure;
}

absl::StatusOr<int> AskCutoverTool(Cli& cli, const CutoverArguments& arguments) {
  using Kind = cutover::Wish::Kind;
  TERRANE_ASSIGN_OR_RETURN(const OpenCutover open, OpenCutover::Of(cli, arguments.file));
  const InterruptWatch watch;
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  TERRANE_ASSIGN_OR_RETURN(const cutover::State state,
                           Ask(*open.terrane, open.mapping, arguments.at_once ? Kind::kBackAtOnce : arguments.wish,
                               HooksFor(cli, line, arguments)));
  line.Erase();
  if (arguments.wish == Kind::kFinish) {
    cli.Line(cli.json ? R"({"phase": "finished"})" : "the cutover is finished; nothing is copied any more");
    return kExitOk;
  }
  const CutoverView view = ViewNow(state, arguments);
  if (!cli.json && arguments.wish != Kind::kRerun && state.pause_ms > 0)
    cli.Line(StrCat("both sides were closed for ", FormatMillis(static_cast<double>(state.pause_ms))));
  for (const std::string& text : cli.json ? std::vector{view.Json()} : view.Lines()) cli.Line(text);
  return kExitOk;
}

}  // namespace

void AddCutoverCommands(Command& root, Cli& cli) {
  using Kind = cutover::Wish::Kind;
  Command& group = root.AddCommand("cutover", "Move from a running MySQL or MariaDB to Terrane, and back");
  group.ListedAs(kOtherSystemsListing).Hint("To begin: terrane cutover plan mysql://USER@HOST/DATABASE > shop.json");
  std::shared_ptr<CutoverArguments> arguments;
  const auto add = [&](const char* name, const char* help, auto run, Kind wish = Kind::kNone) -> Command& {
    arguments = std::make_shared<CutoverArguments>(CutoverArguments{.wish = wish});
    Command& command = AddCommand(group, cli, name, help, arguments, run);
    command.Add("file", &arguments->file, "The mapping, as `terrane cutover plan` prints it").Required();
    return command.Example(StrCat("terrane cutover ", name, " shop.json", run == TryMapping ? " rows.ndjson" : ""));
  };
  arguments = std::make_shared<CutoverArguments>();
  Command& plan = AddCommand(group, cli, "plan", "Check the server and print a mapping; exit code 1 if not ready",
                             arguments, PlanCutover);
  plan.Example("terrane cutover plan mysql://cutover@db1/shop > shop.json");
  plan.Add("source", &arguments->file, "mysql://USER@HOST[:PORT]/DATABASE, or a mapping file to check again")
      .Required();

  Command& sample = add("try", "Print the documents of sample rows; needs no server", TryMapping);
  sample.Add("rows", &arguments->rows, R"(A file with lines such as {"orders": {"id": 7}})").Required();
  sample.Add("--relaxed", &arguments->relaxed, "Plain numbers and dates (default)");
  sample.Add("--canonical", &arguments->canonical, "Extended JSON that keeps every type");
  add("run", "Copy, then follow; may be stopped and started at any time", FollowMysql);
  add("status", "Show phase, lag, time left, problem rows and the next step", ShowCutover);
  Command& compare = add("compare", "Compare rows and documents; exit code 1 if they differ", CompareCutover);
  compare.Add("--show", &arguments->show, 1, "Name this many documents for each kind of difference (default 20)");
  compare.Add("--database", &arguments->database, "Compare with the collections of this database, as in a rehearsal")
      .Type("NAME");
  add("rerun", "Let the tool read all rows again and write what differs", AskCutoverTool, Kind::kRerun);
  add("switch", "Close MySQL, and open Terrane for writes", AskCutoverTool, Kind::kSwitch);
  Command& back = add("back", "Close Terrane, and open MySQL for writes again", AskCutoverTool, Kind::kBack);
  back.Add("--at-once", &arguments->at_once,
           "Do not check all rows first. Rows that a TRUNCATE has taken are then lost");
  add("finish", "End the copying for good; the side that is open stays open", AskCutoverTool, Kind::kFinish);
}

}  // namespace terrane::tools
