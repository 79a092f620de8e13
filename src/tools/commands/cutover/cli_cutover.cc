// terrane cutover plan|try|run|status|compare|shadow|rerun|switch|back|finish
#include <thread>

#include "common/base/clock.h"
#include "common/base/progress.h"
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "tools/commands/cutover/cli_cutover_file.h"
#include "tools/commands/cutover/cli_cutover_force.h"
#include "tools/commands/cutover/cli_cutover_status.h"
#include "tools/commands/cutover/cli_mongodb.h"
#include "tools/commands/cutover/cli_mysql.h"
#include "tools/cutover/mongodb/mongodb_source.h"
#include "tools/cutover/mysql/catalog.h"
#include "tools/cutover/mysql/mysql_source.h"
#include "tools/cutover/mysql/planner.h"
#include "tools/cutover/tool.h"
#include "tools/importer/mongo_uri.h"
#include "tools/interrupt.h"
#include "tools/relational/samples.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtRounds(50);
// `run` may have been started just before `status --wait`.
constexpr std::chrono::seconds kPatienceForATool(30);
// A tool that waits for a server says so at least this often.
constexpr int64_t kLongestAttemptMs = 30'000;

struct CutoverArguments {
  std::string file, rows, database;
  int64_t show = 20;
  bool relaxed = false, canonical = false, at_once = false, force = false;
  cutover::Wish::Kind wish = cutover::Wish::Kind::kNone;
  ShadowArguments shadow;
  Wait wait;
};

// The file of a cutover, with a connection to Terrane.
struct OpenCutover : CutoverFile {
  std::unique_ptr<cutover::Connection> mysql;
  std::unique_ptr<client::Client> terrane;
  std::unique_ptr<cutover::Source> source;

  // Without `needs_source`, the source may be away.
  static absl::StatusOr<OpenCutover> Of(const Cli& cli, const std::string& file, bool needs_source = true) {
    TERRANE_ASSIGN_OR_RETURN(CutoverFile read, ReadCutoverFile(file));
    OpenCutover open{std::move(read)};
    if (!open.plan && needs_source) {
      TERRANE_ASSIGN_OR_RETURN(open.mysql, ConnectToMysql(&open.mapping.source));
    }
    // Before other threads start.
    const absl::Status loaded = open.plan ? LoadMongoLibrary() : absl::OkStatus();
    if (needs_source) TERRANE_RETURN_IF_ERROR(loaded);
    TERRANE_ASSIGN_OR_RETURN(open.terrane, needs_source ? ConnectForBatches(cli) : cli.Connect());
    open.source = open.plan ? MakeSource(*open.terrane, *open.plan, SourceOptions(cli, *open.plan))
                            : cutover::MakeMysqlSource(*open.terrane, open.mapping);
    return open;
  }

  cutover::RecordStore Store() const { return {*terrane, source->names()}; }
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

absl::StatusOr<std::vector<cutover::Finding>> PrintPlanOrMapping(Cli& cli, const CutoverArguments& arguments) {
  if (IsMongoUri(arguments.file)) return PlanMongodb(cli, {.source = arguments.file}, /*is_new=*/true);
  const bool is_new = arguments.file.find("://") != std::string::npos;
  relational::Mapping mapping;
  if (is_new) {
    TERRANE_ASSIGN_OR_RETURN(mapping.source, relational::ParseAddress(arguments.file));
  } else {
    TERRANE_ASSIGN_OR_RETURN(CutoverFile read, ReadCutoverFile(arguments.file));
    if (read.plan) return PlanMongodb(cli, *read.plan, /*is_new=*/false);
    mapping = std::move(read.mapping);
  }
  TERRANE_ASSIGN_OR_RETURN(const auto mysql, ConnectToMysql(&mapping.source));
  std::vector<cutover::Finding> findings;
  if (is_new) {
    TERRANE_ASSIGN_OR_RETURN(mapping, DefaultMapping(*mysql, mapping.source, mapping.source.database, "", &findings));
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<cutover::Finding> checked, CheckMapping(*mysql, &mapping));
  findings.insert(findings.end(), checked.begin(), checked.end());
  cli.Line(MappingText(mapping));
  return findings;
}

absl::StatusOr<int> PlanCutover(Cli& cli, const CutoverArguments& arguments) {
  using Level = cutover::Finding::Level;
  TERRANE_ASSIGN_OR_RETURN(const std::vector<cutover::Finding> findings, PrintPlanOrMapping(cli, arguments));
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

absl::StatusOr<int> FollowSource(Cli& cli, const CutoverArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(OpenCutover open, OpenCutover::Of(cli, arguments.file));
  open.mysql.reset();
  const InterruptWatch watch;
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  const absl::Status status = RunCutover(*open.terrane, *open.source, HooksFor(cli, line, arguments));
  if (!absl::IsCancelled(status)) TERRANE_RETURN_IF_ERROR(status);
  line.Keep(status.ok() ? "the cutover is finished" : "stopped; the same command continues");
  return status.ok() ? kExitOk : 128 + Interrupted();
}

absl::StatusOr<int> ShowCutover(Cli& cli, const CutoverArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const OpenCutover open, OpenCutover::Of(cli, arguments.file, /*needs_source=*/false));
  const MonotonicTime start = Clock::System()->Now();
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  for (;; std::this_thread::sleep_for(kBetweenLooksAtRounds)) {
    const MonotonicTime waited = Clock::System()->Now() - start;
    const bool may_wait = arguments.wait.wanted && (!arguments.wait.limit || waited < *arguments.wait.limit);
    const bool awaits_tool = may_wait && waited < kPatienceForATool;
    absl::StatusOr<cutover::Record> record = open.Store().Read();
    if (awaits_tool && absl::IsNotFound(record.status())) continue;
    TERRANE_RETURN_IF_ERROR(record.status());
    CutoverView view = ViewNow(record->state, arguments);
    view.gave_up = record->gave_up && record->trouble_ms >= view.state.stored_ms;
    // Each new attempt stores the state, so only a whole round shows that the trouble is over.
    const bool tries_again = !record->gave_up && !view.state.stopped && record->trouble_ms > view.state.equal_ms &&
                             view.now_ms - record->trouble_ms < kLongestAttemptMs;
    if (view.gave_up || tries_again) view.trouble = record->trouble;
    const bool is_ready = view.IsReady() && view.SeemsToRun();
    if (may_wait && !is_ready && !view.state.forced_back &&
        (view.SeemsToRun() ? view.state.obstacles.empty() : awaits_tool)) {
      line.Update(view.OneLine());
      continue;
    }
    line.Erase();
    // While no tool runs, only the source may know of a forced way back.
    constexpr int64_t kFreshStateMs = 2000;
    if (!view.state.forced_back && view.state.phase != cutover::Phase::kFollowing &&
        view.now_ms - view.state.stored_ms > kFreshStateMs &&
        WasCutoverForcedBack(cli, open, view.state.id).value_or(false)) {
      record->state.forced_back = record->state.stopped = true;
      record->state.settled = false;
    }
    for (const std::string& text : cli.json ? std::vector{view.Json()} : view.Lines()) cli.Line(text);
    return (is_ready && !view.state.forced_back) || !arguments.wait.wanted ? kExitOk : kExitFailure;
  }
}

// The round that is running may have begun before the call, so this waits for two.
absl::Status AwaitRounds(const OpenCutover& open) {
  cutover::RecordStore store = open.Store();
  TERRANE_ASSIGN_OR_RETURN(const cutover::Record first, store.Read());
  while (Interrupted() == 0) {
    std::this_thread::sleep_for(kBetweenLooksAtRounds);
    TERRANE_ASSIGN_OR_RETURN(const cutover::Record now, store.Read());
    if (now.state.phase != first.state.phase) return Aborted("the cutover has changed sides. Compare again");
    if (now.state.rounds >= first.state.rounds + 2) return absl::OkStatus();
    if (ViewNow(now.state, {}).now_ms - now.state.stored_ms < 5'000) continue;
    TERRANE_ASSIGN_OR_RETURN(const bool is_running, open.source->IsToolRunning());
    if (!is_running) return Aborted("the tool has stopped. Start it, and compare again");
  }
  return absl::CancelledError("interrupted");
}

absl::StatusOr<cutover::ComparisonOptions> OptionsOfComparison(const Cli& cli, const OpenCutover& open) {
  const absl::StatusOr<cutover::Record> record = open.Store().Read();
  if (!absl::IsNotFound(record.status())) TERRANE_RETURN_IF_ERROR(record.status());
  TERRANE_ASSIGN_OR_RETURN(const bool is_running, open.source->IsToolRunning());
  cutover::ComparisonOptions options{.is_switched = record.ok() && !record->state.CopiesToTerrane()};
  if (is_running && record.ok()) {
    options.await_round = [&open] { return AwaitRounds(open); };
  } else if (!cli.json) {
    cli.err << "note: no tool is running, so the latest changes count as differences" << std::endl;
  }
  return options;
}

absl::Status CompareMysql(Cli& cli, const OpenCutover& open, const std::string& database,
                          const cutover::ComparisonOptions& options,
                          const std::function<void(const cutover::Differences&)>& print) {
  TERRANE_ASSIGN_OR_RETURN(relational::Model model, LoadModel(*open.mysql, open.mapping, /*cascades=*/false));
  for (size_t i = 0; i < model.shapes.size(); ++i) {
    std::string& name = model.shapes[i].collection;
    if (!database.empty()) name.replace(0, name.find('.'), database);
    TERRANE_ASSIGN_OR_RETURN(const cutover::Differences differences,
                             CompareWithProgress(cli, {*open.mysql, *open.terrane, model}, i, options));
    print(differences);
  }
  return absl::OkStatus();
}

absl::StatusOr<int> ShadowCutover(Cli& cli, const CutoverArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const OpenCutover open, OpenCutover::Of(cli, arguments.file));
  if (!open.plan)
    return InvalidArgument("`shadow` is for a cutover from MongoDB; Terrane cannot run the queries of MySQL");
  TERRANE_ASSIGN_OR_RETURN(const cutover::ComparisonOptions options, OptionsOfComparison(cli, open));
  return ShadowMongodb(cli, *open.plan, arguments.shadow, options.await_round);
}

absl::StatusOr<int> CompareCutover(Cli& cli, const CutoverArguments& arguments) {
  TERRANE_ASSIGN_OR_RETURN(const OpenCutover open, OpenCutover::Of(cli, arguments.file));
  if (open.plan && !arguments.database.empty()) return InvalidArgument("--database is for a cutover from MySQL");
  TERRANE_ASSIGN_OR_RETURN(cutover::ComparisonOptions options, OptionsOfComparison(cli, open));
  options.named = static_cast<size_t>(arguments.show);
  const InterruptWatch watch;
  int64_t count = 0;
  const auto print = [&](const cutover::Differences& differences) {
    count += differences.Count();
    JsonObject object;
    AddDifferences(differences, &object);
    cli.Line(cli.json ? object.Finish() : differences.collection);
    if (!cli.json) PrintDifferences(cli, differences, open.plan ? "document" : "row");
  };
  TERRANE_RETURN_IF_ERROR(open.plan ? CompareMongodb(cli, *open.terrane, *open.plan, options, print)
                                    : CompareMysql(cli, open, arguments.database, options, print));
  if (!cli.json) cli.Line(count == 0 ? "no differences" : Plural(count, "difference"));
  if (!cli.json && count > 0 && arguments.database.empty()) {
    const absl::StatusOr<cutover::Record> record = open.Store().Read();
    cli.Line((record.ok() && record->state.forced_back ? "Recover what the source lacks; then: terrane cutover finish "
                                                       : "To make both sides equal: terrane cutover rerun ") +
             arguments.file);
  }
  return count == 0 ? kExitOk : kExitFailure;
}

absl::StatusOr<int> AskCutoverTool(Cli& cli, const CutoverArguments& arguments) {
  using Kind = cutover::Wish::Kind;
  TERRANE_ASSIGN_OR_RETURN(const OpenCutover open, OpenCutover::Of(cli, arguments.file));
  const InterruptWatch watch;
  ProgressLine line(cli.err, cli.err_is_terminal, !cli.json);
  TERRANE_ASSIGN_OR_RETURN(const cutover::Record before, open.Store().Read());
  TERRANE_ASSIGN_OR_RETURN(const cutover::State state,
                           Ask(*open.terrane, *open.source, arguments.at_once ? Kind::kBackAtOnce : arguments.wish,
                               HooksFor(cli, line, arguments)));
  line.Erase();
  if (arguments.wish == Kind::kFinish) {
    cli.Line(cli.json ? R"({"phase": "finished"})" : "the cutover is finished; nothing is copied any more");
    return kExitOk;
  }
  const CutoverView view = ViewNow(state, arguments);
  if (!cli.json && (state.phase != before.state.phase || !before.state.settled) && state.pause_ms > 0)
    cli.Line(StrCat("both sides were closed for ", FormatMillis(static_cast<double>(state.pause_ms))));
  for (const std::string& text : cli.json ? std::vector{view.Json()} : view.Lines()) cli.Line(text);
  return kExitOk;
}

absl::StatusOr<int> GoBackToSource(Cli& cli, const CutoverArguments& arguments) {
  if (arguments.force) return ForceCutoverBack(cli, arguments.file);
  absl::StatusOr<int> exit = AskCutoverTool(cli, arguments);
  if (!cli.json && (absl::IsUnavailable(exit.status()) || absl::IsDeadlineExceeded(exit.status())))
    cli.err << "note: if Terrane is lost, `back --force` needs only the source, but may lose the last writes"
            << std::endl;
  return exit;
}

}  // namespace

void AddCutoverCommands(Command& root, Cli& cli) {
  using Kind = cutover::Wish::Kind;
  Command& group = root.AddCommand("cutover", "Move from a running MongoDB, MySQL or MariaDB to Terrane, and back");
  group.ListedAs(kOtherSystemsListing).Hint("To begin: terrane cutover plan URI > shop.json");
  std::shared_ptr<CutoverArguments> arguments;
  const auto add = [&](const char* name, const char* help, auto run, Kind wish = Kind::kNone) -> Command& {
    arguments = std::make_shared<CutoverArguments>(CutoverArguments{.wish = wish});
    Command& command = AddCommand(group, cli, name, help, arguments, run);
    command.Add("file", &arguments->file, "The plan or mapping, as `terrane cutover plan` prints it").Required();
    return command.Example(StrCat("terrane cutover ", name, " shop.json", run == TryMapping ? " rows.ndjson" : ""));
  };
  arguments = std::make_shared<CutoverArguments>();
  Command& plan =
      AddCommand(group, cli, "plan", "Check the source and print a plan or mapping; exit code 1 if not ready",
                 arguments, PlanCutover);
  plan.Example("terrane cutover plan 'mongodb://cutover@db1,db2,db3/?replicaSet=rs' > shop.json");
  plan.Example("terrane cutover plan mysql://cutover@db1/shop > shop.json");
  plan.Add("source", &arguments->file, "mongodb://..., mysql://USER@HOST[:PORT]/DATABASE, or a file to check again")
      .Required();

  Command& sample = add("try", "MySQL: print the documents of sample rows; needs no server", TryMapping);
  sample.Add("rows", &arguments->rows, R"(A file with lines such as {"orders": {"id": 7}})").Required();
  sample.Add("--relaxed", &arguments->relaxed, "Plain numbers and dates (default)");
  sample.Add("--canonical", &arguments->canonical, "Extended JSON that keeps every type");
  add("run", "Copy, then follow; may be stopped and started at any time", FollowSource);
  Command& status = add("status", "Show phase, lag, time left, problems and the next step", ShowCutover);
  status.Add("--wait", &arguments->wait, "Wait until `switch` or `back` can begin; exit code 1 if that needs a person");
  Command& compare = add("compare", "Compare both sides; exit code 1 if they differ", CompareCutover);
  compare.Add("--show", &arguments->show, 1, "Name this many documents for each kind of difference (default 20)");
  compare
      .Add("--database", &arguments->database,
           "MySQL: compare with the collections of this database, as in a rehearsal")
      .Type("NAME");
  Command& shadow =
      add("shadow", "MongoDB: replay its reads and check its writes; exit code 1 if Terrane is worse", ShadowCutover);
  shadow
      .Add("--target", &arguments->shadow.target, "The connection string of Terrane for drivers; not needed with --dir")
      .Type("URI");
  shadow.Add("--for", &arguments->shadow.duration, "Also take the requests that come during this time");
  shadow.Add("--log", &arguments->shadow.logs, "Take the requests from a log of mongod or mongos; may be repeated")
      .Type("FILE");
  shadow.Add("--samples", &arguments->shadow.samples, 1, "Try this many requests of each shape (default 20)");
  shadow.Add("--reads-only", &arguments->shadow.reads_only, "Do not check writes and other commands");
  add("rerun", "Let the tool read everything again and write what differs", AskCutoverTool, Kind::kRerun);
  add("switch", "Close the source, and open Terrane for writes", AskCutoverTool, Kind::kSwitch);
  Command& back = add("back", "Close Terrane, and open the source for writes again", GoBackToSource, Kind::kBack);
  back.Add("--force", &arguments->force,
           "Go back even without Terrane, and end the copying. Its last writes may be lost");
  back.Add("--at-once", &arguments->at_once,
           "MySQL: do not check all rows first. Rows that a TRUNCATE has taken are then lost");
  add("finish", "End the copying for good; the side that is open stays open", AskCutoverTool, Kind::kFinish);
}

}  // namespace terrane::tools
